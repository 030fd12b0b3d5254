/**
 * The lock subsystem of one node. `proposer.ts` is the proposer, which acquires locks for local
 * callers. `acceptor.ts` is the acceptor, which stores registers for the whole cluster if the ring
 * record makes this node a lock voter. This file dispatches incoming messages to them, adds headers
 * to outgoing ones, and collects the effects of each step.
 */
import { NEVER, type Millis, type Address, type Ticket, type Effect } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { LockVoterReport } from '../cluster/plan/lock-voter-reports.ts'
import type { RecordDigest } from '../cluster/record/digest.ts'
import type { LockVoters } from '../cluster/record/record.ts'
import { LockAcceptor, type AcceptorMembers, type LockAcceptorOptions } from './acceptor.ts'
import { toBallotTime } from './clock-ballot.ts'
import { EarlyMessages, type EarlyMessage } from './early-messages.ts'
import { FragmentTransport, isFragment, decodeFragment } from './fragments.ts'
import type { AcquireRequest, LockCommand, LockEvent } from './lock-event.ts'
import {
  encodeLockMessage,
  decodeLockMessage,
  type LockRequest,
  type LockBody,
  type LockMessage,
} from './lock-message.ts'
import { LockOutbox, type LockEnvelope, type LockTransport } from './lock-outbox.ts'
import { LockQueries } from './lock-queries.ts'
import { LockProposer, type LockProposerOptions, type ProposerMembers } from './proposer.ts'
import { computeStartupGrace } from './timing.ts'
import { ValueRegisters } from './value-registers.ts'

export interface LocksOptions extends LockAcceptorOptions, LockProposerOptions {
  /** The longest TTL that agents are assumed to use. Defaults to the default lock TTL. */
  readonly usualTtl?: Millis | undefined
  /** Maximum size of a datagram, in bytes. */
  readonly datagram: number
  readonly members: LockMembers
}

export interface LockMembers extends AcceptorMembers, ProposerMembers {
  addressOf(hostId: HostId): Address | undefined
}

type ReceiveResult =
  | { readonly kind: 'handled' }
  | { readonly kind: 'malformed' }
  /** The sender has the ring record of this epoch, which names newer lock voters. */
  | { readonly kind: 'newer-configuration'; readonly epoch: number; readonly sender: HostId }

const HANDLED: ReceiveResult = { kind: 'handled' }
const MALFORMED: ReceiveResult = { kind: 'malformed' }

export interface ExitMessage {
  readonly to: Address
  readonly bytes: Uint8Array
}

/** A node's status as a lock voter. The field names are public, and so frozen. */
export interface LockVoterStatus {
  /** Whether the node is a lock voter and is responding to requests. */
  readonly votes: boolean
  /**
   * Whether the node is a lock voter with a stale disk. It then votes only in a later
   * configuration.
   */
  readonly muted: boolean
}

/** Each message carries this prefix of the cluster ID: 48 bits. */
const CLUSTER_ID_HEX_DIGITS = 12
/** This many requests fit in a frame even with the longest names and notes. */
const MAX_REQUESTS_PER_MESSAGE = 1000

/**
 * The messages that voters send. Their header carries the sender's write count; the header of any
 * other message carries the highest write count that the sender has seen from the receiver.
 */
const VOTER_MESSAGE_KINDS: readonly LockBody['kind'][] = [
  'renewed',
  'replies',
  'leaseStatus',
  'free',
  'newerConfiguration',
  'registerPage',
  'listed',
  'inspected',
  'readResult',
]

/** The messages that a voter needs to answer so that locks are renewed, granted and released. */
const VOTE_REQUEST_KINDS: readonly LockBody['kind'][] = ['requests', 'renew', 'end', 'leaseQuery']

export class Locks {
  private readonly self: HostId
  private readonly members: LockMembers
  private readonly outbox = new LockOutbox()
  private readonly acceptor: LockAcceptor
  private readonly proposer: LockProposer
  private readonly queries = new LockQueries(this.outbox)
  private readonly valueRegisters: ValueRegisters
  private readonly fragments: FragmentTransport
  private readonly earlyMessages = new EarlyMessages()
  /** While set, no message is handled, so this node neither votes on locks nor renews its own. */
  isSuspended = false
  private configuration: LockVoters | undefined
  private clusterIdPrefix = 0
  /** The last result of `takeRingReport`, so that it is not reported twice. */
  private lastReport: LockVoterReport | undefined
  /** The highest write count seen from each voter; bounded by the voters of two configurations. */
  private readonly peerWriteCounts = new Map<HostId, number>()

  constructor(options: LocksOptions, now: Millis) {
    const { self, ttl, isNew, random, members } = options
    const { outbox } = this
    this.self = self
    this.members = members
    this.acceptor = new LockAcceptor(
      options,
      outbox,
      isNew ? 0 : computeStartupGrace(ttl, options.usualTtl),
      now,
    )
    this.proposer = new LockProposer(options, outbox, now)
    this.valueRegisters = new ValueRegisters(self, outbox, random.fork('texts'))
    this.fragments = new FragmentTransport(outbox, options.datagram, random.fork('fragments'))
  }

  get wakeAt(): Millis {
    const { proposer, acceptor, queries, valueRegisters, fragments } = this
    const others = Math.min(queries.wakeAt, valueRegisters.wakeAt, fragments.wakeAt)
    return Math.min(proposer.wakeAt, acceptor.wakeAt, others)
  }

  /**
   * Whether messages or events are waiting in the outbox. A new generation ends all locks of this
   * agent, and the callers must be notified before the voters learn of it and grant the locks to
   * others.
   */
  get hasPendingOutput(): boolean {
    return !this.outbox.isEmpty
  }

  /** When this agent's lease expires unless it is renewed, or when it expired. */
  get heldUntil(): Millis {
    return this.proposer.heldUntil
  }

  /**
   * The epoch of the configuration for which this voter has completed state transfer, or 0 if none.
   */
  get transferredEpoch(): number {
    return this.acceptor.transferredEpoch
  }

  /** The time whose clock ballot is above all tokens that this node has seen. 0 if it has seen none. */
  get latestTokenTime(): number {
    return toBallotTime(Math.max(this.proposer.highestBallot, this.acceptor.highestBallot))
  }

  /** Returns what this voter has to report to the ring, unless the last call has returned it. */
  takeRingReport(): LockVoterReport | undefined {
    const { lastReport } = this
    const report = this.findRingReport()
    this.lastReport = report
    const isRepeated = report?.kind === lastReport?.kind && report?.epoch === lastReport?.epoch
    return isRepeated ? undefined : report
  }

  private findRingReport(): LockVoterReport | undefined {
    const { transferredEpoch, needsReplacement } = this.acceptor
    if (transferredEpoch > 0) return { kind: 'state-transferred', epoch: transferredEpoch }
    if (!needsReplacement || this.configuration === undefined) return undefined
    return { kind: 'stale-disk', epoch: this.configuration.since }
  }

  /** Whether this node is a lock voter that has just restarted and does not respond yet. */
  isInStartupGrace(now: Millis): boolean {
    return this.acceptor.isInStartupGrace(now)
  }

  get voterStatus(): LockVoterStatus {
    const { voters = [], before: previousVoters = [] } = this.configuration ?? {}
    const isAcceptor = voters.includes(this.self) || previousVoters.includes(this.self)
    return { votes: this.acceptor.isVoting, muted: isAcceptor && this.acceptor.hasStaleDisk }
  }

  /**
   * Sets the agent's generation, which changes at startup and after the agent was declared dead.
   */
  setGeneration(generation: number, now: Millis): void {
    this.proposer.setGeneration(generation, now)
    this.valueRegisters.setGeneration(generation)
  }

  /**
   * Called when the node rejoins under a new identity. Its locks are lost and its pending queries
   * fail.
   *
   * @returns the resulting events, and the requests that are still waiting
   */
  resign(now: Millis): {
    readonly events: readonly Effect<LockEvent>[]
    readonly claims: readonly AcquireRequest[]
  } {
    const claims = this.proposer.resign(now)
    this.queries.tick(NEVER)
    this.valueRegisters.tick(NEVER)
    const events = this.outbox.drain().effects.filter(({ kind }) => kind === 'event')
    return { events, claims }
  }

  /**
   * Applies a new ring record, which may name different lock voters.
   */
  reconfigure(configuration: LockVoters | null, now: Millis, clusterId: RecordDigest): void {
    if (configuration === null) return
    this.clusterIdPrefix = parseInt(clusterId.slice(0, CLUSTER_ID_HEX_DIGITS), 16)
    // A node that becomes a voter again receives a full state transfer, so its earlier write count
    // no longer matters.
    if (configuration.since !== this.configuration?.since)
      for (const host of this.peerWriteCounts.keys())
        if (!configuration.before.includes(host)) this.peerWriteCounts.delete(host)
    this.configuration = configuration
    this.acceptor.reconfigure(configuration, now)
    this.proposer.reconfigure(configuration, now)
    this.valueRegisters.reconfigure(configuration, now)
    this.dispatchEarlyMessages(now)
  }

  /** Handles a lock protocol message or fragment. */
  receive(from: Address, bytes: Uint8Array, now: Millis): ReceiveResult {
    if (!isFragment(bytes)) return this.decodeAndDispatch(bytes, 'stream', now)
    const fragment = decodeFragment(bytes)
    if (fragment === undefined) return MALFORMED
    const reassembled = this.fragments.handleDatagram(from, fragment, now)
    return reassembled === undefined
      ? HANDLED
      : this.decodeAndDispatch(reassembled, 'fragments', now)
  }

  private decodeAndDispatch(bytes: Uint8Array, via: LockTransport, now: Millis): ReceiveResult {
    const message = decodeLockMessage(bytes)
    if (message === undefined) return MALFORMED
    return this.dispatchAndHold({ message, via, bytes: bytes.length, receivedAt: now }, now)
  }

  /** Dispatches a message, and holds it for a second attempt if it came too early. */
  private dispatchAndHold(received: EarlyMessage, now: Millis): ReceiveResult {
    const { message, via } = received
    const result = this.dispatch(message, via, now)
    const isEarlyRequest =
      this.acceptor.isPreparingToVote && VOTE_REQUEST_KINDS.includes(message.body.kind)
    if (result.kind === 'newer-configuration' || isEarlyRequest) this.earlyMessages.add(received)
    return result
  }

  private dispatchEarlyMessages(now: Millis): void {
    for (const early of this.earlyMessages.takeRecent(now)) this.dispatchAndHold(early, now)
  }

  private dispatch(message: LockMessage, via: LockTransport, now: Millis): ReceiveResult {
    const { head, body } = message
    const { configuration } = this
    if (this.isSuspended) return HANDLED
    if (configuration === undefined || head.cluster !== this.clusterIdPrefix) return HANDLED
    if (head.configurationEpoch > configuration.since)
      return { kind: 'newer-configuration', epoch: head.configurationEpoch, sender: head.sender }
    const isFromVoter = VOTER_MESSAGE_KINDS.includes(body.kind)
    if (
      isFromVoter &&
      (head.configurationEpoch === configuration.since ||
        configuration.before.includes(head.sender))
    )
      this.peerWriteCounts.set(
        head.sender,
        Math.max(this.peerWriteCounts.get(head.sender) ?? 0, head.writeCount),
      )
    if (head.configurationEpoch < configuration.since) {
      if (!isFromVoter) this.outbox.sendMessage(head.sender, { kind: 'newerConfiguration' })
      return HANDLED
    }
    this.proposer.expireLease(now)
    if (body.kind === 'holderQuery' || body.kind === 'holderStatus')
      this.proposer.handleMessage(head.sender, body, now)
    else if (!isFromVoter || body.kind === 'registerPage')
      this.acceptor.handleMessage(message, via, now)
    else if (body.kind === 'newerConfiguration') this.acceptor.handleProbeReply(head.sender)
    else if (body.kind === 'listed' || body.kind === 'inspected')
      this.queries.handleReply(head.sender, body)
    else if (configuration.voters.includes(head.sender)) {
      this.proposer.handleMessage(head.sender, body, now)
      this.valueRegisters.handleMessage(head.sender, body, now)
    }
    return HANDLED
  }

  /** @returns the reason if the command is rejected */
  command(command: LockCommand, now: Millis): string | undefined {
    this.proposer.expireLease(now)
    switch (command.kind) {
      case 'lock.acquire':
        return this.proposer.acquire(command.claims, now)
      case 'lock.release':
        for (const claim of command.claims) this.proposer.release(claim, now)
        return undefined
      case 'lock.list':
      case 'lock.look':
        this.queries.start(command, this.configuration?.voters ?? [], now)
        return undefined
      case 'lock.read':
      case 'lock.write':
        return this.valueRegisters.command(command, now)
      case 'lock.shorten':
        this.proposer.shortenLease(command.by, now)
        return undefined
      case 'lock.end':
        this.proposer.shutDown(now)
        return undefined
    }
  }

  /** Handles the result of a disk write. */
  stored(ticket: Ticket, ok: boolean, now: Millis): void {
    const wasPreparing = this.acceptor.isPreparingToVote
    this.acceptor.handleWriteResult(ticket, ok, now)
    if (wasPreparing && this.acceptor.isVoting) this.dispatchEarlyMessages(now)
  }

  /**
   * Creates the messages that end this agent's session and free its locks. They may be sent only by
   * a process on the same host that knows for certain that the agent is dead.
   */
  createExitMessages(): readonly ExitMessage[] {
    const { self: sender, clusterIdPrefix, configuration } = this
    if (configuration === undefined) return []
    const head = {
      sender,
      cluster: clusterIdPrefix,
      configurationEpoch: configuration.since,
      writeCount: 0,
    }
    const bytes = encodeLockMessage({
      head,
      body: { kind: 'end', session: this.proposer.lastSession },
    })
    return configuration.voters.flatMap((voter) => {
      const to = voter === sender ? undefined : this.resolveAddress(voter)
      return to === undefined || bytes === undefined ? [] : [{ to, bytes }]
    })
  }

  /** Runs due timers and handles messages to this node itself, until no output is left. */
  step(now: Millis): readonly Effect<LockEvent>[] {
    const effects: Effect<LockEvent>[] = []
    for (;;) {
      this.proposer.expireLease(now)
      this.acceptor.tick(now)
      this.proposer.tick(now)
      this.queries.tick(now)
      this.valueRegisters.tick(now)
      this.fragments.tick(now)
      if (this.outbox.isEmpty) return effects
      const { requests, envelopes, effects: ownEffects } = this.outbox.drain()
      effects.push(...ownEffects)
      for (const envelope of [...this.batchRequests(requests), ...envelopes])
        this.sendEnvelope(envelope, effects, now)
    }
  }

  private *batchRequests(requests: readonly LockRequest[]): Iterable<LockEnvelope> {
    const generation = this.proposer.generation
    for (let offset = 0; offset < requests.length; offset += MAX_REQUESTS_PER_MESSAGE) {
      const body = {
        kind: 'requests',
        generation,
        requests: requests.slice(offset, offset + MAX_REQUESTS_PER_MESSAGE),
      } as const
      for (const to of this.configuration?.voters ?? []) yield { to, body, via: 'stream' }
    }
  }

  /**
   * Returns undefined if `to` is gone and another voter now has its address, because that voter
   * would mistake the message for its own.
   */
  private resolveAddress(to: HostId): Address | undefined {
    const { members } = this
    const address = members.addressOf(to)
    const isTaken = (by: HostId): boolean =>
      members.isPresent(by) && members.addressOf(by) === address
    if (members.isPresent(to)) return address
    const { voters = [], before: previousVoters = [] } = this.configuration ?? {}
    return voters.some(isTaken) || previousVoters.some(isTaken) ? undefined : address
  }

  private sendEnvelope(envelope: LockEnvelope, effects: Effect<LockEvent>[], now: Millis): void {
    const { to, body, via, configurationEpoch = this.configuration?.since ?? 0 } = envelope
    const writeCount = VOTER_MESSAGE_KINDS.includes(body.kind)
      ? this.acceptor.writeCount
      : (this.peerWriteCounts.get(to) ?? 0)
    const { self: sender, clusterIdPrefix } = this
    const message = {
      head: { sender, cluster: clusterIdPrefix, configurationEpoch, writeCount },
      body,
    }
    if (to === this.self) {
      this.dispatch(message, via, now)
      return
    }
    const address = this.resolveAddress(to)
    const bytes = address === undefined ? undefined : encodeLockMessage(message)
    if (address === undefined || bytes === undefined) return
    if (via === 'fragments') this.fragments.send(address, bytes, now)
    else effects.push({ kind: via === 'datagram' ? 'send' : 'stream', to: address, bytes })
  }
}
