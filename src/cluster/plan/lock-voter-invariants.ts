/**
 * The invariants of the lock voters, which hold between any two consecutive ring records:
 *
 * 1. There are one, three or five voters.
 * 2. They change by a handover or by a reset. A handover starts from the current voters, and only
 *    once the previous handover has ended.
 * 3. They are reset only if a majority of the current or the previous voters has lost its
 *    registers: it is removed, is banned, or has stale disks.
 * 4. A decommission completes only once its node is neither a current nor a previous voter.
 * 5. A handover leaves the joining nodes a minority, so that the locks survive a failed exchange.
 *    Only the named successor of a single voter cannot be one.
 * 6. A handover never replaces voters with a live majority by voters without one (feature level 12).
 *
 * `lock-voters.ts` builds records that satisfy 1 to 3, and asks this file about 5 and 6.
 * `barriers.ts` holds a movement back for 4. `test/cluster/lock-voter-invariants.medium.test.ts` checks all
 * of them, and that removing a node for which a movement waits ends that movement.
 */
import type { HostId } from '../../gossip/identity.js'
import { listMoveParts } from '../record/batch.js'
import { hasFeature } from '../record/features.js'
import { findRingMember, isQuorum, majority, type RingRecord } from '../record/record.js'
import type { VoterContext } from './voter-placement.js'

/** Whether a handover to these voters satisfies invariant 5. */
export function mayRelyOnJoiners(record: RingRecord, voters: readonly HostId[]): boolean {
  const joiners = voters.filter((hostId) => findRingMember(record, hostId)?.state === 'joining')
  if (joiners.length < majority(voters.length)) return true
  return record.locks?.voters.length === 1 && listMoveParts(record).some(({ by }) => by !== '')
}

/** Whether a handover to these voters satisfies invariant 6. */
export function keepsLiveMajority(
  record: RingRecord,
  voters: readonly HostId[],
  { isDown }: VoterContext,
): boolean {
  if (!hasFeature(record.features, 'liveLockMajority')) return true
  const live = {
    has: (hostId: HostId) => findRingMember(record, hostId) !== undefined && !isDown?.(hostId),
  }
  return isQuorum(live, voters) || !isQuorum(live, record.locks?.voters ?? [])
}
