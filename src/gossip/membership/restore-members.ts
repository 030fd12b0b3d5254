/**
 * Restores the member table from a previous run. Tombstones and down members are restored directly;
 * members that were alive are pinged first. If the node was down for longer than the minimum
 * tombstone age, it may have missed departures, so it restores only addresses and bans. The same
 * applies if its clock was set back, because the downtime is then unknown, and if it had left.
 */
import type { Millis } from '../../base/machine.ts'
import type { StoredMember, RestoredGossipState } from '../table/persisted-state.ts'
import type { WallTime } from '../table/wall-time.ts'
import type { HostId } from '../identity.ts'
import type { AwaitedMembers } from '../table/awaited-members.ts'
import type { MissingMembers } from '../table/missing-members.ts'
import type { MemberTransitions } from './member-transitions.ts'
import type { SeedList } from './seeds.ts'
import type { UnverifiedMembers } from '../table/unverified-members.ts'
import { isBanned } from '../precedence.ts'

/** Gradual clock correction moves the time back by no more than this. */
const MAX_CLOCK_SLEW_MS: Millis = 1000

/**
 * @returns the members for which only the address was restored. They stay on disk until this node
 *   contacts a live member, so that it still has addresses to try after another restart.
 */
export function restoreMembers(
  restored: RestoredGossipState,
  minTombstoneAge: Millis,
  deps: {
    readonly wallTime: WallTime
    readonly transitions: MemberTransitions
    readonly unverifiedMembers: UnverifiedMembers
    readonly seeds: SeedList
    readonly missing: MissingMembers
    readonly awaited: AwaitedMembers
  },
  now: Millis,
): readonly HostId[] {
  const stale: StoredMember[] = []
  const downtime = deps.wallTime.at(now) - restored.seen
  const isStale = downtime >= minTombstoneAge || downtime < -MAX_CLOCK_SLEW_MS
  for (const member of restored.members) {
    if (member.identity.hostId === restored.hostId) continue
    if (member.state === 'alive') deps.awaited.add(member.identity.hostId)
    if (isStale && !isBanned(member.state)) stale.push(member)
    else if (member.state === 'alive') {
      deps.unverifiedMembers.add(member.identity, member.incarnation)
      deps.missing.addFromDisk(member)
    } else restoreInactiveMember(member, deps, now)
  }
  for (const { identity, state } of [...stale].sort(compareByLastAlive))
    deps.seeds.addFallback(identity, state === 'left')
  return stale.map(({ identity }) => identity.hostId)
}

/**
 * Sorts alive members first, then the most recently departed, because only a few addresses are
 * tried.
 */
function compareByLastAlive(one: StoredMember, other: StoredMember): number {
  const aliveUntil = ({ state, since }: StoredMember): number =>
    state === 'alive' ? Number.MAX_SAFE_INTEGER : since
  return aliveUntil(other) - aliveUntil(one)
}

function restoreInactiveMember(
  member: StoredMember,
  deps: { readonly wallTime: WallTime; readonly transitions: MemberTransitions },
  now: Millis,
): void {
  const since = Math.min(now, deps.wallTime.toMonotonic(member.since))
  const { identity, state, incarnation } = member
  deps.transitions.restore({ identity, state, incarnation }, since)
}
