/** What a comparison runs and measures, as plain data that can be sent to a worker and hashed. */
import type { Millis } from '../../src/base/machine.ts'

/** Each observer must learn something about each of the members. */
export interface Expectation {
  /** The prefix of the measures. */
  readonly name: 'detection' | 'update' | 'healing'
  readonly since: Millis
  readonly groups: readonly {
    readonly observers: readonly string[]
    readonly members: readonly string[]
  }[]
}

interface SituationBase {
  readonly title: string
  /** The number of seeds, unless the command line names them. */
  readonly seedCount: number
  /** The contents of a scenario file, which each build parses itself. */
  readonly scenario: object
  /** The nodes that are slow, paused or cut off for a part of the run. */
  readonly impaired: readonly string[]
}

export interface GossipSituation extends SituationBase {
  readonly kind: 'gossip'
  readonly expectations: readonly Expectation[]
  /** The nodes that are really stopped, so that no report of them as down is a false alarm. */
  readonly stopped?: readonly string[]
}

export interface RingSituation extends SituationBase {
  readonly kind: 'ring'
  /** When a ring change is requested, and the members once it is complete. */
  readonly change?: { readonly since: Millis; readonly members: readonly string[] }
}

export type Situation = GossipSituation | RingSituation

/** The smallest difference that matters, by measure. Less is better in every measure. */
export const MEASURES = {
  detectionMedianMs: 250,
  detectionLastMs: 400,
  updateMedianMs: 40,
  updateLastMs: 80,
  healingMedianMs: 400,
  healingLastMs: 1000,
  healthyMarkedDown: 1,
  impairedMarkedDown: 3,
  bytesPerSecond: 30,
  failedRequests: 1,
  requestP99Ms: 20,
  changeMs: 500,
  controlMessages: 100,
  rowMessages: 100,
  violations: 0,
} as const

export type MeasureName = keyof typeof MEASURES

/** A measure is absent if it does not apply. A time is null if it was never reached. */
export type Measures = Partial<Record<MeasureName, number | null>>

/** The measures of one run, or the reason why the build cannot run it. */
export type RunResult = { readonly measures: Measures } | { readonly error: string }
