/**
 * Restores the member table of an earlier run. Tombstones and members that were down are believed;
 * members that were alive are probed first. A node that was away for longer than tombstones are
 * kept restores only addresses, for it may have missed that members left. So does a node whose clock
 * was set back, which cannot know how long it was away.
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

/** A clock that is corrected steadily goes back by no more than this. */
const CORRECTED: Millis = 1000

/**
 * @returns the members of which only the address was restored. They stay on the disk until this node meets somebody, or
 * another restart before that would leave it without anybody to ask.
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

/** Those that were alive first, then those that went last: only a few addresses are tried. */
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
