/**
 * The sizes of ring-change scenarios. Most are short and small: a few changes on a few nodes expose
 * most bugs, and more such runs fit into the same time.
 */
import type { Millis } from '../../../../src/base/machine.ts'

/** The values to draw from for scenarios of one size. */
export interface ScenarioSize {
  readonly initialSizes: readonly number[]
  readonly clients: readonly number[]
  /** Mean pauses of a client between two operations. */
  readonly pauses: readonly Millis[]
  /** `minFaultPhase` and `maxFaultPhase` bound the duration of the fault phase. */
  readonly minFaultPhase: Millis
  readonly maxFaultPhase: Millis
  /** Whether one node is slow throughout, and the only steps are ring changes and delays. */
  readonly isRace: boolean
}

const SMALL: ScenarioSize = {
  initialSizes: [2, 3, 3, 3, 4],
  clients: [2, 3],
  pauses: [100, 250],
  minFaultPhase: 5000,
  maxFaultPhase: 14_000,
  isRace: false,
}

/** Longer, with more initial members and clients. */
const LARGE: ScenarioSize = {
  ...SMALL,
  initialSizes: [2, 3, 3, 4, 4, 5],
  clients: [2, 4, 6],
  minFaultPhase: 12_000,
  maxFaultPhase: 32_000,
}

/**
 * Has many writes, because a request with a stale epoch is harmful only in the short window in
 * which nodes have different records.
 */
const RACE: ScenarioSize = {
  ...SMALL,
  clients: [6],
  pauses: [20, 40],
  maxFaultPhase: 9000,
  isRace: true,
}

export const SCENARIO_SIZES: readonly ScenarioSize[] = [SMALL, SMALL, LARGE, RACE, RACE]
