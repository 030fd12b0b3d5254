/**
 * Tests that the ring ends up applying the operator's latest request, whatever other requests are
 * pending.
 */
import { expect, test } from '@jest/globals'
import {
  drawRequestScenario,
  REQUEST_SCENARIOS,
} from '../../../simulations/swarm/ring/generators/draw-requests.js'
import { runRing } from '../../../simulations/swarm/ring/ring-run.js'
import { sample } from '../../harness/soak.js'

const SEEDS = Array.from({ length: sample(20, 1) }, (_, i) => i + 1)

test.each(REQUEST_SCENARIOS)(
  'the latest request wins in the scenario: %s',
  async (scenarioName) => {
    for (const seed of SEEDS) {
      const { violations } = await runRing(drawRequestScenario(seed, scenarioName), seed, true)
      expect(violations).toEqual([])
    }
  },
)
