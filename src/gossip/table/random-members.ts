/** Draws random members from the member table, as targets for gossip and as relays. */
import { NEVER, type Millis } from '../../base/machine.ts'
import type { Random } from '../../base/random.ts'
import { type MemberIndex, SELF, type MemberTable } from './members.ts'

/**
 * Random draws per requested member. If half of the entries are alive, picking one fails 1 time in
 * 16.
 */
const DRAWS_PER_MEMBER = 4
/**
 * If random draws find too few members, a table up to this size is scanned completely. A larger one
 * is scanned only if most of its entries are not alive.
 */
const MAX_FULL_SCAN_SIZE = 64

/**
 * Picks up to `count` distinct alive members at random, excluding this node and one other. May
 * return fewer if there are not enough, or after unlucky draws in a large table.
 *
 * @param includeDownSince members that were marked down after this time are eligible too
 */
export function pickRandomMembers(
  members: MemberTable,
  random: Random,
  count: number,
  excluded: MemberIndex,
  includeSuspects = false,
  includeDownSince: Millis = NEVER,
): MemberIndex[] {
  const chosen: MemberIndex[] = []
  const isEligible = (index: MemberIndex): boolean =>
    index !== excluded &&
    members.has(index) &&
    ((includeSuspects ? members.isPresent(index) : members.state(index) === 'alive') ||
      (members.state(index) === 'down' && members.since(index) > includeDownSince))
  for (let tries = 0; tries < DRAWS_PER_MEMBER * count && chosen.length < count; tries++) {
    const index = 1 + random.int(Math.max(1, members.end - 1))
    if (isEligible(index) && !chosen.includes(index)) chosen.push(index)
  }
  if (chosen.length === count) return chosen
  if (members.end > MAX_FULL_SCAN_SIZE && 2 * members.count('alive') >= members.end) return chosen
  const all: MemberIndex[] = []
  for (let index = SELF + 1; index < members.end; index++) if (isEligible(index)) all.push(index)
  return random.sample(all, count)
}

/** Like `pickRandomMembers`, but omits application hosts. It scans, since they may be most of the table. */
export function pickFixedMembers(
  members: MemberTable,
  random: Random,
  count: number,
  excluded: MemberIndex,
): MemberIndex[] {
  const all: MemberIndex[] = []
  for (let index = SELF + 1; index < members.end; index++) {
    const isAlive = members.has(index) && members.state(index) === 'alive'
    if (isAlive && index !== excluded && members.isFixed(index)) all.push(index)
  }
  return random.sample(all, count)
}
