/** Tests the replay of real silences in `murmur simulate cluster --since`. */
import { expect, test } from '@jest/globals'
import { replaySilences } from '../../../simulations/command/cluster/silence-replay.ts'
import type { RealSilence } from '../../../simulations/command/cluster/real-silences.ts'
import { resolveScenario } from '../../../simulations/command/library/resolve.ts'
import type { SimulationPlan } from '../../../simulations/command/plan.ts'
import type { Sweep } from '../../../simulations/command/sweep/plan.ts'
import { parseSeeds } from '../../../simulations/command/sweep/seeds.ts'
import { DEFAULT_VARIANT } from '../../../simulations/protocols/configurations.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const DAY_MS = 86_400_000

async function replay(pauses: readonly RealSilence[]) {
  const scenario = { nodes: { count: 6 }, settled: true, steps: [] }
  const sweep: Pick<Sweep, 'combinations' | 'variants' | 'seeds' | 'buildPlan'> = {
    combinations: ['0', '30000'].map((phiAcceptablePause) => ({
      given: {},
      set: [],
      varied: { phiAcceptablePause },
    })),
    variants: [DEFAULT_VARIANT],
    seeds: assertDefined(parseSeeds('1-2'), 'seeds'),
    buildPlan: ({ varied }, seed) =>
      ({ scenario: resolveScenario({ scenario }, varied, seed) }) as SimulationPlan,
  }
  return (await replaySilences(sweep, pauses, 0, new FakeContext())).map(({ downs }) => downs)
}

test.each(['pause', 'unexplained'] as const)(
  'each row counts the silences that cause a down, over a month and with a long one: %s',
  async (kind) => {
    const create = (member: number, day: number, length: number) =>
      ({ kind, member, node: '', end: day * DAY_MS, length, downAt: undefined }) as const
    const silences = [create(0, 1, 300), create(1, 2, 20_000), create(2, 2, 20_000)]
    expect(await replay([...silences, create(1, 30, 3e7)])).toEqual([
      [3, 3],
      [1, 1],
    ])
  },
)

test('without silences, a row has no count instead of 0', async () => {
  expect(await replay([])).toEqual([[], []])
})
