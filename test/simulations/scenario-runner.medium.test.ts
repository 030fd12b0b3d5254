/** Tests the scenario runner: determinism, invariant checks and counters. */
import { expect, test } from '@jest/globals'
import { GossipRun, runScenario } from '../../simulations/scenarios/run.ts'
import type { Scenario } from '../../simulations/engine/scenario.ts'

const nodes = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'].map((name, index) => {
  return { name, dc: 'dc1', rack: 'rack1', startAt: 100 * index }
})

const scenario: Scenario = {
  name: 'a bad day',
  nodes,
  links: [{ link: { loss: 0.01 } }],
  settings: { profile: 'lan', minTombstoneAge: 10_000 },
  steps: [
    { at: 6000, fault: { kind: 'crash', nodes: ['n2'] } },
    { at: 14_000, fault: { kind: 'restart', nodes: ['n2'], disk: 'kept' } },
    { at: 16_000, fault: { kind: 'leave', nodes: ['n3'] } },
    { at: 20_000, fault: { kind: 'partition', sides: [['n1', 'n2']], span: 10_000 } },
    { at: 33_000, fault: { kind: 'publish', node: 'n1', key: 'a', value: 'b' } },
  ],
  faultPhase: 34_000,
  recoveryPhase: 30_000,
}

test('a scenario with faults passes, and its counters reflect the faults', () => {
  const { violations, passed, counts, measures } = runScenario(scenario, 1)
  expect(violations).toEqual([])
  expect(passed).toBe(true)
  const required = [
    'suspicions',
    'members marked down',
    'down members back up',
    'metadata updates',
  ] as const
  expect(Math.min(...required.map((name) => counts[name]))).toBeGreaterThan(0)
  expect(counts['tombstones made']).toBeGreaterThanOrEqual(5)
  expect(counts['tombstones dropped']).toBeGreaterThan(0)
  expect(measures.agreedAfter).toBeLessThan(10_000)
})

test('the same seed gives the same hash, another seed another', () => {
  const first = runScenario(scenario, 1)
  const second = runScenario(scenario, 1)
  const third = runScenario(scenario, 2)
  expect(second).toEqual(first)
  expect(third.traceHash).not.toBe(first.traceHash)
})

test('running a scenario in small slices gives the same outcome', () => {
  const uninterrupted = runScenario(scenario, 3)
  const sliced = new GossipRun(scenario, 3, {})
  let slices = 1
  while (sliced.step(2000, 7)) slices++
  expect(sliced.outcome()).toEqual(uninterrupted)
  expect(slices).toBeGreaterThan(uninterrupted.counts.steps / 7)
})

test('with the stopEarly option, a run ends early once the cluster has converged', () => {
  const { measures, passed } = runScenario(scenario, 1, { stopEarly: true })
  expect(passed).toBe(true)
  expect(measures.seconds).toBeLessThan(50)
})
