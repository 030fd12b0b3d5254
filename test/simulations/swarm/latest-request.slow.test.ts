/**
 * Tests that the ring ends up applying the operator's latest request, whatever other requests are
 * pending, and whichever agents received them.
 */
import { expect, test } from '@jest/globals'
import {
  drawRequestScenario,
  REQUEST_SCENARIOS,
} from '../../../simulations/swarm/ring/generators/draw-requests.ts'
import {
  drawRevisions,
  REVISION_SCENARIOS,
} from '../../../simulations/swarm/ring/generators/draw-revisions.ts'
import { drawRingScenario } from '../../../simulations/swarm/ring/generators/draw-ring.ts'
import { runRing } from '../../../simulations/swarm/ring/ring-run.ts'
import type { RingScenario } from '../../../simulations/swarm/ring/ring-scenario.ts'
import { sample, soaking } from '../../harness/soak.ts'
import { SEEDS_PER_SWARM } from './seed-counts.ts'

type ScenarioGenerator = (seed: number) => RingScenario

const GENERATORS: readonly ScenarioGenerator[] = [
  ...REQUEST_SCENARIOS.map((name) => (seed: number) => drawRequestScenario(seed, name)),
  ...REVISION_SCENARIOS.map((name) => (seed: number) => drawRevisions(seed, name)),
]
const TIMEOUT_MS = 3_600_000

const listSeeds = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1)

/** Omits the kinds of scenario that `seeds.slow.test.ts` runs. */
function listGeneratorsOutsideSwarm(): ScenarioGenerator[] {
  const names = listSeeds(SEEDS_PER_SWARM.ring).map((seed) => drawRingScenario(seed).name)
  return GENERATORS.filter((draw) => !names.some((name, i) => draw(i + 1).name === name))
}

test(
  'the latest request wins in every kind of scenario with requests',
  async () => {
    const generators = soaking ? GENERATORS : listGeneratorsOutsideSwarm()
    expect(generators).not.toHaveLength(0)
    for (const draw of generators)
      for (const seed of listSeeds(sample(20, 1))) {
        const { scenario, violations } = await runRing(draw(seed), seed, true)
        expect({ scenario, violations }).toEqual({ scenario, violations: [] })
      }
  },
  TIMEOUT_MS,
)
