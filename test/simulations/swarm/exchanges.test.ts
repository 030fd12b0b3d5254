/** Tests the exchange scenarios that CI draws. `seeds.slow.test.ts` runs them. */
import { expect, test } from '@jest/globals'
import { parseRingScenario } from '../../../simulations/command/ring-file.ts'
import {
  FIRST_EXCHANGE_ROUND,
  getExchangeOfSeed,
} from '../../../simulations/swarm/ring/generators/draw-exchanges.ts'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'

test.each(['layout', 'incident'] as const)(
  'the first round of exchanges has every %s in both procedures',
  (aspect) => {
    const listPairs = (seeds: readonly number[]) =>
      new Set(seeds.map(getExchangeOfSeed).map((it) => JSON.stringify([it.procedure, it[aspect]])))
    const manySeeds = Array.from({ length: 2000 }, (_, i) => i)
    expect(listPairs(FIRST_EXCHANGE_ROUND)).toEqual(listPairs(manySeeds))
  },
)

test('an exchange scenario can be saved as a file and read back', () => {
  for (const ring of FIRST_EXCHANGE_ROUND.map(drawRingScenario))
    expect(parseRingScenario(JSON.parse(JSON.stringify(ring)), '')).toMatchObject({ ring })
})
