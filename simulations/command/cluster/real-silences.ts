/** Chooses the silences that `murmur simulate cluster --since` replays, and says what that leaves out. */
import type { Millis } from '../../../src/base/machine.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import { describeHistoryGaps } from '../../../src/cli/layout/history-gaps.ts'
import { formatZonedTime } from '../../../src/cli/layout/time-labels.ts'
import { formatElapsed } from '../../../src/cli/layout/time.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'
import type { Silence } from './silences.ts'

export interface RealSilence extends Silence {
  /** The index of its node among the surveyed members. */
  readonly member: number
}

export interface SilenceSelection {
  /** Oldest first. */
  readonly replayed: readonly RealSilence[]
  /** The shorter silences, and those of nodes that the model lacks. */
  readonly omitted: readonly Silence[]
}

const LONGEST_SILENCES = 100
/** Silences this close together affect each other, as the pauses of one hypervisor's guests do. */
const NEIGHBOURHOOD_MS: Millis = 30_000
const MAX_NEIGHBOURS = 400

/** @param names those of the surveyed members */
export function selectSilences(
  silences: readonly Silence[],
  names: readonly string[],
): SilenceSelection {
  const indexByName = new Map(names.map((name, index) => [name, index]))
  const all = silences
    .map((silence) => ({ ...silence, member: indexByName.get(silence.node) ?? -1 }))
    .sort((a, b) => b.length - a.length)
  const modelled = all.filter(({ member }) => member >= 0)
  const longest = modelled.slice(0, LONGEST_SILENCES)
  const neighbours = modelled
    .slice(LONGEST_SILENCES)
    .filter((silence) => longest.some((other) => getDistance(silence, other) <= NEIGHBOURHOOD_MS))
  const replayed = new Set([...longest, ...neighbours.slice(0, MAX_NEIGHBOURS)])
  return {
    replayed: [...replayed].sort((a, b) => a.end - b.end),
    omitted: all.filter((silence) => !replayed.has(silence)),
  }
}

/** Negative if they overlap. */
function getDistance(a: Silence, b: Silence): Millis {
  return Math.max(a.end - a.length - b.end, b.end - b.length - a.end)
}

export function countRealDowns(silences: readonly Silence[]): number {
  return silences.filter(({ downAt }) => downAt !== undefined).length
}

/**
 * Says what the replay rests on, and what it lacks.
 * @param floorMs the lateness below which an agent records no pause
 */
export function describeSilences(
  { replayed, omitted }: SilenceSelection,
  history: HistoryResponse,
  floorMs: Millis,
): string[] {
  const describe = (silences: readonly Silence[]): string => {
    const longest = silences.reduce((most, { length }) => Math.max(most, length), 0)
    return `${formatCount(silences.length, 'silence')} of up to ${formatElapsed(longest)}`
  }
  const since = `since ${formatZonedTime(history.since)}`
  const unexplained = replayed.filter(({ kind }) => kind === 'unexplained')
  const omittedDowns = countRealDowns(omitted)
  return [
    replayed.length === 0
      ? `The history shows no silence ${since}, so it cannot tell which settings tolerate them.`
      : `Replayed: ${describe(replayed)} ${since}.`,
    unexplained.length > 0 &&
      `No recorded pause explains ${describe(unexplained)}. Each is replayed as a failure of one node's network.`,
    `Agents record no pause below ${floorMs} ms (pauseThreshold), and no other silence that caused no suspicion.`,
    omitted.length > 0 &&
      `Omitted: ${describe(omitted)}, which are shorter, or of nodes that are not simulated.` +
        (omittedDowns === 0 ? '' : ` They caused ${formatCount(omittedDowns, 'real down')}.`),
    ...describeHistoryGaps(history),
  ].filter((note) => note !== false)
}
