import type { RingScenario } from '../../../simulations/swarm/ring/ring-scenario.ts'

/**
 * Returns the scenario on a bare disk, with short values, and without batches unless it asks for
 * them. A failure that was shrunk in that mode depends on its exact timing.
 */
export function toBareScenario(scenario: RingScenario): RingScenario {
  const load = { merged: false, mergedReads: false, longValues: false, ...scenario.load }
  return { ...scenario, load, engine: { ...scenario.engine, bare: true } }
}
