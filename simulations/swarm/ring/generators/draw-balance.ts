/** Draws settings that keep a ring more even than the defaults do, and layouts in which that is hard. */
import type { Random } from '../../../../src/base/random.ts'

export interface TightBalance {
  readonly settings: Readonly<Record<string, string>>
  readonly tokens: number
  readonly racks: number
}

const TIGHT_ONE_IN = 3

/** Those of the manual, and the lowest valid ones, whose target is often out of reach. */
const SETTINGS = [
  { rebalanceTarget: '1.01', rebalanceAbove: '1.02', rebalanceGain: '0.01' },
  { rebalanceTarget: '1.01', rebalanceAbove: '1.01', rebalanceGain: '0' },
]

/** Returns undefined for the runs that keep their usual settings and layout. */
export function drawTightBalance(random: Random): TightBalance | undefined {
  if (random.int(TIGHT_ONE_IN) > 0) return undefined
  // Four racks are the hardest number for three replicas.
  return {
    settings: random.pick(SETTINGS),
    tokens: random.pick([1, 2, 4]),
    racks: random.pick([1, 4]),
  }
}
