/** Runs scenarios in which hosts are exchanged, with all checks of the ring swarm. */
import { expect, test } from '@jest/globals'
import { drawExchanges } from '../../../simulations/swarm/ring/generators/draw-exchanges.js'
import { tryRingScenario } from '../../../simulations/swarm/ring/ring-trial.js'

test.each([443, 603, 793, 883, 1043])('the exchange of seed %i passes', async (seed) => {
  const { violation, counts } = await tryRingScenario(drawExchanges(seed), seed)
  expect(violation).toBeNull()
  expect(counts['exchange prepare']).toBeGreaterThan(0)
})
