/** Scenarios that come from measurements: latency matrices, files of edges, aliases and long traces. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from '@jest/globals'
import { readScenarioFile } from '../../../simulations/command/scenario-file.ts'
import { LinkTable } from '../../../simulations/engine/link-table.ts'
import { FAULT_FREE_LINK } from '../../../simulations/engine/links.ts'
import type { Scenario } from '../../../simulations/engine/scenario.ts'
import { MeasuredRun } from '../../../simulations/scenarios/measures/measured.ts'
import { at } from '../../../src/base/assert.ts'
import { CommandFailure } from '../../../src/cli/failure.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-inputs-'))
afterAll(() => rmSync(folder, { recursive: true }))

/** @param data the content of the file `data` beside the scenario */
async function read(yaml: string, data = ''): Promise<Scenario> {
  writeFileSync(join(folder, 'scenario.yaml'), yaml)
  writeFileSync(join(folder, 'data'), data)
  const loaded = await readScenarioFile(join(folder, 'scenario.yaml'), '/')
  if (loaded.kind !== 'scenario') throw new TypeError('a gossip scenario')
  return loaded.buildScenario(1)
}

test('a matrix gives each direction its delay, and `links` overrides it', async () => {
  const { nodes, links } = await read(
    `nodes: 4
latencies: { file: data, roundTrip: true }
links: [{ from: [n2], to: [n3], link: { delay: { kind: constant, of: 7 } } }]`,
    ',a,b,"São Paulo, BR"\r\na,0,10,30\r\nb,20,,50\r\n"São Paulo, BR",,60,\r\n',
  )
  const table = new LinkTable(FAULT_FREE_LINK, links)
  const delay = (from: number, to: number) => table.get(at(nodes, from), at(nodes, to)).delay
  expect(nodes.map(({ dc }) => dc)).toEqual(['a', 'b', 'Sao-Paulo-BR', 'a'])
  expect([delay(0, 1), delay(1, 0), delay(2, 0), delay(1, 2)]).toEqual(
    [5, 10, 15, 7].map((of) => ({ kind: 'constant', of })),
  )
  expect(delay(0, 3)).toEqual(FAULT_FREE_LINK.delay)
})

test.each(['n1 n2\n# none\nn2 n3\n', '0 1\n1 2\n', '1\t2\n2\t3'])('%j is a line', async (data) => {
  const { graph } = await read('nodes: 3\ngraph: { kind: edges, file: data }', data)
  expect(graph).toEqual({
    kind: 'edges',
    edges: [
      [0, 1],
      [1, 2],
    ],
  })
})

test('the nodes of a file of edges fill the racks, and steps name them by their numbers', async () => {
  const { nodes, steps } = await read(
    `nodes: { racks: 2 }
graph: { kind: edges, file: data }
steps: [{ at: 0, fault: { kind: crash, nodes: [10, rack2] } }]`,
    '10 7 {}\n7 0 {}\n',
  )
  expect(nodes.map(({ name, rack }) => `${name} ${rack}`)).toEqual([
    '0 rack1',
    '7 rack2',
    '10 rack1',
  ])
  expect(steps[0]?.fault).toEqual({ kind: 'crash', nodes: ['10', '7'] })
})

async function place(edges: string, sites: string, nodes = ''): Promise<string> {
  const labels = sites.split(',')
  const rows = labels.map((site) =>
    [site, ...labels.map((other) => (other === site ? 0 : 5))].join(),
  )
  writeFileSync(join(folder, 'sites'), `,${sites}\n${rows.join('\n')}`)
  const yaml = `graph: { kind: edges, file: data }\nlatencies: { file: sites }\n${nodes}`
  return (await read(yaml, edges)).nodes.map(({ name, dc }) => `${name}@${dc}`).join(' ')
}

test.each([
  ['Oslo Lima', 'Oslo,Accra,Lima', '', 'Lima@Lima Oslo@Oslo'],
  ['sao_paulo oslo', 'São Paulo,Oslo', '', 'oslo@Oslo sao_paulo@Sao-Paulo'],
  ['大阪 東京', '東京,大阪', '', 'node1@site2 node2@site1'],
  ['Oslo Lima', 'north,south', '', 'Lima@north Oslo@south'],
  ['1 2', '2,1', '', '1@1 2@2'],
  ['1 2', '0,1,2', '', '1@0 2@1'],
  ['Oslo Lima', 'Oslo,Accra', 'nodes: { dcs: [Oslo, Accra] }', 'Lima@Oslo Oslo@Accra'],
])(
  'the nodes %j beside the sites %j and %j are placed as %s',
  async (edges, sites, nodes, places) => {
    expect(await place(edges, sites, nodes)).toBe(places)
  },
)

test('nodes of which only some are named like sites are refused', async () => {
  await expect(place('Oslo Lima', 'Oslo,Accra')).rejects.toThrow(/Lima.*dcs: \[Oslo, Accra\]/)
})

test('thousands of aliases are read', async () => {
  const { links } = await read(
    `nodes: 2\nlinks:\n- link: &shared { loss: 0.1 }\n${'- link: *shared\n'.repeat(2000)}`,
  )
  expect(links.filter(({ link }) => link.loss === 0.1)).toHaveLength(2001)
})

const MATRIX = 'nodes: 2\nlatencies: { file: data }'
const LAUGHS = Array.from({ length: 40 }, (_, i) => `k${i + 1}: &a${i + 1} [*a${i}, *a${i}]`)

test.each([
  ['a gap in both directions', MATRIX, ',a,b\na,,\nb,,'],
  ['a cell that is no time', MATRIX, ',a,b\na,,-1\nb,1,'],
  ['neither nodes nor a file of edges', 'graph: { kind: ring }', ''],
  ['racks without a count', 'nodes: { racks: 2 }', ''],
  [
    'a datacenter without a site',
    'nodes: { count: 2, dcs: [c] }\nlatencies: { file: data }',
    ',a\na,1',
  ],
  ['a missing file', 'nodes: 2\nlatencies: { file: none }', ''],
  [
    'an edge to an unknown node',
    'nodes: [{ name: n1 }]\ngraph: { kind: edges, file: data }',
    'n1 n3',
  ],
  ['aliases that expand too far', `k0: &a0 x\n${LAUGHS.join('\n')}`, ''],
  ['an alias within its anchor', 'nodes: &a [*a]', ''],
  ['a long run that skips nothing', 'nodes: 2\nfaultPhase: 31 d', ''],
])('%s is refused', async (_, yaml, data) => {
  await expect(read(yaml, data)).rejects.toThrow(CommandFailure)
})

test('a trace of a year takes samples only around its events', async () => {
  const scenario = await read(`nodes: 4
settled: true
skipsIdleTime: true
steps:
  - { at: 100 d, fault: { kind: outage, nodes: [n2] } }
  - { at: 101 d, fault: { kind: restart, nodes: [n2] } }
  - { at: 365 d, fault: { kind: crash, nodes: [n3] } }`)
  const run = new MeasuredRun(scenario, 1, { checked: true })
  while (run.step(Infinity)) continue
  const { outcome, recorded, summary } = run.measured
  expect(outcome.violations).toEqual([])
  expect(summary).toMatchObject({ detectionCoverage: 100, arrivalCoverage: 100 })
  expect(summary['steadyBytesPerSecond']).toBeGreaterThan(0)
  expect(recorded.tables.length).toBeLessThan(2000)
  // The bound on false alarms derives from this, and skipped time can have none.
  expect(summary['simulatedMs']).toBeGreaterThan(60_000)
  expect(summary['simulatedMs']).toBeLessThan(3_600_000)
})
