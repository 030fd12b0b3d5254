/** The seed draws a scenario's groups, which protocols, faults and the workload can tell apart. */
import { expect, test } from '@jest/globals'
import { parseGossipScenario } from '../../../simulations/command/gossip-file.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import type { SimulatedProtocol } from '../../../src/base/simulated-protocol.ts'
import { sweep } from '../../../src/entry/simulate.ts'

const FILE = { nodes: 20, settled: true, groups: { liar: '20%', slow: 3, honest: 'rest' } } as const

function build(fields: object, seed = 1): Scenario {
  const parsed = parseGossipScenario({ ...FILE, ...fields }, 'test')
  if (parsed.kind === 'invalid') throw new TypeError(parsed.problems.map(({ path }) => path).join())
  return parsed.buildScenario(seed)
}

function listGroup({ nodes }: Scenario, name: string): string[] {
  return nodes.flatMap((node) => (node.group === name ? node.name : []))
}

const crash = (nodes: unknown) => ({ at: 1000, fault: { kind: 'crash', nodes } })

test('the groups have their sizes and vary with the seed, and a larger share includes a smaller', () => {
  const liars = new Set<string>()
  for (let seed = 0; seed < 40; seed++) {
    const scenario = build({}, seed)
    expect(Object.keys(FILE.groups).map((name) => listGroup(scenario, name).length)).toEqual([
      4, 3, 13,
    ])
    const larger = build({ groups: { ...FILE.groups, liar: '50%' } }, seed)
    expect(listGroup(larger, 'liar')).toEqual(expect.arrayContaining(listGroup(scenario, 'liar')))
    for (const name of listGroup(scenario, 'liar')) liars.add(name)
  }
  expect(liars.size).toBe(20)
})

test('shares that add up to all nodes cover them exactly', () => {
  const { nodes } = build({ nodes: 5, groups: { red: '50%', blue: '50%' } })
  expect(nodes.filter(({ group }) => group !== undefined)).toHaveLength(5)
})

test('a fault, a link and the workload select a group, and other draws avoid that of a fault', () => {
  for (let seed = 0; seed < 10; seed++) {
    const scenario = build(
      {
        steps: [crash(['liar']), crash(16)],
        links: [{ from: ['slow'], link: { loss: 0.5 } }],
        workload: { at: 0, every: 1, count: 50, from: ['slow'] },
      },
      seed,
    )
    const faults = scenario.steps.map(({ fault }) => fault)
    const [named = [], drawn = []] = faults.map((fault) =>
      fault.kind === 'crash' ? fault.nodes : [],
    )
    expect([named, new Set([...named, ...drawn]).size]).toEqual([listGroup(scenario, 'liar'), 20])
    expect(scenario.links[0]?.from).toEqual(listGroup(scenario, 'slow'))
    expect(
      new Set(faults.flatMap((fault) => (fault.kind === 'publish' ? fault.node : []))),
    ).toEqual(new Set(listGroup(scenario, 'slow')))
  }
})

test('groups that no step selects change no other draw', () => {
  const fields = { steps: [crash('30%')], workload: { at: 0, every: 500, count: 5 } }
  const plain = parseGossipScenario({ nodes: 20, settled: true, ...fields }, 'test')
  expect(plain.kind === 'scenario' && plain.buildScenario(1).steps).toEqual(build(fields).steps)
})

test.each([
  ['groups', { groups: { liar: '60%', slow: 9 } }],
  ['groups.n3', { groups: { n3: 1 } }],
  ['groups.dc1', { groups: { dc1: 1 } }],
  ['groups.b', { groups: { a: 'rest', b: 'rest' } }],
  ['groups.liar', { groups: { liar: 0.2 } }],
  ['groups.liar', { groups: { liar: 'many' } }],
  ['steps.0.fault.nodes.0', { steps: [crash(['lair'])] }],
  ['steps.2.fault.nodes', { steps: [crash(['honest']), crash(['n1']), crash(7)] }],
  ['workload.from.0', { workload: { at: 0, every: 1, count: 1, from: ['lair'] } }],
  ['workload', { groups: { liar: 0 }, workload: { at: 0, every: 1, count: 1, from: ['liar'] } }],
])('%s is refused in %j', (path, fields) => {
  expect(() => build(fields)).toThrow(new TypeError(path))
})

test('a protocol and its observer read the same groups, whose share a sweep varies', async () => {
  const protocol: SimulatedProtocol = {
    measures: { liars: { description: 'liars' } },
    start: ({ group }) => ({ state: group, wakeAt: Infinity, wake: () => [], receive: () => [] }),
    observe: (nodes) => ({
      liars: nodes.filter(({ group, state }) => group === 'liar' && state === 'liar').length,
    }),
  }
  const groups = await sweep({
    scenario: {
      ...FILE,
      duration: 500,
      steps: [{ at: 100, fault: { kind: 'restart', nodes: ['liar'] } }],
    },
    vary: { 'groups.liar': ['0%', '25%'] },
    protocols: [{ use: protocol }],
    seeds: [1],
  })
  expect(groups.map(({ measures }) => measures['own.liars']?.mean)).toEqual([0, 5])
})
