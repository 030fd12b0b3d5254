/** A workload publishes from drawn nodes that run, and the measures cover all its publications. */
import { expect, test } from '@jest/globals'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import { toSeriesLines } from '../../../simulations/command/series.ts'
import { GroupTally } from '../../../simulations/command/sweep/tally.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'

const FILE = {
  nodes: 6,
  settled: true,
  recoveryPhase: '3 s',
  steps: [
    { at: '1 s', fault: { kind: 'crash', nodes: '50%' } },
    { at: '2 s', fault: { kind: 'restart', nodes: 1 } },
  ],
}
const workload = { at: 500, every: 100, count: 20 }

function build(file: object, seed: number): Scenario {
  const parsed = parseGossipScenario(file, 'test')
  if (parsed.kind === 'invalid') throw new TypeError(parsed.problems.map(({ path }) => path).join())
  return parsed.buildScenario(seed)
}

function measure(scenario: Scenario) {
  const run = new MeasuredRun(scenario, 1, { checked: false })
  while (run.step(Infinity)) continue
  return run.measured
}

test('the senders run, vary with the seed, and leave the drawn faults as they are', () => {
  const senders = new Set<string>()
  for (let seed = 0; seed < 20; seed++) {
    const { steps, faultPhase } = build({ ...FILE, workload }, seed)
    const faults = steps.slice(0, 2)
    expect([faults, steps.length, faultPhase]).toEqual([build(FILE, seed).steps, 22, 2400])
    const [crashed = [], restarted = []] = faults.map(({ fault }) =>
      fault.kind === 'crash' || fault.kind === 'restart' ? fault.nodes : [],
    )
    for (const { at, fault } of steps.slice(2)) {
      const node = fault.kind === 'publish' ? fault.node : ''
      senders.add(node)
      expect(
        at >= 1000 && crashed.includes(node) && !(at >= 2000 && restarted.includes(node)),
      ).toBe(false)
    }
  }
  expect(senders.size).toBe(6)
})

test('every publication is an update of its own, which reaches every node', () => {
  const { recorded, summary } = measure(build({ ...FILE, steps: [], workload }, 1))
  expect(recorded.propagations.map(({ delays }) => delays.length)).toEqual(Array(20).fill(5))
  expect(summary['factCoverage']).toBe(100)
})

test('the curve of a sweep ends at the coverage, also if some publications reach nobody', () => {
  const links = [{ from: ['n1'], link: { loss: 1 } }]
  const file = { nodes: 3, settled: true, duration: '3 s', links, workload }
  const { recorded, summary } = measure(build(file, 1))
  const tally = new GroupTally('murmur', {})
  tally.add(summary, toSeriesLines(recorded))
  expect(
    recorded.propagations.some(({ kind, delays }) => kind === 'fact' && delays.length === 0),
  ).toBe(true)
  expect(100 * (tally.group.informed.at(-1)?.fraction ?? 0)).toBeCloseTo(
    summary['factCoverage'] ?? NaN,
  )
})

test.each([
  ['duration', { duration: '2 s' }],
  ['workload', { steps: [{ at: 0, fault: { kind: 'crash', nodes: '100%' } }] }],
  ['workload.count', { workload: { ...workload, count: 1001 } }],
  ['workload.count', { nodes: 10_001, workload: { ...workload, count: 1000 } }],
])('a workload that cannot run is refused at %s', (path, fields) => {
  expect(() => build({ ...FILE, workload, ...fields }, 1)).toThrow(new TypeError(path))
})
