/**
 * Plausibility checks for generations. A generation identifies one run of a node. It comes from the
 * wall clock, so one far in the future indicates a wrong clock or corruption. Peers reject it, and
 * a node that finds its own generation implausible starts a new one from the corrected time.
 */
import type { StoredMember } from './persisted-state.ts'
import type { Identity } from '../identity.ts'
import { SELF, type MemberTable } from './members.ts'
import { MIN_VALID_WALL_TIME_MS } from './wall-time.ts'
import { isGone } from '../precedence.ts'

type HasGeneration = Pick<Identity, 'generation'>

const YEAR_SECONDS = 366 * 86400

const NO_REJECTED_MEMBERS: readonly HasGeneration[] = []

/**
 * Caches each table's median until the table changes, because one message may contain thousands of
 * implausible members.
 */
const medianCache = new WeakMap<
  MemberTable,
  {
    readonly revision: number
    readonly rejected: readonly HasGeneration[]
    readonly median: number
  }
>()

/**
 * Whether a generation is at most a year ahead of the current time, this node's generation, or the
 * median of all known generations. Cassandra compares only with the local clock, so a node whose
 * clock is two years behind would reject every peer. Here the median lets it accept them.
 * @param time epoch milliseconds
 * @param rejected members already rejected as implausible, which count towards the median
 */
export function isPlausibleGeneration(
  generation: number,
  members: MemberTable,
  time: number,
  rejected = NO_REJECTED_MEMBERS,
): boolean {
  const own = Math.max(Math.floor(time / 1000), members.identity(SELF).generation)
  if (generation <= own + YEAR_SECONDS) return true
  return generation <= getMedianGeneration(members, rejected) + YEAR_SECONDS
}

function getMedianGeneration(members: MemberTable, rejected: readonly HasGeneration[]): number {
  const { revision } = members
  const cached = medianCache.get(members)
  if (cached?.revision === revision && cached.rejected === rejected) return cached.median
  const rejectedGenerations = rejected.map(({ generation }) => generation)
  const result = median([...listGenerations(members, SELF), ...rejectedGenerations])
  medianCache.set(members, { revision, rejected, median: result })
  return result
}

/**
 * Whether generation `a` of a host is older than `b`. A generation from a clock far in the future
 * counts as older than a plausible one.
 */
export function isOlderGeneration(a: HasGeneration, b: HasGeneration, time: number): boolean {
  const latest = Math.floor(time / 1000) + YEAR_SECONDS
  const isImplausible = a.generation > latest
  return isImplausible === b.generation > latest ? a.generation < b.generation : isImplausible
}

/**
 * Whether peers would accept this node's generation, judging by the time and the median of their
 * generations.
 */
export function isOwnGenerationPlausible(members: MemberTable, time: number): boolean {
  const { generation } = members.identity(SELF)
  const seconds = Math.floor(time / 1000)
  // A clock that was never set is no evidence against a generation.
  if (generation <= seconds + YEAR_SECONDS || time < MIN_VALID_WALL_TIME_MS) return true
  return generation <= median(listGenerations(members, SELF + 1)) + YEAR_SECONDS
}

// ANCHOR: first-generation
/**
 * Chooses the generation at startup. It exceeds the previous one, unless that came from a clock far
 * in the future and is abandoned.
 * @param previousGeneration the previous generation, or 0 if there was none
 * @param storedMembers the members persisted by the previous run
 */
export function chooseStartGeneration(
  previousGeneration: number,
  storedMembers: readonly StoredMember[],
  wallTime: number,
): number {
  const seconds = Math.floor(wallTime / 1000)
  const next = Math.max(previousGeneration + 1, seconds)
  if (next <= seconds + YEAR_SECONDS || wallTime < MIN_VALID_WALL_TIME_MS) return next
  const others = storedMembers.filter(({ state }) => !isGone(state))
  const peerMedian = median(others.map(({ identity }) => identity.generation))
  return next <= peerMedian + YEAR_SECONDS ? next : seconds
}
// ANCHOR_END: first-generation

function listGenerations(members: MemberTable, from: number): number[] {
  const generations: number[] = []
  for (let index = from; index < members.end; index++) {
    if (members.has(index) && members.isFixed(index))
      generations.push(members.identity(index).generation)
  }
  return generations
}

/** The lower median, or 0 for an empty list. */
function median(generations: readonly number[]): number {
  const sorted = [...generations].sort((a, b) => a - b)
  return sorted[(sorted.length - 1) >> 1] ?? 0
}
