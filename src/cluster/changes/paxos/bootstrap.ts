/**
 * Bootstraps a new cluster. The first ring record lists exactly the expected nodes (the initial
 * members), and is chosen once every initial member has persisted a vote for it. A node votes for
 * one record at a time, and withdraws its vote only if another initial member has permanently
 * rejected that record. Two partitions therefore cannot bootstrap two clusters that share a node.
 *
 * A request carries the whole record, so normally only one node computes and sends it: the first
 * by host ID. It repeats the request only to those that have
 * not voted. With each round that passes without a ring, one more node does the same. The other
 * voters ask only the first node, to learn whether their record was rejected.
 */
import { NEVER, type Millis, type Ticket } from '../../../base/machine.ts'
import { getBackoffFactor } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { ownsTokens } from '../../../gossip/role.ts'
import { WIRE_NUMBER_LIMIT } from '../../../gossip/wire/member-update.ts'
import {
  encodeBootstrapVote,
  MAX_REJECTED_BOOTSTRAPS,
  ringKeys,
  type BootstrapVote,
} from '../wire/durable-ring.ts'
import {
  judgeBootstrap,
  type BootstrapObservation,
  type BootstrapTrigger,
} from '../../bootstrap-verdict.ts'
import type { BootstrapCommand } from '../../ring-command.ts'
import { createJoiningNode, type JoiningNode } from '../../change-request.ts'
import type { Peers } from '../state/peers.ts'
import { checkFirstRecordSize, createFirstRecord } from '../../plan/first-record.ts'
import type { OperationRejection } from '../../plan/step.ts'
import type { RecordMember } from '../../record/record.ts'
import { decodeRecord, type EncodedRecord } from '../../record/record-codec.ts'
import { nextCount, sameBytes } from '../../record/fields.ts'
import type { RecordDigest } from '../../record/digest.ts'
import { BASE_FEATURE_LEVEL } from '../../record/features.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import type { RingEvidence } from './ring-evidence.ts'

interface BootstrapTimings {
  /** How long all expected nodes must have been up before one of them requests votes. */
  readonly debounce: Millis
  /** How long the first round lasts, besides `ROUND_MS_PER_MEMBER`. */
  readonly timeout: Millis
}

/**
 * A round involves every initial member, and they often share busy machines with each other while
 * they start. So it lasts this much longer for each of them.
 */
const ROUND_MS_PER_MEMBER: Millis = 50
/** A node that has voted stays silent while the requester repeats its request this often. */
const REQUESTER_RETRIES = 2

/** A vote or a rejection, which is held back until it is on disk. */
interface PendingReply {
  readonly to: HostId
  readonly digest: RecordDigest
  readonly isGranted: boolean
}

/** An observation that the node observes itself. The reports have its words. */
export interface NodeObservation {
  readonly kind: 'known-ring' | 'remembered-ring' | 'vote' | 'tie-breaker' | 'standby'
}

export class RingBootstrap {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private readonly timings: BootstrapTimings
  /** How many nodes bootstrap the cluster; 0 if this node is not configured to bootstrap. */
  private expectedNodes: number
  /** Set once an operator has forced a bootstrap with the nodes that are up. */
  private forcedBy: BootstrapTrigger | undefined
  /** The setting `expect`. */
  private readonly expect: number
  /** What the node's host has observed of rings that gossip has not seen. */
  hostObservations: readonly BootstrapObservation[] = []
  readonly evidence: RingEvidence
  private vote: BootstrapVote
  /**
   * Nodes that have voted for the same record as this node. Bounded by the members of that record.
   */
  private votesReceived = new Set<HostId>()
  /**
   * The writes in flight, each with the replies that wait for it. At most one per message received
   * meanwhile, and one per member of a withdrawn record.
   */
  private readonly pendingReplies = new Map<Ticket, PendingReply[]>()
  /** Fingerprint of the initial members at the last tick; see `fingerprintMembers`. */
  private membersFingerprint = ''
  /**
   * Set if the initial members cannot bootstrap because their tokens do not fit into one record.
   */
  obstacle: OperationRejection | undefined
  private nextRoundAt: Millis = NEVER
  /** The rounds that have begun for the current initial members. */
  private rounds = 0
  /** When this node last looked for members to ask for their votes; NEVER if it is not its turn. */
  private requestedAt: Millis = NEVER

  constructor(
    self: HostId,
    deps: { readonly outbox: RingOutbox; readonly peers: Peers; readonly evidence: RingEvidence },
    timings: BootstrapTimings,
    expectedNodes: number,
    restored: BootstrapVote,
  ) {
    this.self = self
    this.outbox = deps.outbox
    this.peers = deps.peers
    this.evidence = deps.evidence
    this.timings = timings
    this.expect = expectedNodes
    this.expectedNodes = expectedNodes
    this.vote = restored
  }

  /** The only first record that this node will accept, or null if it has not voted. */
  get votedRecord(): EncodedRecord | null {
    return this.vote.value
  }

  private get isForced(): boolean {
    return this.forcedBy !== undefined
  }

  get wakeAt(): Millis {
    return this.nextRoundAt
  }

  /**
   * Whether this node is ephemeral and has voted for a record that lists a lost ephemeral initial
   * member. That record can never be chosen.
   */
  canNeverComplete(now: Millis): boolean {
    const { peers, self } = this
    if (this.vote.value === null || !peers.isEphemeral(self)) return false
    const isLost = ({ hostId }: RecordMember): boolean =>
      (peers.getEphemeralDeadline(hostId) ?? NEVER) <= now
    return this.vote.value.record.members.some(isLost)
  }

  /** Returns the observation for which the verdict refuses an operator's command, if there is one. */
  findRefusal(command: BootstrapCommand): BootstrapObservation | NodeObservation | undefined {
    return this.judge([...this.listObservations(), ...(command.facts ?? [])], getTrigger(command))
      .reason
  }

  /**
   * Bootstraps with all nodes that are up and have no record, on an operator's command. Like any
   * bootstrap, it waits while the verdict has a reason against it.
   * @returns the reason if their tokens do not fit into one record
   */
  force(command: BootstrapCommand): OperationRejection | undefined {
    const initialMembers = this.listPresentNodes().filter(
      (id) => this.peers.get(id)?.ring === undefined,
    )
    const sizeRejection = checkFirstRecordSize(this.toJoiningNodes(initialMembers))
    if (sizeRejection !== undefined) return sizeRejection
    this.forcedBy = getTrigger(command)
    this.expectedNodes = initialMembers.length
    this.membersFingerprint = ''
    return undefined
  }

  /**
   * Checks whether all initial members are up, and requests their votes when it is this node's
   * turn.
   */
  tick(now: Millis): void {
    if (this.expectedNodes === 1) this.evidence.update()
    const initialMembers = this.selectInitialMembers()
    if (this.vote.value === null) this.watchInitialMembers(initialMembers, now)
    // The vote was restored from disk.
    else if (this.nextRoundAt === NEVER) this.nextRoundAt = now + this.timings.debounce
    if (now >= this.nextRoundAt) this.beginRound(initialMembers, now)
    else if (this.requestedAt < now) this.requestFromReturnedMembers(initialMembers, now)
  }

  /** Starts the debounce over whenever the initial members change. */
  private watchInitialMembers(initialMembers: readonly HostId[], now: Millis): void {
    const fingerprint = this.fingerprintMembers(initialMembers)
    if (fingerprint === this.membersFingerprint) return
    this.membersFingerprint = fingerprint
    this.obstacle = this.checkRecordSize(initialMembers)
    const shouldRequest = initialMembers.includes(this.self) && this.obstacle === undefined
    const delay = this.timings.debounce * getBackoffFactor(this.vote.attempt)
    this.resetRounds(shouldRequest ? now + delay : NEVER)
  }

  private resetRounds(nextRoundAt: Millis): void {
    this.nextRoundAt = nextRoundAt
    this.rounds = 0
    this.requestedAt = NEVER
  }

  private beginRound(initialMembers: readonly HostId[], now: Millis): void {
    // Only this node has received the operator's command, so it cannot wait for another.
    const isOwnTurn = this.isForced || initialMembers.indexOf(this.self) <= this.rounds
    this.nextRoundAt = now + this.getRoundLength(initialMembers.length, this.rounds)
    this.rounds++
    const { value, attempt } = this.vote
    if (isOwnTurn) {
      const record = value ?? this.createRecord(initialMembers, attempt)
      this.requestVotes(record, this.listSilent(initialMembers))
      this.requestedAt = now
    } else if (value !== null) {
      const present = initialMembers.filter((hostId) => this.peers.isPresent(hostId))
      this.requestVotes(value, present.slice(0, 1))
    }
  }

  /** The age of a ring comes from its members' generations, so that all compute the same record. */
  private createRecord(initialMembers: readonly HostId[], attempt: number): EncodedRecord {
    const { peers } = this
    const isEphemeral = initialMembers.every((hostId) => peers.isEphemeral(hostId))
    const generations = initialMembers.map((hostId) => peers.identity(hostId)?.generation ?? 0)
    const bootstrappedAt = Math.min(Math.max(...generations) * 1000, WIRE_NUMBER_LIMIT - 1)
    const members = this.toJoiningNodes(initialMembers)
    return createFirstRecord(members, attempt, isEphemeral ? bootstrappedAt : 0)
  }

  private getRoundLength(memberCount: number, earlierRounds: number): Millis {
    const firstRound = this.timings.timeout + memberCount * ROUND_MS_PER_MEMBER
    return firstRound * getBackoffFactor(earlierRounds)
  }

  /** A member that was down or unreachable has lost the request, and need not wait for a round. */
  private requestFromReturnedMembers(initialMembers: readonly HostId[], now: Millis): void {
    const returned = this.listSilent(initialMembers).filter((id) =>
      this.peers.hasComeUpSince(id, this.requestedAt),
    )
    if (this.vote.value !== null) this.requestVotes(this.vote.value, returned)
    this.requestedAt = now
  }

  private listSilent(initialMembers: readonly HostId[]): HostId[] {
    return initialMembers.filter((hostId) => !this.votesReceived.has(hostId))
  }

  private requestVotes({ bytes }: EncodedRecord, members: readonly HostId[]): void {
    const body = { kind: 'bootstrapRequest', value: bytes } as const
    for (const hostId of members) this.outbox.send(hostId, body)
  }

  /**
   * Handles a request from node `from` to vote for a first record.
   * @param hasRecord whether this node already has a record
   * @param isPersistingRecord whether this node is currently persisting its first record
   */
  handleVoteRequest(
    from: HostId,
    bytes: Uint8Array,
    hasRecord: boolean,
    isPersistingRecord: boolean,
    now: Millis,
  ): void {
    const votedRecord = this.vote.value
    if (votedRecord !== null && sameBytes(votedRecord.bytes, bytes))
      return this.replyOnceDurable({ to: from, digest: votedRecord.digest, isGranted: true })
    const value = decodeRecord(bytes)
    if (value?.record.epoch !== 1) return
    const { digest } = value
    if (hasRecord) return this.outbox.send(from, { kind: 'bootstrapRejection', digest })
    const wasRejected = this.vote.rejected.includes(digest)
    const isGranted =
      !wasRejected && !isPersistingRecord && votedRecord === null && this.isListedIn(value)
    if (isGranted) this.voteFor(value, from, now)
    else if (!wasRejected) this.rejectRecord(value)
    this.replyOnceDurable({ to: from, digest, isGranted })
  }

  private voteFor(value: EncodedRecord, requester: HostId, now: Millis): void {
    this.persistVote({ ...this.vote, value })
    this.obstacle = undefined
    if (requester === this.self) return
    // The requester has taken the first round, and gets time to repeat its request.
    this.rounds = 1
    this.nextRoundAt = now + this.getRoundLength(value.record.members.length, REQUESTER_RETRIES)
  }

  /**
   * Counts the vote of node `from`.
   * @returns the record, once all its members have voted for it
   */
  handleVote(from: HostId, digest: RecordDigest): EncodedRecord | undefined {
    const { value } = this.vote
    if (value?.digest !== digest) return undefined
    this.votesReceived.add(from)
    const { members } = value.record
    return members.every(({ hostId }) => this.votesReceived.has(hostId)) ? value : undefined
  }

  /**
   * Handles a permanent rejection by node `from`. If the record lists that node it can never be
   * chosen, so this node withdraws its vote and starts a new attempt.
   */
  handleRejection(from: HostId, digest: RecordDigest): void {
    const { value } = this.vote
    if (value?.digest !== digest) return
    const { members } = value.record
    if (!members.some(({ hostId }) => hostId === from)) return
    this.vote = { ...this.vote, value: null }
    this.rejectRecord(value)
    // The nodes that this one has asked must withdraw too, or they would reject the next record.
    if (this.requestedAt !== NEVER)
      for (const { hostId } of members)
        if (hostId !== this.self) this.replyOnceDurable({ to: hostId, digest, isGranted: false })
    this.votesReceived = new Set()
    this.membersFingerprint = ''
    this.resetRounds(NEVER)
  }

  /** Sends the replies that waited for writes up to `upTo`. */
  handlePersisted(upTo: Ticket): void {
    for (const [ticket, replies] of this.pendingReplies) {
      if (ticket > upTo) return
      this.pendingReplies.delete(ticket)
      for (const reply of replies) this.sendReply(reply)
    }
  }

  /** The higher attempt number keeps this node from computing the same record itself. */
  private rejectRecord({ digest, record }: EncodedRecord): void {
    const attempt = Math.max(this.vote.attempt, nextCount(record.attempt))
    const rejected = [...this.vote.rejected, digest].slice(-MAX_REJECTED_BOOTSTRAPS)
    this.persistVote({ ...this.vote, rejected, attempt })
  }

  private persistVote(vote: BootstrapVote): void {
    this.vote = vote
    const ticket = this.outbox.persist(ringKeys.bootstrapVote, encodeBootstrapVote(vote))
    this.pendingReplies.set(ticket, [])
  }

  /** A crash would undo a vote or a rejection whose write is still in flight. */
  private replyOnceDurable(reply: PendingReply): void {
    const waiting = [...this.pendingReplies.values()].at(-1)
    if (waiting === undefined) this.sendReply(reply)
    else waiting.push(reply)
  }

  private sendReply({ to, digest, isGranted }: PendingReply): void {
    this.outbox.send(to, { kind: isGranted ? 'bootstrapVote' : 'bootstrapRejection', digest })
  }

  /**
   * Whether a first record lists this node. The member count is not checked: initial members
   * normally list only nodes that expect the same count, so a different count means that an
   * operator forced the bootstrap.
   */
  private isListedIn({ record }: EncodedRecord): boolean {
    return record.members.some(({ hostId }) => hostId === this.self)
  }

  /** How many nodes are to bootstrap the ring, and how many are ready; null without `expect`. */
  get progress(): { readonly expected: number; readonly present: number } | null {
    if (!this.isForced && this.offeredExpect === 0) return null
    const others = this.listPresentNodes().filter(
      (hostId) => hostId !== this.self && this.isReadyToBootstrap(hostId),
    )
    return { expected: this.expectedNodes, present: others.length + 1 }
  }

  /**
   * Returns the members of the record that this node voted for, or else the first ready nodes by
   * host ID. Empty if the bootstrap cannot start yet.
   */
  private selectInitialMembers(): HostId[] {
    const { value } = this.vote
    if (value !== null) return value.record.members.map(({ hostId }) => hostId)
    // Fast path while nodes are still starting: too few initial members, so skip the lookups.
    if (
      this.expectedNodes === 0 ||
      (!this.isForced && this.peers.getBootstrapCandidates().size < this.expectedNodes)
    )
      return []
    const candidates = this.isForced
      ? this.listPresentNodes()
      : [...this.peers.getBootstrapCandidates().keys()]
    const waiting = candidates.filter((hostId) => this.isReadyToBootstrap(hostId))
    if (waiting.length < this.expectedNodes || !this.mayBootstrap()) return []
    const first = waiting.sort().slice(0, this.expectedNodes)
    if (!this.isForced || first.includes(this.self)) return first
    // More nodes may have appeared since the operator's command. Only this node received the
    // command, so it must be included.
    return [...first.slice(0, -1), this.self]
  }

  /** The `expect` that other nodes may count on: 0 while this node leaves the bootstrap to others. */
  get offeredExpect(): number {
    return this.judge(this.hostObservations).keepsOffer ? this.expect : 0
  }

  /** The host's observation for which this node's own bootstrap waits. */
  get hostReason(): BootstrapObservation | undefined {
    if (this.expectedNodes === 0) return undefined
    return this.judge(this.hostObservations, this.forcedBy).reason
  }

  private mayBootstrap(): boolean {
    return this.judge(this.listObservations(), this.forcedBy).action === 'bootstrap'
  }

  private judge<Observation extends Pick<BootstrapObservation, 'kind'>>(
    observations: readonly Observation[],
    trigger: BootstrapTrigger = this.expect === 1 ? 'alone' : 'together',
  ) {
    return judgeBootstrap({ trigger, isEphemeral: this.peers.isEphemeral(this.self) }, observations)
  }

  private listObservations(): (BootstrapObservation | NodeObservation)[] {
    const { peers, evidence } = this
    const observations: (BootstrapObservation | NodeObservation)[] = [
      ...this.hostObservations,
      ...this.observeRole(this.self),
    ]
    if ([...peers.listRecordHolders()].some(({ hostId }) => peers.isPresent(hostId)))
      observations.push({ kind: 'known-ring' })
    if (evidence.isRingDurable) observations.push({ kind: 'remembered-ring' })
    if (this.vote.value !== null) observations.push({ kind: 'vote' })
    return observations
  }

  /** To this class, a gossip-only member is a tie-breaker too. */
  private observeRole(hostId: HostId): NodeObservation[] {
    const identity = this.peers.identity(hostId)
    if (identity !== undefined && !ownsTokens(identity)) return [{ kind: 'tie-breaker' }]
    return this.peers.hasStandbySetting(hostId) ? [{ kind: 'standby' }] : []
  }

  /** Omits the nodes whose role keeps them from bootstrapping. */
  private listPresentNodes(): HostId[] {
    const present = [...this.peers.present()].map(({ hostId }) => hostId)
    return present.filter((hostId) => this.observeRole(hostId).length === 0)
  }

  private isReadyToBootstrap(hostId: HostId): boolean {
    const peer = this.peers.get(hostId)
    if (!this.peers.isPresent(hostId) || peer?.ring !== undefined) return false
    return this.isForced || peer?.bootstrapOffer?.expect === this.expectedNodes
  }

  private toJoiningNodes(hostIds: readonly HostId[]): JoiningNode[] {
    return hostIds.flatMap((hostId) => {
      const identity = this.peers.identity(hostId)
      if (identity === undefined) return []
      const features = this.peers.get(hostId)?.bootstrapOffer?.features ?? BASE_FEATURE_LEVEL
      return [createJoiningNode(identity, features)]
    })
  }

  /**
   * Returns a string that changes if the initial members change, or if one restarts with another
   * token count.
   */
  private fingerprintMembers(initialMembers: readonly HostId[]): string {
    const tokens = initialMembers.reduce(
      (sum, hostId) => sum + (this.peers.identity(hostId)?.tokenCount ?? 0),
      0,
    )
    return `${tokens} ${initialMembers.join()}`
  }

  /**
   * Returns and emits a rejection if the initial members' tokens do not fit into one record. Called
   * once per set of initial members.
   */
  private checkRecordSize(initialMembers: readonly HostId[]): OperationRejection | undefined {
    const sizeRejection = checkFirstRecordSize(this.toJoiningNodes(initialMembers))
    if (sizeRejection === undefined) return undefined
    const { why: reason, steps } = sizeRejection
    this.outbox.emit({ kind: 'ring.refused', wish: 'found', reason, steps })
    return sizeRejection
  }
}

function getTrigger({ ignoreSilentSeeds }: BootstrapCommand): BootstrapTrigger {
  return ignoreSilentSeeds === true ? 'override' : 'operator'
}
