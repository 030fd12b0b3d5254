/** Draws what an operator does to the instances of one application on one host. */
import { Random } from '../../../src/base/random.ts'

export const MAX_INSTANCES = 4
const STEP_COUNT = 5
const KINDS = ['start', 'restart', 'reload', 'full stop', 'decommission'] as const

export interface Step {
  readonly kind: (typeof KINDS)[number]
  /** Selects an instance by its age, modulo the number of those that run. */
  readonly target: number
  /** Whether a restart or a full stop kills the processes. */
  readonly isCrash: boolean
  readonly stopOrder: 'oldest first' | 'newest first' | 'at once'
  /** The number of instances that start after a full stop. */
  readonly count: number
  readonly startsAtOnce: boolean
  /** Whether a decommissioned instance's data directory is deleted, as the manual says. */
  readonly deletesDirectory: boolean
}

export interface Deployment {
  readonly isEphemeral: boolean
  /** Whether the first instances run the last release. */
  readonly isUpgrade: boolean
  /** New instances take these in turn. Several declare that they are one application. */
  readonly scripts: readonly string[]
  readonly count: number
  readonly startsAtOnce: boolean
  readonly steps: readonly Step[]
}

export function drawDeployment(seed: number): Deployment {
  const random = Random.from(seed)
  const oneIn = (count: number): boolean => random.int(count) === 0
  const drawStart = () => ({ count: 1 + random.int(MAX_INSTANCES), startsAtOnce: oneIn(2) })
  const isEphemeral = oneIn(3)
  const isUpgrade = oneIn(3)
  return {
    isEphemeral,
    isUpgrade,
    scripts: !isUpgrade && oneIn(2) ? ['web.mjs', 'worker.mjs'] : ['web.mjs'],
    ...drawStart(),
    steps: Array.from({ length: STEP_COUNT }, () => ({
      kind: random.pick(KINDS),
      target: random.int(MAX_INSTANCES),
      // The vote of a killed ephemeral instance is lost, so a majority may never run again.
      isCrash: !isEphemeral && oneIn(4),
      stopOrder: random.pick(['oldest first', 'newest first', 'at once'] as const),
      ...drawStart(),
      deletesDirectory: !oneIn(3),
    })),
  }
}
