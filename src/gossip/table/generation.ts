/**
 * Plausibility checks for generations. A generation comes from the wall clock, so one far in the
 * future indicates a wrong clock or corruption. Peers reject it, and a node that finds its own
 * generation implausible starts a new one from the corrected time.
 */
import type { Remembered } from './durable.js'
import type { Identity } from '../identity.js'
import { SELF, type Members } from './members.js'
import { UNSET_BEFORE } from './wall-time.js'
import { isGone } from '../precedence.js'

type Numbered = Pick<Identity, 'generation'>

const YEAR_SECONDS = 366 * 86400

const NONE: readonly Numbered[] = []

/**
 * Caches each table's median until the table changes, because one message may contain thousands of
 * implausible members.
 */
const medians = new WeakMap<
  Members,
  { readonly revision: number; readonly refused: readonly Numbered[]; readonly median: number }
>()

/**
 * Whether a generation is at most a year ahead of the current time, this node's generation, or the
 * median of all known generations. Cassandra compares only with the local clock, so a node whose
 * clock is two years behind would reject every peer. Here the median lets it accept them.
 * @param time epoch milliseconds
 * @param refused members already rejected as implausible, which count towards the median
 */
export function isPlausible(
  generation: number,
  members: Members,
  time: number,
  refused = NONE,
): boolean {
  const own = Math.max(Math.floor(time / 1000), members.identity(SELF).generation)
  if (generation <= own + YEAR_SECONDS) return true
  return generation <= medianOf(members, refused) + YEAR_SECONDS
}

function medianOf(members: Members, refused: readonly Numbered[]): number {
  const { revision } = members
  const held = medians.get(members)
  if (held?.revision === revision && held.refused === refused) return held.median
  const theirs = refused.map(({ generation }) => generation)
  const found = median([...generationsOf(members, SELF), ...theirs])
  medians.set(members, { revision, refused, median: found })
  return found
}

/**
 * Whether generation `a` of a host is older than `b`. A generation from a clock far in the future
 * counts as older than a plausible one.
 */
export function precedes(a: Numbered, b: Numbered, time: number): boolean {
  const latest = Math.floor(time / 1000) + YEAR_SECONDS
  const outrun = a.generation > latest
  return outrun === b.generation > latest ? a.generation < b.generation : outrun
}

/**
 * Whether peers would accept this node's generation, judging by the time and the median of their
 * generations.
 */
export function isOwnPlausible(members: Members, time: number): boolean {
  const { generation } = members.identity(SELF)
  const seconds = Math.floor(time / 1000)
  // A clock that was never set is no evidence against a generation.
  if (generation <= seconds + YEAR_SECONDS || time < UNSET_BEFORE) return true
  return generation <= median(generationsOf(members, SELF + 1)) + YEAR_SECONDS
}

// ANCHOR: first-generation
/**
 * Chooses the generation at startup. It exceeds the previous one, unless that came from a clock far
 * in the future and is abandoned.
 * @param stored the previous generation, or 0 if there was none
 * @param remembered the members persisted by the previous run
 */
export function firstGeneration(
  stored: number,
  remembered: readonly Remembered[],
  wall: number,
): number {
  const seconds = Math.floor(wall / 1000)
  const next = Math.max(stored + 1, seconds)
  if (next <= seconds + YEAR_SECONDS || wall < UNSET_BEFORE) return next
  const others = remembered.filter(({ state }) => !isGone(state))
  const known = median(others.map(({ identity }) => identity.generation))
  return next <= known + YEAR_SECONDS ? next : seconds
}
// ANCHOR_END: first-generation

function generationsOf(members: Members, from: number): number[] {
  const generations: number[] = []
  for (let row = from; row < members.end; row++) {
    if (members.has(row)) generations.push(members.identity(row).generation)
  }
  return generations
}

/** The lower median, or 0 for an empty list. */
function median(generations: readonly number[]): number {
  const sorted = [...generations].sort((a, b) => a - b)
  return sorted[(sorted.length - 1) >> 1] ?? 0
}
