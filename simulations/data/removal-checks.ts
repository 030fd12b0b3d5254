/**
 * Checks that every removal or replacement is justified. A majority of the voters must have
 * considered the member down when they accepted the change; a later return does not count. The
 * request must also still be valid: it ends when the member returns, the requesting agent exits, or
 * an operator cancels it.
 *
 * Cancelling a join bans the joining node, so it needs the same quorum unless an operator requested
 * it.
 */
import type { Millis } from '../../src/base/machine.js'
import { getRemovedHosts, NO_AUTHOR, type ChangeRequest } from '../../src/cluster/change-request.js'
import type { Ballot } from '../../src/cluster/changes/message.js'
import type { RingMessage } from '../../src/cluster/changes/message.js'
import { digestHex } from '../../src/cluster/record/digest.js'
import { decodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import type { RecordDigest } from '../../src/cluster/record/digest.js'
import {
  majority,
  getNodeName,
  getRingVoters,
  type RingRecord,
} from '../../src/cluster/record/record.js'
import { indexAcks, EMPTY_PLANNER_INPUTS } from '../../src/cluster/plan/plan.js'
import { cannotCompleteWithout, getJoiningHosts } from '../../src/cluster/plan/stages.js'
import { createVoterRollback, isCancelled } from '../../src/cluster/changes/requests.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { VirtualHost } from '../host.js'

/** The requesting agent must notice a member's return within this time. */
const BACK: Millis = 3000
/** All nodes must learn within this time that a request has ended. */
const TOLD: Millis = 10_000

/** A proposed record that removes or replaces members. */
interface Value {
  readonly gone: readonly HostId[]
  /** The voters that accepted it while they had these members as down, and when; bounded by the voters. */
  readonly by: Map<HostId, Millis>
}

/** A request to remove or replace members. */
interface Asked {
  readonly intent: ChangeRequest
  readonly host: VirtualHost
  readonly life: number
  wasGone: boolean
  backSince: Millis | null
  overAt: Millis | null
}

export class RemovalChecks {
  /**
   * Proposed records by digest, null for those that remove no member; bounded by the proposals of
   * the run.
   */
  private readonly values = new Map<RecordDigest, Value | null>()
  private readonly ballots = new Map<string, Value>() // bounded by the proposals of the run
  /** By request ID; bounded by the scenario. */
  private readonly asked = new Map<string, Asked>()

  /** Records an operator's request to a host. */
  intended(host: VirtualHost, intent: ChangeRequest): void {
    const { life } = host
    const begun = { wasGone: false, backSince: null, overAt: null }
    this.asked.set(intent.id, { intent, host, life, ...begun })
  }

  /** Whether an operator ever requested the removal of this member with data loss accepted. */
  isGivenUp(hostId: HostId): boolean {
    return [...this.asked.values()].some(
      ({ intent: { wish } }) =>
        'loseData' in wish && wish.loseData && getRemovedHosts(wish).includes(hostId),
    )
  }

  /** Marks the requests that have ended. Called after each step. */
  look(now: Millis): void {
    for (const asked of this.asked.values()) {
      if (asked.overAt !== null) continue
      const { node, life } = asked.host
      if (node === undefined || life !== asked.life) {
        asked.overAt = now
        continue
      }
      const isThere = getRemovedHosts(asked.intent.wish).some((hostId) => node.isPresent(hostId))
      if (!isThere) [asked.wasGone, asked.backSince] = [true, null]
      else if (asked.wasGone) asked.backSince ??= now
      if (asked.backSince !== null && now - asked.backSince >= BACK) asked.overAt = now
    }
  }

  /**
   * Observes a Paxos message that a host sends.
   * @param parent the agreed record that the proposal extends
   */
  said(host: VirtualHost, { head, body }: RingMessage, parent: EncodedRecord, now: Millis): void {
    if (body.kind === 'accept') {
      const value = this.valueOf(body.value, parent, () =>
        findAbandonedJoiners(host, body.inputs?.intents ?? [], parent.record),
      )
      if (value === null) return
      const ballot = { round: body.ballot.round, by: head.sender }
      this.ballots.set(nameOf(head.epoch, ballot), value)
      this.agrees(host, head.epoch, ballot, now)
    } else if (body.kind === 'accepted') this.agrees(host, head.epoch, body.ballot, now)
    // This kind of nack means that the voter has no objection to the ballot's value.
    else if (body.kind === 'bound' && body.ballot.by === NO_AUTHOR)
      this.agrees(host, head.epoch, body.by, now)
  }

  /** Describes the unjustified removals and replacements in a new record. */
  problems(parent: EncodedRecord, held: EncodedRecord): string[] {
    const { record } = held
    const gone = this.values.get(held.digest)?.gone ?? givenUpIn(parent.record, record)
    const names = gone.map((hostId) => getNodeName(parent.record, hostId)).join(', ')
    const voters = getRingVoters(parent.record)
    // A single voter sends no messages, so there is nothing to check.
    if (gone.length === 0 || voters.length === 1) return []
    const by = this.values.get(held.digest)?.by ?? new Map<HostId, Millis>()
    const agreed = voters.flatMap(({ hostId }) => by.get(hostId) ?? []).sort((a, b) => a - b)
    const at = agreed[majority(voters.length) - 1]
    if (at === undefined)
      return [
        `${names} removed, but only ${agreed.length} of ${voters.length} voters saw no sign of life`,
      ]
    const known = new Set([...parent.record.moves, ...parent.record.settled].map(({ id }) => id))
    const intents = [...record.moves, ...record.settled].flatMap(({ id }) =>
      known.has(id) ? [] : (this.asked.get(id) ?? []),
    )
    return intents.flatMap(({ intent, overAt }) => {
      if (!getRemovedHosts(intent.wish).some((hostId) => gone.includes(hostId))) return []
      if (isCancelled(intent, parent.record))
        return [`${names} removed although the request was cancelled`]
      if (overAt === null || at <= overAt + TOLD) return []
      return [
        `${names} removed ${Math.round(at - overAt)} ms after the reason for removal had ended`,
      ]
    })
  }

  private agrees({ hostId, node }: VirtualHost, epoch: number, ballot: Ballot, now: Millis): void {
    const value = this.ballots.get(nameOf(epoch, ballot))
    if (value === undefined || value.by.has(hostId)) return
    if (!value.gone.some((other) => node?.isPresent(other) === true)) value.by.set(hostId, now)
  }

  /** @returns null for a record that removes or replaces no member */
  private valueOf(
    bytes: Uint8Array,
    parent: EncodedRecord,
    abandoned: () => HostId[],
  ): Value | null {
    const digest = digestHex(bytes)
    const held = this.values.get(digest)
    if (held !== undefined) return held
    const record = decodeRecord(bytes)?.record
    const gone = record === undefined ? [] : [...givenUpIn(parent.record, record), ...abandoned()]
    const value = gone.length === 0 ? null : { gone, by: new Map<HostId, Millis>() }
    this.values.set(digest, value)
    return value
  }
}

function nameOf(epoch: number, { round, by }: Ballot): string {
  return `${epoch} ${round} ${by}`
}

/**
 * Returns the joining nodes whose join a proposal cancels without an operator's request. Excludes
 * joins that cannot finish because another member is being removed; they end with that removal.
 */
function findAbandonedJoiners(
  proposer: VirtualHost,
  intents: readonly ChangeRequest[],
  record: RingRecord,
): HostId[] {
  const known = [...record.members, ...record.banned].map(({ hostId }) => hostId)
  const pending = proposer.node?.ringView().intents ?? []
  return record.moves.flatMap((move) => {
    const isAutomaticCancel = ({ id, author, stamp, wish }: ChangeRequest): boolean => {
      const isBySuccessor = stamp === 0 && author !== NO_AUTHOR && !known.includes(author)
      const isOfMove = wish.kind === 'cancel' && wish.move === move.id
      return isOfMove && (isBySuccessor || id === createVoterRollback(move.id).id)
    }
    if (move.stage === 'back' || !intents.some(isAutomaticCancel)) return []
    const joiners = getJoiningHosts(move)
    const removed = pending.flatMap(({ wish }) => getRemovedHosts(wish))
    const others = new Set(removed.filter((hostId) => !joiners.includes(hostId)))
    return cannotCompleteWithout(record, move, others, indexAcks(EMPTY_PLANNER_INPUTS))
      ? []
      : joiners
  })
}

/**
 * Returns the members whose removal or replacement starts in `after`, or completes in it
 * immediately.
 */
function givenUpIn(before: RingRecord, after: RingRecord): HostId[] {
  const candidates = new Set(before.moves.flatMap(({ nodes }) => nodes))
  const begun = after.moves.filter(({ kind }) => kind === 'remove' || kind === 'replace')
  const banned = after.banned.filter(
    ({ as, epoch }) => epoch === after.epoch && (as === 'removed' || as === 'replaced'),
  )
  const gone = [...begun.flatMap(({ nodes }) => nodes), ...banned.map(({ hostId }) => hostId)]
  return gone.filter((hostId) => !candidates.has(hostId))
}
