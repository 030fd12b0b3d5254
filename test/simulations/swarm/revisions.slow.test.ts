/** A request never overrides a later one, whichever agents received the two. */
import { expect, test } from '@jest/globals'
import {
  drawRevisions,
  REVISION_SCENARIOS,
} from '../../../simulations/swarm/ring/generators/draw-revisions.js'
import { runRing } from '../../../simulations/swarm/ring/ring-run.js'
import { sample } from '../../harness/soak.js'

const SEEDS = Array.from({ length: sample(20, 1) }, (_, i) => i + 1)

test.each(REVISION_SCENARIOS)(
  'the ring swarm finds no violation after %s',
  async (scenarioName) => {
    for (const seed of SEEDS) {
      const { violations } = await runRing(drawRevisions(seed, scenarioName), seed, true)
      expect(violations).toEqual([])
    }
  },
)
