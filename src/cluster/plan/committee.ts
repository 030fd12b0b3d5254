/**
 * The committee that votes in a large cluster: beyond fifty members the record names nine voters, spread
 * over racks. The digest of the parent record gives the order in which seats are filled, so every node
 * fills them alike. A voter keeps its seat until it leaves or is relieved.
 *
 * The voters of the locks, one, three or five members, are seated likewise. New ones copy the registers of the committee before
 * them, and no seat changes meanwhile. If a majority of the voters that had the registers is gone, all registers begin empty.
 * A voter whose disk is an old copy says so itself, and counts as one that is gone.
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

/** In a cluster of at most this many members all vote: more would make a ballot slow. */
export const ALL_VOTE = 50
/** Members of the committee of a larger cluster: a majority survives the loss of four. */
export const SEATS = 9

/**
 * The record with a full committee where it needs one.
 *
 * @param seed the digest of the parent
 * @param shunned members that get no seat, and lose theirs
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
 * Fills seats one by one, each from the rack that has the fewest so far.
 *
 * @param kept members that keep their seats
 * @param open candidates for the other seats
 * @param seats how many there are, the kept ones included
 * @param seed a digest that decides among candidates of one rack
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

/** The members by their rank under a digest, lowest first. */
export function inOrder(members: readonly RecordMember[], seed: string): RecordMember[] {
  const ranked = members.map((member) => ({ member, rank: rankHash(member.hostId, seed) }))
  return ranked.sort((a, b) => a.rank - b.rank).map(({ member }) => member)
}

/**
 * The rank of a node under a digest, 32 bits: every node computes the same order without a message,
 * and each record gives another one.
 */
export function rankHash(hostId: HostId, seed: string): number {
  return [parseInt(seed.slice(0, 8) || '0', 16), ...hostIdWords(hostId)].reduce(scramble)
}

// ---- The voters of the locks ----

/**
 * The step that changes the lock voters, or undefined if they stay the same.
 *
 * @param epoch that the record will have
 * @param seed the digest of its parent
 * @param acks by which voters tell that their disks are old copies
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

/** Seats voters whose registers begin empty: the first ones, or after the loss of a majority. */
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

/** The name by which new voters acknowledge their copy of the registers; undefined: none is due. */
export function handoverOf({ locks }: RingRecord): string | undefined {
  return locks === null || locks.before.length === 0 ? undefined : handoverName(locks.since)
}

/** @param since the epoch that seated the new voters */
export function handoverName(since: number): string {
  return `locks@${since}`
}

/** The name by which a lock voter tells that its disk is an old copy; undefined: the ring cannot take its seat yet. */
export function oldLocksOf({
  locks,
  features,
}: Pick<RingRecord, 'locks' | 'features'>): string | undefined {
  return locks === null || !hasFeature(features, 'staleLockVoterReplacement')
    ? undefined
    : `old-locks@${locks.since}`
}

/** The record once a majority of the new voters has copied the registers; undefined before. */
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

/** Whether a member is a lock voter, or was one of the committee that is still being copied from. */
export function isNeededForLocks({ locks }: RingRecord, hostId: HostId): boolean {
  return locks !== null && [...locks.voters, ...locks.before].includes(hostId)
}

/** Whether a majority is of no use any more, of the lock voters or of the committee they copy from. */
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

/** Whether a member never answers again. A leaving one does: it hands its registers over first. */
function isGone(record: RingRecord, hostId: HostId): boolean {
  const state = memberOf(record, hostId)?.state
  if (state === undefined || state === 'lost') return true
  return record.moves.some(({ kind, nodes }) => kind === 'remove' && nodes.includes(hostId))
}

/** Members that may take a seat, or keep it. */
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
