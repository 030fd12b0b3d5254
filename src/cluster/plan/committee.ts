/**
 * Chooses the ring voters and the lock voters. Beyond fifty members, the record names a committee
 * of nine ring voters, spread over racks. Candidates are ranked by the parent record's digest, so
 * every node chooses the same ones. A voter stays on the committee until it leaves or is replaced.
 *
 * The one, three or five lock voters are chosen in the same way. New lock voters copy the registers
 * from the previous set (the handover), and the set does not change meanwhile. If a majority of the
 * voters that had the registers is gone, all registers are reset. A lock voter that reports a stale
 * disk counts as gone.
 */
import { scramble } from '../../base/random.js'
import { hostIdWords, type HostId } from '../../gossip/identity.js'
import {
  hasVote,
  type RecordMember,
  type RingRecord,
  majority,
  memberOf,
  listNames,
  type LockVoters,
} from '../record/record.js'
import { done, noEffect, waits, type RequestVerdict, type Acks, type PlanStep } from './step.js'
import { hasFeature } from '../record/features.js'
import type { PlanReason } from '../record/reason.js'

/** Up to this cluster size, all members vote. More voters would make ballots slow. */
export const ALL_VOTE = 50
/** Ring voters in a larger cluster. A majority survives the loss of four. */
export const SEATS = 9

/**
 * Returns the record with a full committee if the cluster is large enough to need one, and without
 * one otherwise.
 *
 * @param seed the parent record's digest
 * @param shunned members to exclude from the committee
 */
export function seated(
  record: RingRecord,
  seed: string,
  shunned: readonly HostId[] = [],
): RingRecord {
  const able = record.members.filter(hasVote)
  if (able.length <= ALL_VOTE) {
    return record.committee.length === 0 ? record : { ...record, committee: [] }
  }
  const kept = able.filter(
    ({ hostId }) => record.committee.includes(hostId) && !shunned.includes(hostId),
  )
  if (kept.length === SEATS && record.committee.length === SEATS) return record
  const open = able.filter((member) => !kept.includes(member) && !shunned.includes(member.hostId))
  return { ...record, committee: fill(kept, open, SEATS, seed).sort() }
}

export function judgeReplaceVoters(
  record: RingRecord,
  hostIds: readonly HostId[],
  seed: string,
): RequestVerdict {
  const sitting = hostIds.filter((hostId) => record.committee.includes(hostId))
  if (sitting.length === 0) return noEffect({ code: 'ring-voters.not-voters' })
  const next = seated(record, seed, sitting)
  if (next.committee.length < record.committee.length)
    return waits({ code: 'wait.no-voter-candidates' })
  return done(next, { code: 'ring-voters.replaced', count: sitting.length })
}

/**
 * Selects voters one at a time, each from the rack that has the fewest so far.
 *
 * @param kept members that remain voters
 * @param open candidates for the vacancies
 * @param seats the total number of voters, including those in `kept`
 * @param seed a digest that breaks ties between candidates
 */
export function fill(
  kept: readonly RecordMember[],
  open: readonly RecordMember[],
  seats: number,
  seed: string,
): HostId[] {
  const taking = [...kept]
  const waiting = inOrder(open, seed).map((member) => ({ member, rack: rackOf(member) }))
  const racks = new Map<string, number>()
  for (const member of kept) racks.set(rackOf(member), (racks.get(rackOf(member)) ?? 0) + 1)
  while (taking.length < seats && waiting.length > 0) {
    const taken = ({ rack }: { readonly rack: string }): number => racks.get(rack) ?? 0
    const least = waiting.reduce((best, each) => (taken(each) < taken(best) ? each : best))
    waiting.splice(waiting.indexOf(least), 1)
    racks.set(least.rack, taken(least) + 1)
    taking.push(least.member)
  }
  return taking.map(({ hostId }) => hostId)
}

function rackOf({ dc, rack }: RecordMember): string {
  return JSON.stringify([dc, rack])
}

/** Sorts members by `rankHash`, lowest first. */
export function inOrder(members: readonly RecordMember[], seed: string): RecordMember[] {
  const ranked = members.map((member) => ({ member, rank: rankHash(member.hostId, seed) }))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ member }) => member)
}

/**
 * Returns a node's 32-bit rank under a digest. All nodes compute the same order without
 * communicating, and each record gives a different order.
 */
export function rankHash(hostId: HostId, seed: string): number {
  return [parseInt(seed.slice(0, 8) || '0', 16), ...hostIdWords(hostId)].reduce(scramble)
}

// ---- Lock voters ----

/**
 * Returns the step that changes the lock voters, or undefined if they stay the same.
 *
 * @param epoch the epoch of the record being planned
 * @param seed the parent record's digest
 * @param acks includes the reports of lock voters with stale disks
 */
export function withLockVoters(
  record: RingRecord,
  epoch: number,
  seed: string,
  acks?: Pick<Acks, 'copied'>,
): PlanStep | undefined {
  const { locks } = record
  const all = eligible(record)
  if (!hasFeature(record.features, 'locks') || all.length === 0) return undefined
  const old = oldLocksOf(record)
  const isOld = (hostId: HostId): boolean =>
    old !== undefined && isNeededForLocks(record, hostId) && acks?.copied(old, hostId) === true
  const sound = all.filter((hostId) => !isOld(hostId))
  const able = sound.length > 0 ? sound : all
  if (locks === null || isLost(locks, (hostId) => isGone(record, hostId)))
    return seatedAnew(record, epoch, seed, able)
  if (isLost(locks, (hostId) => isGone(record, hostId) || isOld(hostId)))
    return seatedAnew(record, epoch, seed, able, 'stale-disks')
  if (locks.before.length > 0) return undefined
  const voters = seatsOf(record, able, locks.voters, seed)
  if (voters.join() === locks.voters.join()) return undefined
  const next = { ...locks, since: epoch, voters, before: locks.voters }
  const reason = { code: 'lock-voters.changing', voters: listNames(record, voters) } as const
  return { record: { ...record, locks: next }, reason }
}

/**
 * Chooses lock voters that start with empty registers: initially, or after the loss of a majority.
 */
export function seatedAnew(
  record: RingRecord,
  epoch: number,
  seed: string,
  able = eligible(record),
  cause: 'removed' | 'stale-disks' = 'removed',
): PlanStep {
  const { locks } = record
  const voters = seatsOf(record, able, locks?.voters ?? [], seed)
  const resets = locks === null ? 0 : locks.resets + 1
  const next = { since: epoch, voters, before: [], began: epoch, resets }
  const names = listNames(record, voters)
  const reason: PlanReason =
    locks === null
      ? { code: 'lock-voters.chosen', voters: names }
      : { code: 'lock-voters.reset', voters: names, cause }
  return { record: { ...record, locks: next }, reason }
}

/**
 * Returns the ID under which new lock voters acknowledge that they have copied the registers, or
 * undefined if no handover is in progress.
 */
export function handoverOf({ locks }: RingRecord): string | undefined {
  return locks === null || locks.before.length === 0 ? undefined : handoverName(locks.since)
}

/** @param since the epoch at which the new lock voters were chosen */
export function handoverName(since: number): string {
  return `locks@${since}`
}

/**
 * Returns the acknowledgement ID by which a lock voter reports a stale disk. Undefined if there are
 * no lock voters, or the feature level does not support replacing them.
 */
export function oldLocksOf({
  locks,
  features,
}: Pick<RingRecord, 'locks' | 'features'>): string | undefined {
  return locks === null || !hasFeature(features, 'staleLockVoterReplacement')
    ? undefined
    : `old-locks@${locks.since}`
}

/**
 * Returns the step that ends the handover, once a majority of the new lock voters has copied the
 * registers.
 */
export function handedOver(
  record: RingRecord,
  { copied }: Pick<Acks, 'copied'>,
): PlanStep | undefined {
  const { locks } = record
  const handover = handoverOf(record)
  if (locks === null || handover === undefined) return undefined
  const ready = locks.voters.filter((hostId) => copied(handover, hostId))
  if (ready.length < majority(locks.voters.length)) return undefined
  const reason = { code: 'lock-voters.changed', voters: listNames(record, locks.voters) } as const
  return { record: { ...record, locks: { ...locks, before: [] } }, reason }
}

/** Whether a member is a lock voter, or a previous one that the handover still copies from. */
export function isNeededForLocks({ locks }: RingRecord, hostId: HostId): boolean {
  return locks !== null && [...locks.voters, ...locks.before].includes(hostId)
}

/** Whether the current or the previous lock voters lack a usable majority. */
function isLost(locks: LockVoters, isUseless: (hostId: HostId) => boolean): boolean {
  return findLostLockQuorum(locks, isUseless) !== undefined
}

/** Returns the lock voters, or else the previous ones, if too few of them are usable for a quorum. */
export function findLostLockQuorum(
  { voters, before }: LockVoters,
  isUseless: (hostId: HostId) => boolean,
): readonly HostId[] | undefined {
  return [voters, before].find((those) => {
    const left = those.filter((hostId) => !isUseless(hostId))
    return those.length > 0 && left.length < majority(those.length)
  })
}

/**
 * Whether a member will never respond again. False for a leaving member, which first hands its
 * registers over.
 */
function isGone(record: RingRecord, hostId: HostId): boolean {
  const state = memberOf(record, hostId)?.state
  if (state === undefined || state === 'lost') return true
  return record.moves.some(({ kind, nodes }) => kind === 'remove' && nodes.includes(hostId))
}

/** Returns the members that may become or remain lock voters. */
function eligible(record: RingRecord): HostId[] {
  return record.members
    .filter(({ hostId, state }) => state === 'normal' && !isGone(record, hostId))
    .map(({ hostId }) => hostId)
}

function seatsOf(
  record: RingRecord,
  hostIds: readonly HostId[],
  sitting: readonly HostId[],
  seed: string,
): HostId[] {
  const seats = hostIds.length < 3 ? 1 : hostIds.length < 5 ? 3 : 5
  const able = hostIds.flatMap((hostId) => memberOf(record, hostId) ?? [])
  const kept = able.filter(({ hostId }) => sitting.includes(hostId))
  const open = able.filter((member) => !kept.includes(member))
  const taken = kept.length > seats ? fill([], kept, seats, seed) : fill(kept, open, seats, seed)
  return taken.sort()
}
