/**
 * Tests scenario generation and shrinking for the swarm (randomized simulation).
 * test/simulations/swarm/seeds.slow.test.ts checks that the generated scenarios pass.
 */
import { expect, test } from '@jest/globals'
import { findMissingOutagePairs } from '../../../simulations/swarm/outage.ts'
import { runScenario } from '../../../simulations/scenarios/run.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { drawScenario, findOutage } from '../../../simulations/swarm/gossip/generators/draw.ts'
import { shrink } from '../../../simulations/swarm/shrink.ts'
import { SEEDS_PER_SWARM } from './seed-counts.ts'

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

test("CI's gossip seeds lose one host and most hosts, beside slow members, far apart and on shared cores", () => {
  const reached = new Set<string>()
  for (let seed = 4; seed <= SEEDS_PER_SWARM.gossip; seed += 10) {
    const { nodes, links, cores, steps } = drawScenario(seed)
    const dead = steps.flatMap(({ fault }) => (fault.kind === 'outage' ? fault.nodes : [])).length
    if (dead > 1 && dead < nodes.length / 2) continue
    const loss = dead === 1 ? 'one' : 'most'
    if (links.some(({ from = [] }) => from.length >= 3)) reached.add(`${loss}, slow members`)
    if (links.some(({ between }) => between !== undefined)) reached.add(`${loss}, far apart`)
    if (cores !== undefined) reached.add(`${loss}, shared cores`)
  }
  expect([...reached].sort()).toEqual([
    'most, far apart',
    'most, shared cores',
    'most, slow members',
    'one, far apart',
    'one, shared cores',
    'one, slow members',
  ])
})

test.each([true, false])(
  'with distant relays, a death worsens local health only without nacks (nacks: %s)',
  (nacks) => {
    const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
    const scenario: Scenario = {
      name: 'distant relays',
      nodes: names.map((name, i) => ({ name, dc: `dc${i + 1}`, rack: 'rack1', startAt: 0 })),
      links: [{ link: { delay: { kind: 'constant', of: 150 } } }],
      settings: { profile: 'lan', nacks },
      steps: [{ at: 42_000, fault: { kind: 'outage', nodes: ['n6'] } }],
      faultPhase: 43_000,
      recoveryPhase: 60_000,
    }
    let highestScore = 0
    const { violations } = runScenario(scenario, 1, {
      stopEarly: true,
      extraChecks: [
        () => ({
          name: 'highest score',
          onEvent: (event, _host, now) => {
            if (event.kind === 'health.changed' && now > 42_000)
              highestScore = Math.max(highestScore, event.score)
          },
        }),
      ],
    })
    expect(highestScore === 0).toBe(nacks)
    expect(violations).toEqual([])
  },
)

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
