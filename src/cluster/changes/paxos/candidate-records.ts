/**
 * Confirms received records that do not link to the current one, and so may come from the disk of a
 * different ring. Such a record remains a candidate until a majority of the voters named in it
 * confirm, directly or by gossip, that they have it. This does not protect against forgery:
 * Byzantine faults are out of scope.
 */
import { assert } from '../../../base/assert.ts'
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import type { Millis } from '../../../base/machine.ts'
import { RetryTimer, RETRY_SLOWDOWN_FACTOR } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import type { RecordDigest } from '../../record/digest.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import {
  isVoter,
  majority,
  getRingVoters,
  type RecordMember,
  type RingRecord,
} from '../../record/record.ts'
import type { UnconfirmedRecord } from '../../ring-event.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import type { RingMessageHeader } from '../wire/message.ts'
import { listRecordHolders } from './record-sources.ts'
import type { RingDeps } from '../state/ring-deps.ts'

/**
 * Rounds of confirmation requests for a candidate. After that, the voters that are up decide, and a
 * candidate that stays unconfirmed is reported.
 */
const MAX_CONFIRM_ATTEMPTS = 3
/** Limit on candidate records awaiting confirmation. The oldest is dropped first. */
const MAX_CANDIDATES = 4

interface CandidateRecord {
  readonly encoded: EncodedRecord
  readonly sender: HostId
  /** The record's voters that have confirmed it by direct message. */
  readonly directConfirmations: Set<HostId>
  attempts: number
}

export class CandidateRecords {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  /** Records awaiting confirmation, by digest. Bounded by `MAX_CANDIDATES`. */
  private readonly candidates = new BoundedMap<RecordDigest, CandidateRecord>(MAX_CANDIDATES)
  private readonly confirmTimer: RetryTimer

  constructor(self: HostId, { outbox, peers }: RingDeps, timeout: Millis) {
    this.self = self
    this.outbox = outbox
    this.peers = peers
    this.confirmTimer = new RetryTimer(timeout)
  }

  get wakeAt(): Millis {
    return this.confirmTimer.wakeAt
  }

  /** Candidates that too few voters have confirmed within the allowed attempts. */
  get unconfirmed(): readonly UnconfirmedRecord[] {
    return [...this.candidates.values()]
      .filter(isConfirmationOverdue)
      .map((candidate) => this.describeUnconfirmed(candidate))
  }

  has(digest: RecordDigest): boolean {
    return this.candidates.has(digest)
  }

  /** Adds a candidate, and asks its voters to confirm it. */
  add(encoded: EncodedRecord, sender: HostId, now: Millis): void {
    if (this.candidates.has(encoded.digest)) return
    const candidate = { encoded, sender, directConfirmations: new Set<HostId>(), attempts: 0 }
    this.candidates.set(encoded.digest, candidate)
    this.requestConfirmations(candidate)
    this.confirmTimer.ensureScheduled(now)
  }

  /** Counts a response as a confirmation of the record that its header names. */
  handleResponse(head: RingMessageHeader): void {
    const candidate = this.candidates.get(head.digest)
    if (candidate !== undefined && isVoter(candidate.encoded.record, head.sender))
      candidate.directConfirmations.add(head.sender)
  }

  discardIf(isObsolete: (encoded: EncodedRecord) => boolean): void {
    for (const [digest, { encoded }] of this.candidates)
      if (isObsolete(encoded)) this.candidates.delete(digest)
  }

  /** Discards the candidates that a learned record supersedes. */
  handleLearned({ epoch }: RingRecord): void {
    this.discardIf(({ record }) => record.epoch <= epoch)
    if (this.candidates.size === 0) this.confirmTimer.stop()
  }

  /** Returns the latest confirmed candidate, unless a later candidate may still be confirmed. */
  findConfirmed(): EncodedRecord | undefined {
    const latest = [...this.candidates.values()]
    latest.sort((a, b) => b.encoded.record.epoch - a.encoded.record.epoch)
    for (const candidate of latest) {
      if (this.isConfirmed(candidate)) {
        this.assertChosen(candidate)
        return candidate.encoded
      }
      if (!isConfirmationOverdue(candidate)) return undefined
    }
    return undefined
  }

  /** Repeats the confirmation requests, if they are due. */
  tick(now: Millis): void {
    if (!this.confirmTimer.isDue(now)) return
    // Drop overdue candidates that no peer advertises: the sender may have been replaced. If it
    // returns, it sends the record again.
    const advertised = new Set(listRecordHolders(this.peers).map(({ digest }) => digest))
    for (const [digest, candidate] of this.candidates)
      if (isConfirmationOverdue(candidate) && !advertised.has(digest))
        this.candidates.delete(digest)
    const candidates = [...this.candidates.values()]
    if (candidates.length === 0) this.confirmTimer.stop()
    else
      this.confirmTimer.restart(
        now,
        candidates.every(isConfirmationOverdue) ? RETRY_SLOWDOWN_FACTOR : 1,
      )
    for (const candidate of candidates) {
      this.requestConfirmations(candidate)
      if (candidate.attempts === MAX_CONFIRM_ATTEMPTS + 1)
        this.outbox.emit({ kind: 'ring.doubted', ...this.describeUnconfirmed(candidate) })
    }
  }

  private requestConfirmations(candidate: CandidateRecord): void {
    candidate.attempts++
    const { digest, record } = candidate.encoded
    for (const voter of this.listOtherVoters(candidate)) {
      if (this.isConfirmedBy(candidate, voter)) continue
      const body = { kind: 'fetchRecords', epoch: record.epoch, digest } as const
      this.outbox.send(voter.hostId, body, this.peers.getLastKnownAddress(voter))
    }
  }

  /** Asserts what makes it safe to learn a record that does not follow from the current one. */
  private assertChosen(candidate: CandidateRecord): void {
    const voters = getRingVoters(candidate.encoded.record)
    const confirming = voters.filter(
      (voter) => voter.hostId === this.self || this.isConfirmedBy(candidate, voter),
    )
    assert(
      confirming.length >= majority(voters.length),
      'a quorum of its voters backs a learned record',
    )
  }

  /**
   * Whether a majority of the candidate's voters has confirmed it. This node counts as a voter only
   * if confirmation is overdue, one vote is missing, and all other voters that are up have
   * confirmed.
   */
  private isConfirmed(candidate: CandidateRecord): boolean {
    const needed = majority(getRingVoters(candidate.encoded.record).length)
    const confirming = this.listConfirmingVoters(candidate).length
    if (confirming >= needed) return true
    if (!isConfirmationOverdue(candidate) || !isVoter(candidate.encoded.record, this.self))
      return false
    const present = this.listOtherVoters(candidate).filter(({ hostId }) =>
      this.peers.isPresent(hostId),
    )
    return (
      confirming + 1 >= needed && present.every((voter) => this.isConfirmedBy(candidate, voter))
    )
  }

  private listOtherVoters({ encoded }: CandidateRecord): RecordMember[] {
    return getRingVoters(encoded.record).filter(({ hostId }) => hostId !== this.self)
  }

  private listConfirmingVoters(candidate: CandidateRecord): RecordMember[] {
    return this.listOtherVoters(candidate).filter((voter) => this.isConfirmedBy(candidate, voter))
  }

  private isConfirmedBy(
    { encoded, directConfirmations }: CandidateRecord,
    { hostId }: RecordMember,
  ): boolean {
    if (directConfirmations.has(hostId)) return true
    const gossipedDigest = this.peers.get(hostId)?.ring?.digest
    return gossipedDigest === encoded.digest && this.peers.isPresent(hostId)
  }

  private describeUnconfirmed(candidate: CandidateRecord): UnconfirmedRecord {
    const { record, digest } = candidate.encoded
    const confirmed = this.listConfirmingVoters(candidate).length
    const needed = majority(getRingVoters(record).length)
    return { epoch: record.epoch, digest, by: candidate.sender, confirmed, needed }
  }
}

/** Whether the voters have had enough time to confirm a candidate. */
function isConfirmationOverdue({ attempts }: CandidateRecord): boolean {
  return attempts > MAX_CONFIRM_ATTEMPTS
}
