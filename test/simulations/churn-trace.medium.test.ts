/** Traces in which nodes come and go, and never all run at once. */
import { expect, test } from '@jest/globals'
import { parseGossipScenario } from '../../simulations/command/gossip-file.ts'
import type { Scenario } from '../../simulations/engine/scenario.ts'
import { listGoneSeedWarnings } from '../../simulations/scenarios/gone-seeds.ts'
import { MeasuredRun } from '../../simulations/scenarios/measures/measured.ts'
import { TableAgreement } from '../../simulations/scenarios/measures/table-agreement.ts'

/** The nodes a to e start at once, and f after 8 s. */
function createTrace(crashed: string[], fields: object = {}, later: object[] = []): Scenario {
  const nodes = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => ({
    name,
    startAt: name === 'f' ? 8000 : 0,
  }))
  const steps = [{ at: 3000, fault: { kind: 'crash', nodes: crashed } }, ...later]
  const parsed = parseGossipScenario({ nodes, steps, recoveryPhase: '10 s', ...fields }, 'trace')
  if (parsed.kind === 'invalid') throw new TypeError(JSON.stringify(parsed.problems))
  return parsed.buildScenario(1)
}

function measure(scenario: Scenario) {
  const run = new MeasuredRun(scenario, 1, { checked: true })
  while (run.step(Infinity)) continue
  return run.measured
}

const restart = (name: string, at: number) => [{ at, fault: { kind: 'restart', nodes: [name] } }]

test.each([
  { later: [], after: 8000 },
  { later: restart('d', 12_000), after: 12_000 },
])('the cluster forms once all that will run again do, after $after ms', ({ later, after }) => {
  const { summary } = measure(createTrace(['d'], {}, later))
  expect(summary['wholeCoverage']).toBe(100)
  expect(summary['wholeMs']).toBeGreaterThan(after)
})

test('a member that is gone does not stand in for one that runs, and no survivors form no cluster', () => {
  const agreement = new TableAgreement(3, 0, (observer) => (observer === 0 ? 1 : 0))
  for (const index of [0, 1]) agreement.update(index, { digest: index, present: 2 }, 0)
  agreement.exclude([2], 1)
  expect(agreement.history).toMatchObject({ formedAt: null, formedFraction: 0.5 })
  agreement.exclude([0, 1], 2)
  expect(agreement.history.formedAt).toBeNull()
})

test.each([
  { why: 'all seeds are gone', scenario: createTrace(['a', 'b', 'c']), codes: ['seeds.gone'] },
  {
    why: 'the late node is a seed only of those that are gone',
    scenario: createTrace(['a', 'b', 'c'], {
      nodes: ['a', 'b', 'c', 'd', 'e'].map((name) => ({ name, startAt: name === 'd' ? 8000 : 0 })),
    }),
    codes: ['seeds.gone'],
  },
  { why: 'one seed stays', scenario: createTrace(['a', 'b']), codes: [] },
  {
    why: 'one seed returns',
    scenario: createTrace(['a', 'b', 'c'], {}, restart('a', 9000)),
    codes: [],
  },
  {
    why: 'DNS lists the seeds',
    scenario: createTrace(['a', 'b', 'c'], { dnsLag: 1000 }),
    codes: [],
  },
])('if $why, the warnings are $codes, and tell whether the run fails', ({ scenario, codes }) => {
  const { warnings = [], outcome } = measure(scenario)
  expect([warnings.map(({ code }) => code), outcome.passed]).toEqual([codes, codes.length === 0])
})

test('seeds that are gone matter only to a node that starts afterwards', () => {
  expect(
    listGoneSeedWarnings(
      createTrace(['a', 'b', 'c'], {
        nodes: 6,
        steps: [{ at: 1, fault: { kind: 'crash', nodes: ['n1', 'n2', 'n3'] } }],
      }),
      true,
    ),
  ).toEqual([])
})
