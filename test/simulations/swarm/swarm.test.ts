/**
 * Tests scenario generation and shrinking for the swarm (randomized simulation).
 * test/simulations/swarm/seeds.slow.test.ts checks that the generated scenarios pass.
 */
import { expect, test } from '@jest/globals'
import { findMissingOutagePairs } from '../../../simulations/outage.js'
import { runScenario } from '../../../simulations/run.js'
import { drawScenario, findOutage } from '../../../simulations/swarm/draw.js'
import { shrink } from '../../../simulations/swarm/shrink.js'
import { SEEDS_PER_SWARM } from './seed-counts.js'

test('generated scenarios and their outcomes are determined by the seed', () => {
  expect(drawScenario(7)).toEqual(drawScenario(7))
  const seeds = Array.from({ length: 8 }, (_, index) => index + 1)
  expect(new Set(seeds.map((seed) => JSON.stringify(drawScenario(seed)))).size).toBe(8)
  const [once, again] = [3, 3].map((seed) =>
    runScenario(drawScenario(seed), seed, { stopEarly: true }),
  )
  expect(once?.violations).toEqual([])
  expect(again).toEqual(once)
})

test("CI's gossip seeds reach every possible pair of choices for an outage", () => {
  const seeds = Array.from({ length: SEEDS_PER_SWARM.gossip }, (_, index) => index + 1)
  expect(findMissingOutagePairs(seeds.flatMap((seed) => findOutage(seed) ?? []))).toEqual([])
})

test('a failing scenario shrinks to what makes it fail', async () => {
  const scenario = drawScenario(26)
  const names = scenario.nodes.map(({ name }) => name)
  const fault = { kind: 'cut', from: names, to: names, span: 8000 } as const
  const withCut = { ...scenario, steps: [...scenario.steps, { at: 100, fault }] }
  const fails = ({ steps }: typeof scenario) =>
    Promise.resolve(steps.some((step) => step.fault.kind === 'cut' && step.fault.to.includes('n2')))
  const shrunk = await shrink(withCut, fails, 500)
  expect(shrunk.steps).toHaveLength(1)
  expect(shrunk.nodes.map(({ name }) => name)).toContain('n2')
  expect(shrunk.nodes.length).toBeLessThanOrEqual(2)
  expect(JSON.stringify(shrunk).length).toBeLessThan(500)
})
