/**
 * Computes which quorum a ring loses without some of its members. This is the single criterion for
 * whether a member's disk or vote may be discarded.
 */
import type { AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import { eachLacking, placed } from '../../ring/placement.js'
import { ringOf } from '../plan/layout.js'
import {
  majority,
  memberOf,
  votersOf,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import { replacing, replacingLast, type Lacking } from '../recovery-advice.js'
import type { RingView } from './ring-view.js'

/** Members that are running but do not count towards a quorum. */
export interface Unfit {
  /** Members that do not vote because their disk is failing or stale. They serve no rows either. */
  readonly mute: ReadonlySet<HostId>
  /** Members that reject writes, including those that do not vote. */
  readonly refusing: ReadonlySet<HostId>
}

/**
 * Returns the members that do not vote. Non-members are excluded, because the last state of a node
 * that was replaced for a stale disk is remembered for days.
 */
export function muteIn({ peers, current }: RingView): ReadonlySet<HostId> {
  const mute = peers.filter(({ votes }) => !votes).map(({ hostId }) => hostId)
  return new Set(mute.filter((hostId) => current && memberOf(current.record, hostId)))
}

/** Counts the ring voters that are neither lost nor non-voting. */
export function ableWithout(
  record: RingRecord,
  lost: ReadonlySet<HostId>,
  { mute }: Pick<Unfit, 'mute'>,
): number {
  return votersOf(record).filter(({ hostId }) => !lost.has(hostId) && !mute.has(hostId)).length
}

/**
 * Returns the worst loss across the ring voters and all ranges. Replicas are counted per
 * datacenter, as when a removal is validated.
 */
export function lackingWithout(
  record: RingRecord,
  lost: ReadonlySet<HostId>,
  unfit: Unfit,
): Lacking {
  if (ableWithout(record, lost, unfit) < majority(votersOf(record).length)) return 'voters'
  let lacking: Lacking = 'nothing'
  if (lost.size === 0) return lacking
  const group: number[] = []
  for (const { replication } of record.keyspaces) {
    const placement = placed(ringOf(record), replication)
    const { members } = placement.ring
    const isLost = members.map(({ id }) => lost.has(id))
    const isAble = members.map(({ id }) => !lost.has(id) && !unfit.refusing.has(id))
    eachLacking(placement, lost, (position) => {
      placement.quotas.forEach((_, quota) => {
        group.length = placement.groupInto(group, position, quota)
        if (!group.some((member) => isLost[member])) return
        const able = group.filter((member) => isAble[member]).length
        if (able >= majority(group.length)) return
        if (group.length - 1 < majority(group.length)) lacking = 'last copies'
        else if (lacking === 'nothing') lacking = 'majority'
      })
    })
  }
  return lacking
}

/** Returns the loss without one member, assuming that all others are healthy. */
export function lackingAtBest(record: RingRecord, hostId: HostId): Lacking {
  const nobody = new Set<HostId>()
  return lackingWithout(record, new Set([hostId]), { mute: nobody, refusing: nobody })
}

/**
 * Self-reported findings that call for a new disk. Only the other nodes know when the old one can
 * be discarded.
 */
export const OLD_DISKS: readonly string[] = ['rows.old-disk', 'locks.old-disk']

/**
 * Returns the steps to replace a member whose disk is unusable, or undefined while the others still
 * need that member.
 */
export function successionOf(
  record: RingRecord,
  { down, mute, refusing }: Unfit & { readonly down: ReadonlySet<HostId> },
  member: RecordMember,
): readonly AdvisedStep[] | undefined {
  const { hostId } = member
  const others = (all: ReadonlySet<HostId>): Set<HostId> =>
    new Set([...all].filter((each) => each !== hostId))
  const unfit = { mute: others(mute), refusing: others(refusing) }
  const now = lackingWithout(record, new Set([...down, hostId]), unfit)
  if (now === 'nothing') return [replacing(record, member)]
  // With one or two replicas the others can never form a majority, so the ring asks for
  // confirmation before it admits the new agent.
  const atBest = lackingAtBest(record, hostId)
  const isAlone = others(down).size + unfit.refusing.size === 0
  return now === 'last copies' && atBest === now && isAlone
    ? replacingLast(record, member)
    : undefined
}
