/** A protocol's own measures and parameters, the length of a run, and the size of light clusters. */
import { describe, expect, test } from '@jest/globals'
import { configureModule } from '../../simulations/command/custom-protocols.ts'
import { simulate, sweep } from '../../simulations/command/library/simulate.ts'
import { estimateMemory, findMemoryProblem } from '../../simulations/command/memory.ts'
import { plotOwnMeasure } from '../../simulations/command/report/own-measures.ts'
import { GroupTally } from '../../simulations/command/sweep/tally.ts'
import type { Fault } from '../../simulations/engine/fault.ts'
import { ProtocolError } from '../../simulations/protocols/custom/custom-node.ts'
import { createNodes, createScenario } from '../../simulations/scenarios/built-in/cluster.ts'
import { formatMeasureValue } from '../../simulations/scenarios/measures/labels.ts'
import { assertDefined } from '../../src/base/assert.ts'
import type { SimulatedNode, SimulatedProtocol } from '../../src/base/simulated-protocol.ts'

const IDLE = { wakeAt: Infinity, wake: () => [], receive: () => [] }
const scenario = { nodes: 4, settled: true, duration: '3 s' }

/** Each node adds `step` to its state at the very start of each round. */
const counter: SimulatedProtocol = {
  roundMs: 1000,
  settings: { step: { kind: 'number', unit: '', default: 1, min: 1, max: 9, why: 'Increment.' } },
  measures: { sum: { description: 'sum of the states' } },
  start: ({ settings }) => {
    const machine = {
      ...IDLE,
      wakeAt: 0,
      state: 0,
      wake(now: number) {
        machine.state += Number(settings['step'])
        machine.wakeAt = now + 1000
        return []
      },
    }
    return machine
  },
  observe: (nodes) => ({ sum: nodes.reduce((sum, { state }) => sum + Number(state), 0) }),
}

describe('an own measure', () => {
  test('is observed after each round, for each value of a parameter', async () => {
    const groups = await sweep({
      scenario,
      protocols: [{ use: counter }],
      vary: { 'protocol.step': [1, 2] },
      measures: ['own.sum'],
      seeds: [1, 2],
    })
    expect(groups.map(({ measures }) => measures['own.sum']?.mean)).toEqual([12, 24])
    expect(groups[0]?.own?.['own.sum']?.series.map(({ ms, mean }) => [ms, mean])).toEqual([
      [0, 0],
      [1000, 4],
      [2000, 8],
      [3000, 12],
    ])
  })

  test('changes no trace, and sees no trial', async () => {
    const sizes = new Set<number>()
    const observe: SimulatedProtocol['observe'] = ({ length }) => ({ sum: sizes.add(length).size })
    const observed = await simulate({ scenario, protocol: { use: { ...counter, observe } } })
    const plain = await simulate({ scenario, protocol: { use: { ...counter, measures: {} } } })
    expect([...sizes]).toEqual([4])
    expect(observed.traceHash).toBe(plain.traceHash)
  })

  test('has no value if the last observation is not finite', async () => {
    const use: SimulatedProtocol = {
      ...counter,
      observe: (_, { round }) => ({ sum: 1 / (3 - round) }),
    }
    const { measures } = await simulate({ scenario, protocol: { use } })
    expect(measures['own.sum']).toBeUndefined()
  })

  test('has no mean if only some runs have a value', async () => {
    const use: SimulatedProtocol = {
      ...counter,
      start: ({ random }) => ({ ...IDLE, state: random.int(2) }),
      observe: ([first]) => ({ sum: first?.state === 1 ? 1 : undefined }),
    }
    const seeds = [1, 2, 3, 4, 5, 6, 7, 8]
    const [group] = await sweep({ scenario, protocols: [{ use }], seeds })
    const withValue = group?.own?.['own.sum']?.series.at(-1)?.runs ?? 0
    expect(withValue).toBeGreaterThan(0)
    expect(group?.unfinished['own.sum']).toBe(seeds.length - withValue)
    expect(group?.measures['own.sum']).toBeUndefined()
  })

  test('needs observe, whereas another export of that name does not', async () => {
    const unobserved = { start: () => IDLE, measures: { sum: { description: 'sum' } } }
    await expect(simulate({ scenario, protocol: { use: unobserved } })).rejects.toThrow(RangeError)
    const other = Object.defineProperty({ start: () => IDLE }, 'measures', { value: { sent: 0 } })
    expect((await simulate({ scenario, protocol: { use: other } })).passed).toBe(true)
  })

  test('must be declared, with a valid name', async () => {
    const undeclared = { ...counter, observe: () => ({ other: 1 }) }
    await expect(simulate({ scenario, protocol: { use: undeclared } })).rejects.toThrow(
      ProtocolError,
    )
    const misnamed = { ...counter, measures: { 'a,b': { description: '' } } }
    await expect(simulate({ scenario, protocol: { use: misnamed } })).rejects.toThrow(RangeError)
  })
})

test.each<[string, (node: SimulatedNode) => SimulatedNode]>([
  ['freeze its argument', (node) => Object.freeze(node)],
  ['note neighbours of its own there', (node) => Object.assign(node, { neighbours: node.members })],
  ['redefine a list', (node) => Object.defineProperty(node, 'seeds', { value: node.seeds })],
  [
    'give a derived object other seeds',
    (node) => {
      Reflect.set(node, 'seeds', [], { __proto__: node })
      return node
    },
  ],
])('a protocol may %s', async (_, prepare) => {
  const sizes = new Set<number | undefined>()
  const start = (given: SimulatedNode) => {
    const node = prepare(given)
    if (node.members.length === 3) sizes.add(node.seeds.length).add(node.neighbours?.length)
    return IDLE
  }
  await simulate({ scenario, protocol: { use: { start } } })
  expect([...sizes]).toEqual([3])
})

test('the logarithmic plot of an own measure has room for the whole interval', () => {
  const own = { 'own.error': { description: 'error' } }
  const tally = new GroupTally('mine', {}, [], { own })
  for (const last of [0.9, 1, 1.1])
    tally.add({}, [
      ['own.error', '', 0, 1e6],
      ['own.error', '', 1000, last],
    ])
  const { chart } = assertDefined(plotOwnMeasure('own.error', [tally.group], []), 'a plot')
  expect(chart.y?.type).toBe('log')
  const low = tally.group.own?.['own.error']?.series.at(-1)?.meanLow
  expect(chart.marks?.[0]).toMatchObject({ data: [{ low: 1e6 }, { low }] })
})

test('a short duration does not fail murmur, but must include every step', async () => {
  const steps = [{ at: 2000, fault: { kind: 'outage' as const, nodes: ['n4'] } }]
  const { passed, measures } = await simulate({ scenario: { ...scenario, steps, duration: 2010 } })
  expect([passed, measures.detectionCoverage]).toEqual([true, 0])
  await expect(simulate({ scenario: { ...scenario, steps, duration: 1999 } })).rejects.toThrow(
    RangeError,
  )
  await expect(simulate({ scenario: 'detection', options: { duration: '1s' } })).rejects.toThrow(
    RangeError,
  )
})

test('the cost of an update that misses a node does not depend on the length of the run', async () => {
  const run = async (duration: string) => {
    const { measures } = await simulate({
      scenario: {
        ...scenario,
        duration,
        links: [{ to: ['n4'], link: { loss: 1 } }],
        steps: [{ at: 0, fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } }],
      },
      protocol: 'push',
    })
    return measures
  }
  const short = await run('10 s')
  const long = await run('20 s')
  expect(short.factCoverage).toBe(200 / 3)
  expect(short.factMessages).toBeGreaterThan(0)
  expect(long.factMessages).toBe(short.factMessages)
  expect(long.totalMessages).toBeGreaterThan(short.totalMessages ?? Infinity)
})

test.each([
  [99.9999, 'percent', '99.99 %'],
  [0.0004, 'percent of data', '0.0004 %'],
  [0.412, 'ms', '0.41 ms'],
  [1.23456e-9, 'number', '1.235e-9'],
] as const)('%d %s is printed as %s', (value, unit, text) => {
  expect(formatMeasureValue(value, unit)).toBe(text)
})

describe('the memory estimate', () => {
  const phases = { steps: [], faultPhase: 0, recoveryPhase: 60_000 }
  const large = createScenario('large', { nodes: createNodes(30_000), ...phases })

  test.each([
    { list: 'initialMembers', hasGraph: false, fits: true },
    { list: 'members', hasGraph: true, fits: false },
    { list: 'neighbours', hasGraph: false, fits: false },
    { list: 'neighbours', hasGraph: true, fits: true },
  ] as const)('knows that a protocol reads $list; graph: $hasGraph', ({ list, hasGraph, fits }) => {
    const start = (node: SimulatedNode) => ({
      wakeAt: 5000,
      receive: () => [],
      wake() {
        this.wakeAt = Infinity
        return node[list]?.length === 0 ? [] : IDLE.wake()
      },
    })
    const loaded = { name: 'mine', description: '', protocol: { start }, code: { url: '' } }
    const result = configureModule(loaded, {})
    if (result.kind === 'refused') throw new RangeError('the module is valid')
    const planned = hasGraph ? { ...large, graph: { kind: 'ring' } as const } : large
    expect(findMemoryProblem(planned, [result.variant], 1e9) === undefined).toBe(fits)
  })

  test('counts the other faults by their nodes and their length', () => {
    const nodes = createNodes(1000)
    const all = nodes.map(({ name }) => name)
    const tenth = all.slice(0, 100)
    const estimate = (fault: Fault, at = 0): number =>
      estimateMemory(
        {
          ...createScenario('fault', { ...phases, nodes, steps: [{ at, fault }] }),
          duration: 120_000,
        },
        [],
      )
    const span = 120_000
    const slow = { delay: { kind: 'constant', of: 2000 } } as const
    const heavy: Fault[] = [
      { kind: 'stall', nodes: tenth, span },
      { kind: 'cut', from: all, to: tenth, span },
      { kind: 'lossy', nodes: tenth, way: 'out', share: 0.8, span },
      { kind: 'link', from: tenth, link: slow, span },
      { kind: 'lag', from: tenth, to: all, by: 2000, span },
      { kind: 'restart', nodes: all, disk: 'kept' },
    ]
    const mild: Fault[] = [
      { kind: 'stall', nodes: all, span: 50 },
      { kind: 'cut', from: all, to: ['n1'], span },
      { kind: 'lag', from: all, to: all, by: 20, span },
    ]
    for (const fault of heavy) expect(estimate(fault)).toBeGreaterThan(3e9)
    for (const fault of heavy) expect(estimate(fault, 2 * span)).toBeLessThan(0.8e9)
    for (const fault of mild) expect(estimate(fault)).toBeLessThan(0.8e9)
  })

  test('counts loss by its share, its length and its links', () => {
    const estimate = (loss: number, span: number, to?: string[]): number => {
      const steps = [
        { at: 0, fault: { kind: 'link', link: { loss }, span, ...(to && { to }) } } as const,
      ]
      return estimateMemory(
        createScenario('loss', { ...phases, nodes: createNodes(1000), steps }),
        [],
      )
    }
    expect(estimate(0.3, 60_000)).toBeGreaterThan(1.8e9)
    for (const bytes of [estimate(0.2, 2000), estimate(0.3, 1000), estimate(0.3, 60_000, ['n1'])])
      expect(bytes).toBeLessThan(estimate(0.3, 60_000) / 7)
  })
})
