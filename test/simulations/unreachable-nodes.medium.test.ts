/** Runs on graphs in which an update cannot reach every node. */
import { expect, test } from '@jest/globals'
import type { Fault, FaultStep } from '../../simulations/engine/fault.ts'
import type { Edge } from '../../simulations/engine/graph.ts'
import { getPlannedEnd, type Scenario } from '../../simulations/engine/scenario.ts'
import {
  createEpidemicProtocol,
  EPIDEMIC_MODES,
  type EpidemicMode,
} from '../../simulations/protocols/epidemic.ts'
import { createNodes, createScenario } from '../../simulations/scenarios/built-in/cluster.ts'
import { CustomProtocolRun } from '../../simulations/scenarios/custom-run.ts'
import type { RunScope } from '../../simulations/scenarios/measures/scope.ts'
import { Random } from '../../src/base/random.ts'

const PUBLISH = { at: 1000, fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } } as const

function create(size: number, edges: Edge[], steps: FaultStep[] = [], delay = 1): Scenario {
  return createScenario('graph', {
    nodes: createNodes(size),
    graph: { kind: 'edges', edges },
    links: [{ link: { delay: { kind: 'constant', of: delay } } }],
    steps: [PUBLISH, ...steps],
    faultPhase: 1000,
    recoveryPhase: 30_000,
  })
}

function run(scenario: Scenario, mode: EpidemicMode, scope: RunScope, onlySpreads = true) {
  const protocol = createEpidemicProtocol(mode)
  const options = { scope, roles: protocol.roles, onlySpreads }
  const running = new CustomProtocolRun(scenario, 1, { protocol, settings: {} }, options)
  while (running.step(100)) continue
  return running.measured
}

test('stopping at a dead end changes no measure of the update, whatever the faults', () => {
  let stoppedEarly = 0
  for (let seed = 0; seed < 60; seed++) {
    const random = Random.from(seed)
    const edges = Array.from({ length: 7 }, (): Edge => [random.int(7), random.int(7)])
    const steps = Array.from({ length: 3 }, () => {
      const nodes = [`n${1 + random.int(7)}`]
      const span = random.int(4000)
      const fault = random.pick<Fault>([
        { kind: 'crash', nodes },
        { kind: 'restart', nodes, disk: 'kept' },
        { kind: 'slow', nodes, perInput: 900, span },
        { kind: 'partition', sides: [nodes], span },
      ])
      return { at: 1001 + random.int(2000), fault }
    })
    const scenario = create(7, edges, steps, random.pick([1, 3000]))
    const mode = random.pick(EPIDEMIC_MODES)
    const early = run(scenario, mode, ['fact'])
    const late = run(scenario, mode, ['fact'], false)
    expect([seed, early.summary]).toEqual([seed, late.summary])
    if (early.until < late.until) stoppedEarly++
  }
  expect(stoppedEarly).toBeGreaterThan(20)
})

test('an update that is on its way outlives its publisher', () => {
  const crash = { at: 1500, fault: { kind: 'crash', nodes: ['n1'] } } as const
  const { summary } = run(create(2, [[0, 1]], [crash], 5000), 'push', ['fact'])
  expect(summary['factCoverage']).toBe(100)
})

test('an update in the backlog of a slow node outlives its publisher', () => {
  const steps: FaultStep[] = [
    { at: 0, fault: { kind: 'slow', nodes: ['n2'], perInput: 5000, span: 2500 } },
    { at: 2000, fault: { kind: 'crash', nodes: ['n1'] } },
  ]
  const { summary } = run(create(2, [[0, 1]], steps), 'push-pull', ['fact'])
  expect(summary['factCoverage']).toBe(100)
})

test.each(EPIDEMIC_MODES)('%s stops before an island, which is blamed on the graph', (mode) => {
  const scenario = create(5, [
    [0, 1],
    [1, 2],
    [3, 4],
  ])
  const { summary, warnings, until, complete } = run(scenario, mode, ['fact'])
  expect(summary).toMatchObject({ factCoverage: 50, factLastMs: null })
  expect([complete, warnings?.map(({ code }) => code)]).toEqual([true, ['graph.disconnected']])
  expect(until).toBeLessThan(5000)
  expect(run(scenario, mode, 'all').until).toBe(getPlannedEnd(scenario))
  expect(run({ ...scenario, duration: 50_000 }, mode, 'all').until).toBe(50_000)
})

test('a node that a crash cuts off is blamed on the faults', () => {
  const crash = { at: 0, fault: { kind: 'crash', nodes: ['n2'] } } as const
  const line: Edge[] = [
    [0, 1],
    [1, 2],
  ]
  const { summary, warnings } = run(create(3, line, [crash]), 'push', ['fact'])
  expect([summary['factCoverage'], warnings?.map(({ code }) => code)]).toEqual([0, ['graph.cut']])
})

test('a protocol that notices no crash gets no extra time to notice one', () => {
  const crash = { at: 0, fault: { kind: 'crash', nodes: ['n2'] } } as const
  const phases = { steps: [crash, PUBLISH], faultPhase: 1000, recoveryPhase: 30_000 }
  const scenario = createScenario('mesh', { nodes: createNodes(3), ...phases })
  const { summary, until } = run(scenario, 'push', 'all')
  expect([summary['factCoverage'], until]).toEqual([100, getPlannedEnd(scenario)])
  expect(run(scenario, 'push', 'all', false).until).toBeGreaterThan(until)
})
