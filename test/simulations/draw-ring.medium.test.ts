/** Tests which faults the ring swarm may combine in one generated scenario. */
import { expect, test } from '@jest/globals'
import { drawRingScenario } from '../../simulations/swarm/ring/generators/draw-ring.ts'

const SEEDS = 400

test('row corruption or loss is never combined with a permanently lost disk that held rows', () => {
  const runs = Array.from({ length: SEEDS }, (_, seed) => drawRingScenario(seed))
  const losing = runs.filter(({ nodes, steps }) => {
    const holdsRows = (name: string): boolean =>
      nodes.some((node) => node.name === name && node.tieBreaker !== true)
    return steps.some(
      ({ action }) =>
        (action.kind === 'trap' && action.what === 'lost disk') ||
        (action.kind === 'restart' && action.disk === 'lost' && action.nodes.some(holdsRows)),
    )
  })
  expect(losing.length).toBeGreaterThan(SEEDS / 40)
  for (const { name, steps, finalRowFaults } of losing) {
    const isDamaging = steps.some(({ action }) => action.kind === 'corrupt rows')
    expect({ name, isDamaging, finalRowFaults }).toEqual({ name, isDamaging: false })
  }
})

test('the removal of a datacenter is combined with a tie-breaker, and outages with batches', () => {
  const runs = Array.from({ length: 2 * SEEDS }, (_, seed) => drawRingScenario(seed))
  const removals = runs.filter(({ removesDatacenter }) => removesDatacenter === true)
  expect(removals.some(({ nodes }) => nodes.some(({ tieBreaker }) => tieBreaker))).toBe(true)
  expect(removals.some(({ name }) => name.startsWith('batches'))).toBe(true)
  expect(runs.some(({ name, failover }) => name.startsWith('batches') && failover)).toBe(true)
})
