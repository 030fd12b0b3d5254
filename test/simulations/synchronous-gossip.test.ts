/** Tests the reference protocols push, pull and push-pull, and the theory that is plotted with them. */
import { describe, expect, test } from '@jest/globals'
import { sweep } from '../../simulations/command/library/simulate.ts'
import { resolveScenario } from '../../simulations/command/library/resolve.ts'
import { computeExpectedRounds } from '../../simulations/scenarios/measures/synchronous-gossip.ts'
import { findTheory } from '../../simulations/scenarios/measures/theory.ts'
import { EPIDEMIC_MODES } from '../../simulations/protocols/epidemic.ts'

describe('the expected rounds', () => {
  test.each([32, 1000, 10_000])('of push on %i nodes are log2 N + ln N + 1.18', (nodes) => {
    const rounds = computeExpectedRounds({ mode: 'push', nodes, fanout: 1, loss: 0 })
    expect(rounds / (Math.log2(nodes) + Math.log(nodes) + 1.18)).toBeGreaterThan(0.95)
    expect(rounds / (Math.log2(nodes) + Math.log(nodes) + 1.18)).toBeLessThan(1.01)
  })

  // Doerr and Kostrygin (2017), theorems 51 to 53, which hold up to a constant.
  test.each([
    { mode: 'pull', formula: (n: number) => Math.log2(n) + Math.log2(Math.log(n)) },
    {
      mode: 'push-pull',
      formula: (n: number) => Math.log(n) / Math.log(3) + Math.log2(Math.log(n)),
    },
  ] as const)('of $mode stay within a round of the published formula', ({ mode, formula }) => {
    for (const nodes of [32, 1000, 1_000_000]) {
      const rounds = computeExpectedRounds({ mode, nodes, fanout: 1, loss: 0 })
      expect(Math.abs(rounds - formula(nodes))).toBeLessThan(1)
    }
  })

  test.each(EPIDEMIC_MODES)('of %s are 1 if the fan-out covers all peers', (mode) => {
    expect(computeExpectedRounds({ mode, nodes: 4, fanout: 16, loss: 0 })).toBe(1)
  })
})

describe.each(EPIDEMIC_MODES)('%s', (mode) => {
  test('reaches all nodes at one hop per round at most, whatever the period', async () => {
    const protocols = [200, 3000].map((period) => ({ use: mode, settings: { period } }))
    const groups = await sweep({
      scenario: 'convergence',
      options: { nodes: 12 },
      protocols,
      seeds: [1, 2],
    })
    for (const { measures } of groups.flatMap(({ runs }) => runs)) {
      expect(measures.factMissed).toBe(0)
      expect(measures.factRounds).toBeGreaterThanOrEqual(measures.factHops ?? Infinity)
    }
  })

  test('spreads several updates, including one that is published during a round', async () => {
    const steps = ['n1', 'n2', 'n3'].map((node, i) => ({
      at: 1000 + 150 * i,
      fault: { kind: 'publish', node, key: 'k', value: 'v' } as const,
    }))
    const [group] = await sweep({
      scenario: { nodes: 8, settled: true, recoveryPhase: 1000, steps },
      protocols: [mode],
      seeds: [1],
    })
    expect(group?.measures.factMissed?.worst).toBe(0)
  })
})

test.each([
  { what: 'murmur', scenario: 'convergence', hasCoverage: true },
  { what: 'murmur under loss', scenario: 'convergence', options: { loss: 10 } },
  { what: 'murmur on unequal links', scenario: 'wan', options: { loss: 0 } },
  { what: 'cassandra', scenario: 'convergence', builtIn: 'cassandra' },
  { what: 'push on unequal links', scenario: 'wan', builtIn: 'push' },
  {
    what: 'push that stops early',
    scenario: 'convergence',
    builtIn: 'push',
    settings: { rounds: 2 },
  },
  {
    what: 'push under loss',
    scenario: 'convergence',
    options: { loss: 10 },
    builtIn: 'push',
    hasCoverage: true,
    hasRounds: true,
  },
] as const)('only a model that describes $what is offered for it', (each) => {
  const built = resolveScenario(
    { scenario: each.scenario },
    'options' in each ? each.options : {},
    1,
  )
  const settings = 'settings' in each ? each.settings : {}
  const theory = findTheory(
    built,
    'builtIn' in each ? { builtIn: each.builtIn, settings } : undefined,
  )
  expect(theory !== undefined).toBe('hasCoverage' in each)
  expect(theory?.rounds !== undefined).toBe('hasRounds' in each)
})
