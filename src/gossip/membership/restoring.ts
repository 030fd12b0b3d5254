/**
 * Restores the member table from a previous run. Tombstones and down members are restored directly;
 * members that were alive are pinged first. If the node was down for longer than the minimum
 * tombstone age, it may have missed departures, so it restores only addresses and bans. The same
 * applies if its clock was set back, because the downtime is then unknown.
 */
import type { Millis } from '../../base/machine.js'
import type { Remembered, Restored } from '../table/durable.js'
import type { WallTime } from '../table/wall-time.js'
import type { HostId } from '../identity.js'
import type { Missing } from '../table/missing.js'
import type { Roster } from './roster.js'
import type { Seeds } from './seeds.js'
import type { Strangers } from '../table/strangers.js'
import { isBanned } from '../precedence.js'

/** Gradual clock correction moves the time back by no more than this. */
const CORRECTED: Millis = 1000

/**
 * @returns the members for which only the address was restored. They stay on disk until this node
 *   contacts a live member, so that it still has addresses to try after another restart.
 */
export function restoreMembers(
  restored: Restored,
  floor: Millis,
  parts: {
    readonly wall: WallTime
    readonly roster: Roster
    readonly strangers: Strangers
    readonly seeds: Seeds
    readonly missing: Missing
  },
  now: Millis,
): readonly HostId[] {
  const outdated: Remembered[] = []
  const away = parts.wall.at(now) - restored.seen
  const outOfTouch = away >= floor || away < -CORRECTED
  for (const member of restored.members) {
    if (member.identity.hostId === restored.hostId) continue
    if (outOfTouch && !isBanned(member.state)) outdated.push(member)
    else if (member.state === 'alive') {
      parts.strangers.hear(member.identity, member.incarnation)
      parts.missing.expect(member)
    } else recall(member, parts, now)
  }
  for (const { identity, state } of [...outdated].sort(byLastLife))
    parts.seeds.lead(identity.address, state === 'left')
  return outdated.map(({ identity }) => identity.hostId)
}

/**
 * Sorts alive members first, then the most recently departed, because only a few addresses are
 * tried.
 */
function byLastLife(one: Remembered, other: Remembered): number {
  const until = ({ state, since }: Remembered): number =>
    state === 'alive' ? Number.MAX_SAFE_INTEGER : since
  return until(other) - until(one)
}

function recall(
  member: Remembered,
  parts: { readonly wall: WallTime; readonly roster: Roster },
  now: Millis,
): void {
  const since = Math.min(now, parts.wall.monotonic(member.since))
  const { identity, state, incarnation } = member
  parts.roster.restore({ identity, state, incarnation }, since)
}
