/**
 * The proposer side of value registers: linearizable compare-and-set values stored by the lock
 * voters. A value register is like a lock register without a holder, and its token identifies its
 * last write.
 *
 * - Read. The agent queries all voters, and each replies once its value is durable. A value that a
 *   majority accepted in the same ballot is the result, because it was the newest chosen value when
 *   the first of them replied. If no majority agrees, a write is in flight; if that persists for a
 *   few rereads, this agent completes it with a ballot. A ballot also confirms a value that new
 *   voters have only inherited.
 * - Long poll. The agent sends the token that it has, and voters reply only once theirs differs.
 * - Write. The agent proposes a new value in place of the version that its caller has seen, with
 *   Paxos `prepare` and `accept`. Each acceptance includes a promise for the next ballot, so the
 *   last writer needs only `accept` unless other agents are waiting.
 * - Contention. Writers take turns: a voter that has promised a ballot to one writer queues the
 *   requests of the others until that write is done. If voters see the writers in different orders,
 *   the first responsive voter arbitrates, and the writer whose turn it is there forces its turn at
 *   the others.
 * - Lost replies. A write may be applied although its replies were lost. Each write therefore has
 *   an ID, and the register lists the last write of every agent. An agent that finds its own ID
 *   there is done.
 */
import { assert, assertDefined } from '../base/assert.ts'
import { NEVER, type Millis } from '../base/machine.ts'
import type { Random } from '../base/random.ts'
import type { HostId } from '../gossip/identity.ts'
import { isQuorum, majority, type LockVoters } from '../cluster/record/record.ts'
import type { ValueCommand } from './lock-event.ts'
import type { LockReply, LockRequest, LockBodyByKind, LockBody } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'
import type { LockValue } from './lock.ts'
import { MAX_TRACKED_WRITERS, isValueRegisterName } from './lock.ts'
import { computeBallotBackoff } from './timing.ts'
import {
  createRead,
  createWrite,
  findChosenReply,
  determineWriteOutcome,
  type PendingRead,
  type PendingWrite,
  type ReadOptions,
  type WriteOptions,
} from './value-operations.ts'

/** Maximum number of reads and writes in flight on one agent. */
const MAX_PENDING_OPERATIONS = 256
/** After this time, the caller is notified that too few voters responded. */
const OPERATION_TIMEOUT_MS: Millis = 3000
/** How long a read waits for a change before it returns the current value. */
const LONG_POLL_MS: Millis = 5000
/** Time until a request is resent, and until the arbitrating voter is considered unresponsive. */
const RETRANSMIT_TIMEOUT_MS: Millis = 300
/** Delay before voters that disagree are queried again. */
const REREAD_DELAY_MS: Millis = 10
/** Number of rereads of disagreeing voters before a ballot is used to make them agree. */
const MAX_REREADS = 3

/**
 * A promise for a register's next ballot, received with the last acceptance. It allows skipping
 * phase 1.
 */
interface CachedPromise extends AcceptedValue {
  readonly ballot: number
}

interface AcceptedValue {
  /** The ballot in which the value was accepted. */
  readonly acceptedBallot: number
  readonly value: LockValue
}

export class ValueRegisters {
  private readonly self: HostId
  private readonly outbox: LockOutbox
  private readonly random: Random
  private configuration: LockVoters | undefined
  private generation = 0
  private lastChangeNumber = 0
  private lastRequestId = 0
  /** The highest ballot that this agent has seen, across all value registers. */
  private highestBallot = 0
  /** Keyed by query ID; together with the writes at most `MAX_PENDING_OPERATIONS`. */
  private readonly reads = new Map<number, PendingRead>()
  /**
   * Keyed by register name, with the first write of each queue in flight; together with the reads
   * at most `MAX_PENDING_OPERATIONS`.
   */
  private readonly writeQueues = new Map<string, PendingWrite[]>()
  /** Keyed by register name; bounded by the value registers. */
  private readonly cachedPromises = new Map<string, CachedPromise>()
  /** Voters that did not reply although a majority did; bounded by the voters. */
  private readonly unresponsive = new Set<HostId>()

  constructor(self: HostId, outbox: LockOutbox, random: Random) {
    this.self = self
    this.outbox = outbox
    this.random = random
  }

  get wakeAt(): Millis {
    let at = NEVER
    for (const { retryAt, deadline } of this.reads.values()) at = Math.min(at, retryAt, deadline)
    for (const writes of this.writeQueues.values())
      for (const { retryAt, deadline } of writes) at = Math.min(at, retryAt, deadline)
    return at
  }

  setGeneration(generation: number): void {
    this.generation = generation
  }

  /** Switches to a new voter configuration and resends all requests. */
  reconfigure(configuration: LockVoters, now: Millis): void {
    const isUnchanged = this.configuration?.since === configuration.since
    this.configuration = configuration
    if (isUnchanged) return
    this.cachedPromises.clear()
    this.unresponsive.clear()
    for (const read of this.reads.values()) this.sendReadRequests(read, now)
    for (const [write] of this.writeQueues.values())
      if (write !== undefined) this.prepare(write, now)
  }

  /** @returns the reason if the command is rejected */
  command(command: ValueCommand, now: Millis): string | undefined {
    const { query, name } = command
    if (this.configuration === undefined) {
      this.outbox.event({ kind: 'lock.unanswered', query, why: 'ring' })
      return undefined
    }
    const writes = [...this.writeQueues.values()].reduce((sum, { length }) => sum + length, 0)
    if (this.reads.size + writes >= MAX_PENDING_OPERATIONS)
      return `this agent has reached its limit of ${MAX_PENDING_OPERATIONS} concurrent register requests`
    if (command.kind === 'lock.write') {
      this.enqueueWrite(command, now)
    } else {
      const longPollEnd = command.waits ? now + LONG_POLL_MS : 0
      this.startRead({ query, name, knownToken: command.seen, minBallot: 0, longPollEnd }, now)
    }
    return undefined
  }

  tick(now: Millis): void {
    for (const read of this.reads.values()) {
      if (now >= read.deadline) this.failOperation(read)
      else if (now >= read.retryAt) this.retryRead(read, now)
    }
    for (const writes of this.writeQueues.values())
      for (const write of [...writes]) {
        if (now >= write.deadline) this.abandon(write, now)
        else if (now >= write.retryAt) this.retry(write, now)
      }
  }

  handleMessage(from: HostId, body: LockBody, now: Millis): void {
    this.unresponsive.delete(from)
    // Ignore replies addressed to an earlier generation of this agent.
    if ('generation' in body && body.generation !== this.generation) return
    if (body.kind === 'readResult') this.handleReadReply(from, body, now)
    else if (body.kind === 'replies')
      for (const reply of body.replies) this.handleReply(from, reply, now)
  }

  /** The first responsive voter, whose queue decides the order of competing writers. */
  private get arbiter(): HostId | undefined {
    return this.voters.find((voter) => !this.unresponsive.has(voter))
  }

  private get voters(): readonly HostId[] {
    return this.configuration?.voters ?? []
  }

  private sendMessage(to: HostId, body: LockBody): void {
    this.outbox.sendMessage(to, body, 'fragments')
  }

  private get quorumSize(): number {
    return majority(this.voters.length)
  }

  private failOperation({ query }: PendingRead | PendingWrite): void {
    this.reads.delete(query)
    this.outbox.event({ kind: 'lock.unanswered', query, why: 'majority' })
  }

  // ---- Reads ----

  private startRead(options: ReadOptions, now: Millis): void {
    const deadline = Math.max(now, options.longPollEnd) + OPERATION_TIMEOUT_MS
    const read = createRead(options, ++this.lastRequestId, deadline, now)
    this.reads.set(options.query, read)
    this.sendReadRequests(read, now)
  }

  /** Queries the voters again. If too few have replied too often, a ballot is tried instead. */
  private retryRead(read: PendingRead, now: Millis): void {
    const hasTimedOut = read.replies.size < this.quorumSize
    if (hasTimedOut) read.timeouts++
    if (hasTimedOut && read.timeouts > MAX_REREADS) this.resolveByBallot(read, now)
    else this.sendReadRequests(read, now)
  }

  private sendReadRequests(read: PendingRead, now: Millis): void {
    const { requestId: query, name, knownToken, longPollEnd, replies } = read
    replies.clear()
    const longPoll = now < longPollEnd
    read.retryAt = longPoll ? longPollEnd : now + RETRANSMIT_TIMEOUT_MS
    for (const voter of this.voters)
      this.sendMessage(voter, {
        kind: 'read',
        generation: this.generation,
        query,
        name,
        knownToken,
        longPoll,
      })
  }

  private handleReadReply(from: HostId, reply: LockBodyByKind<'readResult'>, now: Millis): void {
    const read = [...this.reads.values()].find(({ requestId }) => requestId === reply.query)
    if (read === undefined) return
    const { replies } = read
    replies.set(from, reply)
    this.highestBallot = Math.max(this.highestBallot, reply.acceptedBallot + 1)
    if (now < read.longPollEnd) {
      read.longPollEnd = 0
      read.minBallot = reply.acceptedBallot
      read.wasWoken = true
      read.deadline = now + OPERATION_TIMEOUT_MS
      read.retryAt = this.computeRetryTime(now)
    }
    const chosen = findChosenReply(read, this.quorumSize)
    if (chosen === undefined || chosen.acceptedBallot < read.minBallot) {
      if (replies.size >= this.quorumSize) this.handleDisagreement(read, now)
      return
    }
    // The voter that ended the long poll has a write that was never chosen. It would end every
    // long poll at once until a ballot replaces that write.
    const wasWokenByUnchosenWrite = read.wasWoken && chosen.value === null
    if (wasWokenByUnchosenWrite && this.findWrite(read.query, read.name) === undefined)
      this.resolveByBallot(read, now)
    else this.completeRead(read, chosen.acceptedBallot, chosen.value, now)
  }

  /** A write is probably in flight, so the voters are queried again a few times before a ballot. */
  private handleDisagreement(read: PendingRead, now: Millis): void {
    if (read.rereads >= MAX_REREADS) return this.resolveByBallot(read, now)
    const isRereadScheduled = read.retryAt <= now + REREAD_DELAY_MS * 2
    if (!isRereadScheduled) read.rereads++
    read.retryAt = Math.min(read.retryAt, this.computeRetryTime(now))
  }

  /**
   * Determines the value with a ballot. The voters write the value again, which also recovers a
   * voter that does not reply to reads because its last disk write failed.
   */
  private resolveByBallot({ query, name, deadline }: PendingRead, now: Millis): void {
    this.reads.delete(query)
    if (this.findWrite(query, name) === undefined)
      this.enqueueWrite({ query, name, after: null, text: '' }, now, deadline)
  }

  private computeRetryTime(now: Millis): Millis {
    return now + this.random.between(REREAD_DELAY_MS, REREAD_DELAY_MS * 2)
  }

  /**
   * Completes a read whose value a majority accepted in `acceptedBallot`.
   * @param value null if the caller already has the current value
   */
  private completeRead(
    read: PendingRead,
    acceptedBallot: number,
    value: LockValue | null,
    now: Millis,
  ): void {
    const { query, name, knownToken } = read
    this.reads.delete(query)
    const write = this.findWrite(query, name)
    const outcome = write && determineWriteOutcome(write, acceptedBallot, value)
    if (write !== undefined && outcome === 'unknown') return this.abandon(write, now)
    if (outcome === 'undecided') return
    const token = value?.token ?? knownToken
    const text = value === null ? null : (value.kept?.text ?? '')
    this.outbox.event({ kind: 'lock.text', query, name, made: outcome === 'applied', token, text })
    if (write !== undefined) this.finishWrite(write, now)
  }

  /** Returns the pending write with this query ID, if there is one. */
  private findWrite(query: number, name: string): PendingWrite | undefined {
    return this.writeQueues.get(name)?.find((each) => each.query === query)
  }

  // ---- Writes ----

  private enqueueWrite(
    options: WriteOptions,
    now: Millis,
    deadline = now + OPERATION_TIMEOUT_MS,
  ): void {
    const change = { host: this.self, generation: this.generation, number: ++this.lastChangeNumber }
    const write = createWrite(options, change, deadline)
    const writes = this.writeQueues.get(write.name) ?? []
    this.writeQueues.set(write.name, writes)
    writes.push(write)
    if (writes.length === 1) this.startWrite(write, now)
  }

  private startWrite(write: PendingWrite, now: Millis): void {
    const promised = this.cachedPromises.get(write.name)
    this.cachedPromises.delete(write.name)
    if (promised === undefined || promised.value.token !== write.after)
      return this.prepare(write, now)
    write.ballot = promised.ballot
    this.propose(write, promised, now)
  }

  private prepare(write: PendingWrite, now: Millis, { force } = { force: false }): void {
    write.phase = 'prepare'
    write.ballot = ++this.highestBallot
    write.force = force
    this.broadcastPhase(write, now)
  }

  private broadcastPhase(write: PendingWrite, now: Millis): void {
    const { prepareReplies, accepted, nacked } = write
    for (const replies of [prepareReplies, accepted, nacked]) replies.clear()
    write.retryAt = now + this.random.between(RETRANSMIT_TIMEOUT_MS, RETRANSMIT_TIMEOUT_MS * 2)
    for (const voter of this.voters) this.sendPhase(voter, write)
  }

  private sendPhase(voter: HostId, { phase, name, ballot, force, proposed }: PendingWrite): void {
    const request: LockRequest =
      phase === 'prepare'
        ? { kind: 'prepare', name, ballot, force }
        : { kind: 'accept', name, ballot, value: proposed }
    this.sendRequest(voter, request)
  }

  private sendRequest(voter: HostId, request: LockRequest): void {
    this.sendMessage(voter, { kind: 'requests', generation: this.generation, requests: [request] })
  }

  /**
   * Handles a timeout by resending the same request to the voters that have not replied. Requests
   * are idempotent.
   */
  private retry(write: PendingWrite, now: Millis): void {
    const { ballot, phase, prepareReplies, accepted, nacked } = write
    if (ballot === 0) return this.prepare(write, now)
    if (phase === 'accept' && nacked.size > 0) return this.backOff(write, now)
    write.retryAt = now + this.random.between(RETRANSMIT_TIMEOUT_MS, RETRANSMIT_TIMEOUT_MS * 2)
    const replies = phase === 'prepare' ? prepareReplies : accepted
    for (const voter of this.voters) if (!replies.has(voter)) this.sendPhase(voter, write)
    if (phase === 'prepare') this.skipSilentArbiter(write, now)
  }

  /** Lets the next voter arbitrate if a majority has replied to `prepare`, but not the arbiter. */
  private skipSilentArbiter(write: PendingWrite, now: Millis): void {
    const { prepareReplies, nacked } = write
    const { arbiter } = this
    if (arbiter === undefined || prepareReplies.has(arbiter) || nacked.has(arbiter)) return
    if (prepareReplies.size + nacked.size < this.quorumSize) return
    this.unresponsive.add(arbiter)
    this.evaluatePrepareReplies(write, now)
  }

  private handleReply(from: HostId, reply: LockReply, now: Millis): void {
    if (!isValueRegisterName(reply.name)) return
    // Update this even for a finished ballot. Otherwise a slow voter with a higher promise would
    // reject all later ballots.
    this.highestBallot = Math.max(
      this.highestBallot,
      reply.kind === 'accepted' ? reply.ballot + 1 : reply.highestPromised,
    )
    const write = this.writeQueues.get(reply.name)?.[0]
    if (write === undefined) {
      // This agent got its turn but has nothing left to write, so it yields the turn.
      if (reply.kind === 'promise') this.yieldTurn(reply.name, [from])
      return
    }
    // Ballot 0 marks a write that is between two ballots.
    if (write.ballot !== reply.ballot || reply.ballot === 0) return
    const { phase, prepareReplies, accepted, nacked } = write
    if (reply.kind === 'nack') nacked.add(from)
    if (phase === 'prepare') {
      if (reply.kind === 'promise') prepareReplies.set(from, reply)
      this.evaluatePrepareReplies(write, now)
    } else if (reply.kind === 'accepted') {
      accepted.set(from, reply)
      if (accepted.size === this.quorumSize) this.handleChosen(write, now)
    } else if (reply.kind === 'nack') {
      if (this.voters.length - nacked.size < this.quorumSize) return this.backOff(write, now)
      // The outcome depends on voters that have not replied and may be down.
      write.retryAt = Math.min(write.retryAt, this.computeRetryTime(now))
    }
  }

  /** Proceeds to phase 2 if it is this agent's turn and a majority has promised the ballot. */
  private evaluatePrepareReplies(write: PendingWrite, now: Millis): void {
    const { prepareReplies, nacked } = write
    const { arbiter } = this
    if (arbiter !== undefined && !prepareReplies.has(arbiter)) {
      if (nacked.has(arbiter)) this.watchForCompetingWrite(write, now)
      return
    }
    const promises = [...prepareReplies.values()].filter(({ promised }) => promised)
    const isBallotTooLow = promises.length < prepareReplies.size
    if (promises.length >= this.quorumSize) {
      const latest = promises.reduce((best, each) =>
        each.acceptedBallot > best.acceptedBallot ? each : best,
      )
      this.propose(write, latest, now)
    } else if (isBallotTooLow) {
      this.prepare(write, now, { force: true })
    } else {
      // The arbiter has given this agent the turn, so it also takes it at the voters that queued it.
      write.force = true
      for (const voter of nacked) this.sendPhase(voter, write)
      nacked.clear()
    }
  }

  /**
   * Watches the register while another agent writes it. Once that write succeeds, this
   * compare-and-set can no longer match.
   */
  private watchForCompetingWrite(
    { query, name, after, deadline }: PendingWrite,
    now: Millis,
  ): void {
    if (!this.reads.has(query))
      this.startRead(
        { query, name, knownToken: after ?? 0, minBallot: 0, longPollEnd: deadline },
        now,
      )
  }

  /** Phase 2: proposes the write, now that this agent has the promises and the current value. */
  private propose(
    write: PendingWrite,
    { acceptedBallot, value }: AcceptedValue,
    now: Millis,
  ): void {
    const { query, name, ballot, after, text, change } = write
    assert(write.phase !== 'accept' && ballot > 0, 'a ballot proposes one value, after phase 1')
    assert(this.writeQueues.get(name)?.[0] === write, 'one write per register is in flight')
    this.reads.delete(query)
    const outcome = determineWriteOutcome(write, acceptedBallot, value)
    if (outcome === 'unknown') return this.abandon(write, now)
    const changes = value.kept?.changes ?? []
    const isAlreadyApplied = outcome === 'applied'
    const isMatch = !isAlreadyApplied && value.token === after
    const hasLostRace = !isAlreadyApplied && !isMatch && after !== null && value.token > 0
    const wasProposed = write.priorChanges !== undefined
    if (hasLostRace && !wasProposed) {
      // Another agent wrote first, so return its value to the caller once a majority is known to
      // have it. This shortcut is unsafe if the write was proposed before: a voter may still have
      // it and another agent may complete it. In that case this ballot first commits the other
      // agent's value.
      this.yieldTurn(name, write.prepareReplies.keys())
      this.startRead({ query, name, knownToken: 0, minBallot: acceptedBallot, longPollEnd: 0 }, now)
      return this.finishWrite(write, now)
    }
    write.isApplied = isAlreadyApplied || isMatch
    if (isMatch) {
      write.priorChanges = changes
      write.lastProposedBallot = ballot
    }
    const others = changes
      .filter(({ host }) => host !== this.self)
      .slice(0, MAX_TRACKED_WRITERS - 1)
    write.proposed = isMatch
      ? { token: ballot, holder: null, kept: { text, changes: [change, ...others] } }
      : value
    write.proposedAt = now
    write.phase = 'accept'
    this.broadcastPhase(write, now)
  }

  private handleChosen(write: PendingWrite, now: Millis): void {
    const { query, name, ballot, isApplied, proposed, accepted } = write
    assert(isQuorum(accepted, this.voters), 'a value is chosen by a quorum of acceptors')
    const { token, kept } = proposed
    // If other agents are waiting to write, leave the next turn to them.
    if (![...accepted.values()].some(({ hasWaiters }) => hasWaiters))
      this.cachedPromises.set(name, { ballot: ballot + 1, acceptedBallot: ballot, value: proposed })
    this.outbox.event({
      kind: 'lock.text',
      query,
      name,
      made: isApplied,
      token,
      text: kept?.text ?? '',
    })
    for (const read of this.reads.values()) {
      if (read.name !== name || now >= read.longPollEnd || read.knownToken === token) continue
      // A read that began after the proposal cannot use this result, because another agent may have
      // written again in between.
      if (read.beganAt <= write.proposedAt) this.completeRead(read, ballot, proposed, now)
    }
    this.finishWrite(write, now)
  }

  /**
   * Retries after losing to a higher ballot. The first retry is immediate, because the ballot
   * number was probably just too low.
   */
  private backOff(write: PendingWrite, now: Millis): void {
    write.retryAt =
      now +
      (write.failures === 0 ? 0 : this.random.between(0, computeBallotBackoff(write.failures)))
    write.failures++
    write.ballot = 0
  }

  /** Passes the turn to the next writer, because this agent has nothing to write. */
  private yieldTurn(name: string, voters: Iterable<HostId>): void {
    for (const voter of voters) this.sendRequest(voter, { kind: 'leave', name })
  }

  private abandon(write: PendingWrite, now: Millis): void {
    this.failOperation(write)
    this.yieldTurn(write.name, write.prepareReplies.keys())
    this.finishWrite(write, now)
  }

  private finishWrite(write: PendingWrite, now: Millis): void {
    const writes = assertDefined(
      this.writeQueues.get(write.name),
      'every pending write is in a queue',
    )
    const index = writes.indexOf(write)
    writes.splice(index, 1)
    // Restart the long polls. A voter keeps only one per agent, which the request from
    // `watchForCompetingWrite` replaces and this agent's own write ends.
    for (const read of this.reads.values())
      if (read.name === write.name && now < read.longPollEnd) this.sendReadRequests(read, now)
    const [next] = writes
    if (next === undefined) this.writeQueues.delete(write.name)
    else if (index === 0) this.startWrite(next, now)
  }
}
