/** Takes from a cluster's history the pauses that `murmur simulate cluster --since` replays. */
import type { Millis } from '../../../src/base/machine.ts'
import { formatCount } from '../../../src/base/text/quantity.ts'
import { describeHistoryGaps } from '../../../src/cli/layout/history-gaps.ts'
import { formatNameList } from '../../../src/cli/layout/names.ts'
import { formatZonedTime } from '../../../src/cli/layout/time-labels.ts'
import { formatElapsed } from '../../../src/cli/layout/time.ts'
import type { HistoryResponse } from '../../../src/client/api/history-schemas.ts'

export interface RealPause {
  /** The index of its node among the surveyed members. */
  readonly member: number
  /** When the process ran again, in epoch milliseconds. */
  readonly end: number
  /** How late its timer fired, which is somewhat less than the pause. */
  readonly lateness: Millis
  /** Whether the cluster marked the node down. */
  readonly causedDown: boolean
}

export interface PauseSelection {
  /** Oldest first. */
  readonly replayed: readonly RealPause[]
  /** The shorter pauses, and those of nodes that the model lacks. */
  readonly omitted: readonly Pick<RealPause, 'lateness'>[]
  /** The downs of silent nodes that recorded no pause, as after a fault of the network. */
  readonly unexplainedDowns: readonly { readonly node: string; readonly time: string }[]
}

const LONGEST_PAUSES = 100
/** Pauses this close together affect each other, as those of one hypervisor's guests do. */
const NEIGHBOURHOOD_MS: Millis = 30_000
const MAX_NEIGHBOURS = 400

/** @param names those of the surveyed members */
export function selectPauses({ items }: HistoryResponse, names: readonly string[]): PauseSelection {
  const indexByName = new Map(names.map((name, index) => [name, index]))
  const all = items
    .flatMap((item) =>
      [item, ...item.own]
        .filter(({ event }) => event === 'node.stalled')
        .map(({ time, millis = 0 }) => ({
          member: indexByName.get(item.node ?? '') ?? -1,
          end: Date.parse(time),
          lateness: millis,
          causedDown: item.event === 'member.down',
        })),
    )
    .sort((a, b) => b.lateness - a.lateness)
  const modelled = all.filter(({ member }) => member >= 0)
  const longest = modelled.slice(0, LONGEST_PAUSES)
  const neighbours = modelled
    .slice(LONGEST_PAUSES)
    .filter((pause) => longest.some((other) => getDistance(pause, other) <= NEIGHBOURHOOD_MS))
  const replayed = new Set([...longest, ...neighbours.slice(0, MAX_NEIGHBOURS)])
  return {
    replayed: [...replayed].sort((a, b) => a.end - b.end),
    omitted: all.filter((pause) => !replayed.has(pause)),
    unexplainedDowns: items
      .filter(({ event, detail }) => event === 'member.down' && detail === 'silence')
      .filter(({ own }) => own.every(({ event }) => event !== 'node.stalled'))
      .map(({ node, time }) => ({ node: node ?? '', time })),
  }
}

/** Negative if they overlap. */
function getDistance(a: RealPause, b: RealPause): Millis {
  return Math.max(a.end - a.lateness - b.end, b.end - b.lateness - a.end)
}

/**
 * Says what the replay rests on, and what it lacks.
 * @param floorMs the lateness below which an agent records no pause
 */
export function describePauses(
  { replayed, omitted, unexplainedDowns }: PauseSelection,
  history: HistoryResponse,
  floorMs: Millis,
): string[] {
  const getLongest = (pauses: PauseSelection['omitted']): string =>
    formatElapsed(pauses.reduce((longest, { lateness }) => Math.max(longest, lateness), 0))
  const since = `since ${formatZonedTime(history.since)}`
  const downs = replayed.filter(({ causedDown }) => causedDown).length
  const latest = unexplainedDowns.at(-1)
  return [
    replayed.length === 0
      ? `The history has no pause ${since}, so it cannot tell which settings tolerate them.`
      : `Replayed: ${formatCount(replayed.length, 'pause')} ${since}, of up to ${getLongest(replayed)}. In the real cluster, ${downs} of them caused a down.`,
    `Agents record no pause below ${floorMs} ms (pauseThreshold), and none that their process does not survive.`,
    ...(omitted.length === 0
      ? []
      : [
          `Omitted: ${formatCount(omitted.length, 'pause')} of up to ${getLongest(omitted)}, which are shorter, or of nodes that are not simulated.`,
        ]),
    ...(latest === undefined
      ? []
      : [
          `No recorded pause explains ${formatCount(unexplainedDowns.length, 'real down')} of ${formatNameList([...new Set(unexplainedDowns.map(({ node }) => node))])}, ` +
            `the last at ${formatZonedTime(latest.time)}. Those are not replayed, so do not lower the tolerance before you know their cause.`,
        ]),
    ...describeHistoryGaps(history),
  ]
}
