/** Draws a partition behind which new ephemeral instances bootstrap rings of their own. */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'

/** What happens to the cluster while its rings dissolve. */
export type SplitMishap = 'none' | 'second partition' | 'pause' | 'crash'

export interface SplitScenario {
  readonly seed: number
  /** How many instances bootstrap a ring together. */
  readonly expect: number
  /** The size of the first ring, which keeps its majority. */
  readonly size: number
  /** The other sides of the partition. */
  readonly sides: readonly SplitSide[]
  /** How long the partition lasts once every side has a holder. */
  readonly span: Millis
  /** The fraction of datagrams that are lost. */
  readonly loss: number
  readonly mishap: SplitMishap
  /** The time from the healing to the mishap. */
  readonly mishapDelay: Millis
  readonly mishapSpan: Millis
}

export interface SplitSide {
  /** Members of the first ring that are cut off. */
  readonly former: number
  /** New instances. */
  readonly added: number
  /** How far the clocks of this side are ahead. */
  readonly clockOffset: Millis
}

export function drawSplit(seed: number): SplitScenario {
  const random = Random.from(seed).fork('split')
  const expect = random.pick([1, 2, 3, 3])
  const size = random.pick([3, 3, 4, 5])
  const sides = Array.from({ length: random.pick([1, 1, 1, 2]) }, (_, index): SplitSide => {
    const former = index === 0 && expect > 1 ? random.int(Math.ceil(size / 2)) : 0
    // A former member abandons its ring only for enough new instances.
    const needed = former === 1 && size === 3 ? Math.max(1, expect - 1) : expect
    return {
      former,
      added: needed + random.int(2),
      clockOffset: former === 0 ? random.pick([0, 0, 3_600_000, -3_600_000]) : 0,
    }
  })
  return {
    seed,
    expect,
    size,
    sides,
    span: random.pick([0, 2000, 20_000]),
    loss: random.pick([0, 0, 0.02]),
    mishap: random.pick(['none', 'none', 'none', 'second partition', 'pause', 'crash'] as const),
    mishapDelay: Math.round(random.between(0, 3000)),
    mishapSpan: random.pick([1000, 4000, 15_000]),
  }
}
