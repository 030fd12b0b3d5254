/** Faults that hit a share or a count of the nodes. */
import { expect, test } from '@jest/globals'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import { simulate, sweep } from '../../../simulations/command/library/simulate.ts'

const PUBLISH = { at: 2000, fault: { kind: 'publish', node: 'n1', key: 'k', value: 'v' } } as const

function parse(faults: readonly object[]) {
  const steps = [...faults.map((fault, i) => ({ at: 1000 * i, fault })), PUBLISH]
  return parseGossipScenario({ nodes: { count: 20, racks: 4 }, steps }, 'drawn')
}

/** The nodes of each step that has some. */
function draw(faults: readonly object[], seed: number): (readonly string[])[] {
  const parsed = parse(faults)
  if (parsed.kind === 'invalid') throw new TypeError(JSON.stringify(parsed.problems))
  return parsed
    .buildScenario(seed)
    .steps.flatMap(({ fault }) => ('nodes' in fault ? [fault.nodes] : []))
}

test('draws share no node with each other, with named nodes, or with a churn of the rest', () => {
  const faults = [
    { kind: 'crash', nodes: '33%' },
    { kind: 'stall', nodes: 3, span: 1 },
    { kind: 'outage', nodes: ['rack2'] },
    { kind: 'churn', every: 10, away: 1, span: 1000 },
  ]
  const seen = new Set<string>()
  for (let seed = 0; seed < 30; seed++) {
    const [crashed = [], stalled = [], rack = [], ...churned] = draw(faults, seed)
    const all = [...crashed, ...stalled, ...rack, ...new Set(churned.flat()), 'n1']
    expect([crashed.length, stalled.length, all.length, new Set(all).size]).toEqual([7, 3, 20, 20])
    expect(draw(faults, seed)[0]).toEqual(crashed)
    for (const name of crashed) seen.add(name)
  }
  expect(seen.size).toBe(14)
})

test('a restart brings back the nodes that a draw has stopped', () => {
  const [crashed, restarted] = draw(
    ['crash', 'restart'].map((kind) => ({ kind, nodes: '80%' })),
    1,
  )
  expect(restarted).toEqual(crashed)
})

test('a draw takes no node that is not running', () => {
  const nodes = [{ name: 'a' }, { name: 'b', startAt: null }]
  const steps = [{ at: 0, fault: { kind: 'crash', nodes: 2 } }]
  expect(parseGossipScenario({ nodes, steps }, 'drawn').kind).toBe('invalid')
})

test.each([
  { kind: 'crash', nodes: '100%' },
  { kind: 'crash', nodes: 20 },
  { kind: 'crash', nodes: 0.3 },
  { kind: 'crash', nodes: -1 },
  { kind: 'crash', nodes: 'n2' },
  { kind: 'start', nodes: 2 },
])('%j is refused', (fault) => {
  expect(parse([fault])).toMatchObject({ problems: [{ path: 'steps.0.fault.nodes' }] })
})

test('faults of no node disturb nothing', async () => {
  const none = { nodes: '0%', span: 1000 }
  const faults = [
    { kind: 'crash', nodes: 0 },
    { kind: 'swap', nodes: 0 },
    { kind: 'stall', ...none },
    { kind: 'lossy', share: 1, ...none },
    { kind: 'cpu contention', cores: 0.01, ...none },
    { kind: 'churn', every: 10, away: 10, ...none },
  ] as const
  const steps = [...faults.map((fault) => ({ at: 1000, fault })), PUBLISH]
  const { passed, measures } = await simulate({ scenario: { nodes: 4, settled: true, steps } })
  expect([passed, measures.factCoverage, measures.suspicions]).toEqual([true, 100, 0])
})

test('the coverage falls with the failed share, alike for all protocols', async () => {
  const groups = await sweep({
    scenario: {
      nodes: 49,
      settled: true,
      graph: { kind: 'grid' },
      steps: [{ at: 1000, fault: { kind: 'crash', nodes: 0 } }, PUBLISH],
    },
    vary: { 'steps.0.fault.nodes': ['0%', '60%'] },
    protocols: ['push', 'pull'],
    measures: ['factCoverage'],
    threads: 0,
  })
  const [push, pull, pushAfter, pullAfter] = groups.map(({ runs }) =>
    runs.map(({ measures }) => measures.factCoverage),
  )
  expect(new Set([push, pull].flat())).toEqual(new Set([100]))
  expect(pushAfter).toEqual(pullAfter)
  expect(groups[2]?.measures.factCoverage?.mean).toBeLessThan(80)
})
