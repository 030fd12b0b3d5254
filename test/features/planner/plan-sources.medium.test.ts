/** Tests that `murmur plan` reads a ring from each kind of source that operators have. */
import { expect, test } from '@jest/globals'
import { Readable } from 'node:stream'
import { Random } from '../../../src/base/random.ts'
import { formatRing } from '../../../src/cli/layout/ring.ts'
import type { RingResponse } from '../../../src/client/api/response-schemas.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import { importRingJson } from '../../../src/features/planner/cli/agent-formats.ts'
import {
  createFailurePlan,
  type FailurePlan,
} from '../../../src/features/planner/cli/plan-failures.ts'
import { createPlanInput } from '../../../src/features/planner/cli/plan-input.ts'
import { FakeContext, nodeStatus } from '../../cli/fake-context.ts'
import { parseCassandraText } from '../../../src/features/planner/cli/cassandra-formats.ts'

interface NodeOwnership {
  readonly name: string
  readonly dc: string
  readonly rack: string
  readonly tokens: number
  readonly effective: number
}

/** Runs `plan ownership` with the text on standard input. */
async function planOwnership(text: string, args = ['--topology', '-']): Promise<NodeOwnership[]> {
  const context = new FakeContext()
  context.input = Readable.from([Buffer.from(text)])
  await buildProgram(context).parseAsync(['plan', 'ownership', '--json', ...args], { from: 'user' })
  return (JSON.parse(context.out.text) as { nodes: NodeOwnership[] }).nodes
}

const QUARTER = 2n ** 62n

const RING: RingResponse = {
  cluster: 'demo',
  clusterId: null,
  epoch: 7,
  digest: null,
  keyspace: 'shop',
  replication: 'SimpleStrategy {1}',
  waitingFor: [],
  clashes: [],
  nodes: [
    { ...nodeStatus(1), tokens: [String(-QUARTER), '0'] },
    { ...nodeStatus(2, { rack: 'a long rack name', liveness: 'down' }), tokens: [String(QUARTER)] },
    { ...nodeStatus(3), tokens: [] },
  ],
}

const RING_OWNERSHIP = [
  { name: 'n1', dc: 'dc1', rack: 'rack1', tokens: 2, effective: 0.75 },
  { name: 'n2', dc: 'dc1', rack: 'a long rack name', tokens: 1, effective: 0.25 },
]

test.each([
  { source: 'murmur ring', text: formatRing(RING, true).join('\n') },
  { source: 'murmur ring in a narrow terminal', text: formatRing(RING, true, 60).join('\r\n') },
  { source: 'murmur ring --json', text: JSON.stringify(RING) },
])('plan reads the tokens and the replication from $source', async ({ text }) => {
  expect(await planOwnership(text)).toMatchObject(RING_OWNERSHIP)
})

test('plan reads the tokens from nodetool status if every node has one', async () => {
  const status = `Datacenter: eu
--  Address   Load    Owns (effective)  Host ID                               Token  Rack
UN  10.0.0.1  70 KiB  75.0%             6d194555-f6eb-41d0-c000-000000000001  -${QUARTER}  r1
DN  10.0.0.2  ?       ?                 6d194555-f6eb-41d0-c000-000000000002  0  r2
`
  expect(await planOwnership(status, ['--topology', '-', '--replication', '1'])).toMatchObject([
    { name: '10.0.0.1', dc: 'eu', rack: 'r1', tokens: 1, effective: 0.75 },
    { name: '10.0.0.2', dc: 'eu', rack: 'r2', tokens: 1, effective: 0.25 },
  ])
})

const NODETOOL_RING = `[root@db1 ~]# nodetool ring

Datacenter: eu
==========
Address    Rack        Status State   Load            Owns                Token
                                                                          ${QUARTER}
10.0.0.1   1a          Up     Normal  1,5 GiB         ?                   -${QUARTER}
10.0.0.2   eu-central-1bDown   Leaving ?               ?                   ${QUARTER}

Datacenter: us
==========
Address    Rack        Status State   Load            Owns                Token

fd00::3    r1          Up     Normal  70.1 KB         100.00%             17

  Warning: "nodetool ring" is used to output all the tokens of a node.
`

const NODETOOL_STATUS = `Datacenter: eu
==============
Status=Up/Down
|/ State=Normal/Leaving/Joining/Moving
--  Address   Load     Tokens  Owns  Host ID                               Rack
UN  10.0.0.1  1.5 GiB  1       ?     6d194555-f6eb-41d0-c000-000000000001  1a
DN  10.0.0.2  ?        1       50.0% 6d194555-f6eb-41d0-c000-000000000002  eu-central-1b
Datacenter: us
==============
--  Address   Load     Tokens  Owns  Host ID                               Rack
UN  fd00::3   7 bytes  1       ?     6d194555-f6eb-41d0-c000-000000000003  r1

Note: Non-system keyspaces don't have the same replication settings
`

const PROPERTIES = String.raw`# Address=Datacenter:Rack
10.0.0.1=eu:1a
10.0.0.2 = eu:eu-central-1b

fd00\:\:3=us:r1
default=eu:1a
`

test.each([
  { source: 'nodetool ring', text: NODETOOL_RING, args: [] },
  { source: 'nodetool status', text: NODETOOL_STATUS, args: [] },
  { source: 'cassandra-topology.properties', text: PROPERTIES, args: ['--num-tokens', '1'] },
])('plan reads the nodes from $source', async ({ text, args }) => {
  const nodes = await planOwnership(text, ['--topology', '-', '--replication', 'eu=2', ...args])
  expect(nodes).toMatchObject([
    { name: '10.0.0.1', dc: 'eu', rack: '1a', tokens: 1, effective: 1 },
    { name: '10.0.0.2', dc: 'eu', rack: 'eu-central-1b', tokens: 1, effective: 1 },
    { name: 'fd00::3', dc: 'us', rack: 'r1', tokens: 1, effective: 0 },
  ])
})

test('properties after a shell prompt are refused with the line of the prompt', () => {
  expect(() => parseCassandraText(`\n[root@db1 conf]# cat it\n${PROPERTIES}`)).toThrow(/^line 2 /)
})

test.each([
  { source: 'nodetool ring', text: NODETOOL_RING },
  { source: 'nodetool status', text: NODETOOL_STATUS },
  { source: 'murmur ring', text: formatRing(RING, true).join('\n') },
])('plan reads $source with the spaces of a web page', async ({ text }) => {
  const expected = await planOwnership(text)
  for (const space of ['\u00a0', '\u2007', '\u202f'])
    expect(await planOwnership(text.replaceAll(' ', space))).toEqual(expected)
})

function formatStatus(tokenCounts: readonly number[]): string {
  const rows = tokenCounts.map((count, i) => `UN  10.0.0.${i}  ?  ${count}  ?  id  r1`)
  return ['--  Address  Load  Tokens  Owns  Host ID  Rack', ...rows].join('\n')
}

async function runPlan(text: string, args: readonly string[]): Promise<unknown> {
  const context = new FakeContext()
  context.input = Readable.from([Buffer.from(text)])
  await buildProgram(context).parseAsync(['plan', ...args, '--json', '--topology', '-'], {
    from: 'user',
  })
  return JSON.parse(context.out.text)
}

test('a node of a table is meant to own in proportion to its tokens', async () => {
  const plan = await runPlan(formatStatus([16, 16, 16, 32]), ['ownership', '--replication', '2'])
  expect(plan).toMatchObject({
    nodes: [0.4, 0.4, 0.4, 0.8].map((share) => ({ effective: expect.closeTo(share, 1) })),
    warnings: [],
    assumptions: [{ code: 'tokens.unknown' }, { code: 'weights.inferred' }],
  })
})

/** Four nodes with one token each. `states` are the columns Status and State of the last one. */
function formatRingTable(states: string): string {
  const rows = [-2n, -1n, 0n, 1n].map(
    (quarters, i) =>
      `10.0.0.${i}  r1  ${i === 3 ? states : 'Up  Normal'}  ?  ?  ${quarters * QUARTER + 1n}`,
  )
  return ['Address  Rack  Status  State  Load  Owns  Token', ...rows].join('\n')
}

test('a node that a table shows as down counts as failed', async () => {
  const planFailures = (states: string, factor: string) =>
    runPlan(formatRingTable(states), ['failures', '--replication', factor])
  expect(await planFailures('Up  Normal', '3')).toMatchObject({
    down: [],
    failures: [],
    assumptions: [{ code: 'nodes.healthy' }, { code: 'voters.predicted' }],
  })
  const stopsQuorum = { keyspaces: [{ levels: ['QUORUM'] }] }
  expect(await planFailures('Down  Normal', '3')).toMatchObject({
    down: ['10.0.0.3'],
    stopped: { stopsRingChanges: false, keyspaces: [] },
    failures: [0, 1, 2].map((i) => ({
      name: `10.0.0.${i}`,
      stopsRingChanges: true,
      ...stopsQuorum,
    })),
  })
  expect(await planFailures('Down  Normal', '2')).toMatchObject({ stopped: stopsQuorum })
})

test('the loss of named nodes or of a rack stops what their being down would', async () => {
  const plan = (states: string, ...args: string[]) =>
    runPlan(formatRingTable(states), ['failures', '--replication', '2', ...args])
  const { stopped, failures } = (await plan('Down  Normal')) as FailurePlan
  expect(await plan('Up  Normal', '--node', '10.0.0.3')).toMatchObject({
    down: [],
    lost: ['10.0.0.3'],
    stopped,
    failures,
  })
  await expect(plan('Up  Normal', '--node', 'r1')).rejects.toMatchObject({ exitCode: 2 })

  const nodes = ['eu/r1', 'eu/r1', 'eu/r2', 'us/r1'].map((location, i) => {
    const [dc, rack] = location.split('/')
    return { name: `n${i}`, dc, rack, tokens: 4 }
  })
  const topology = { strategy: 'NetworkTopologyStrategy', replication: { eu: 2, us: 1 }, nodes }
  const loseRack = (rack: string) => runPlan(JSON.stringify(topology), ['failures', '--rack', rack])
  expect(await loseRack('eu/r1')).toMatchObject({ lost: ['n0', 'n1'] })
  expect(await loseRack('r2')).toMatchObject({ lost: ['n2'] })
  for (const rack of ['r1', 'r3'])
    await expect(loseRack(rack)).rejects.toMatchObject({ exitCode: 2 })
})

test.each([
  { state: 'Joining', owners: 3, code: 'nodes.joining' },
  { state: 'Leaving', owners: 4, code: 'nodes.changing' },
])('a plan starts from the ring before a node was $state', async ({ state, owners, code }) => {
  expect(await runPlan(formatRingTable(`Up  ${state}`), ['ownership'])).toMatchObject({
    nodes: Array<object>(owners).fill({}),
    assumptions: [{ code: 'replication.assumed' }, { code, nodes: ['10.0.0.3'] }],
  })
})

test("a change names the down nodes that it streams from, and the agents' default rate", async () => {
  const change = ['change', '--replication', '1', '--remove', '10.0.0.3', '--data', '128MiB']
  expect(await runPlan(formatRingTable('Down  Normal'), change)).toMatchObject({
    seconds: 1,
    assumptions: [
      { code: 'nodes.down', nodes: ['10.0.0.3'] },
      { code: 'streaming.rate', bytesPerSecond: 32 * 2 ** 20 },
    ],
  })
})

const EXTERNAL_STORE = { state: 'up', address: null } as const
const RING_WITH_ROWS = { ...RING, nodes: RING.nodes.map((node) => ({ ...node, load: 0 })) }
const RING_WITH_EXTERNAL_STORES = {
  ...RING,
  nodes: RING_WITH_ROWS.nodes.map((node) => ({ ...node, store: EXTERNAL_STORE })),
}
const TOPOLOGY = {
  strategy: 'SimpleStrategy',
  replication: 1,
  nodes: RING.nodes.slice(0, 2).map(({ name, dc, rack, tokens }) => ({ name, dc, rack, tokens })),
}

test.each([
  { source: 'a ring of agents', json: RING_WITH_ROWS, flags: [], reads: 1.25 },
  { source: 'a ring without stores', json: RING, flags: [], reads: 1 },
  { source: 'a topology file', json: TOPOLOGY, flags: [], reads: 1.25 },
  { source: 'a ring with external stores', json: RING_WITH_EXTERNAL_STORES, flags: [], reads: 1 },
  { source: 'a ring with --rate', json: RING_WITH_ROWS, flags: ['--rate', '32MiB/s'], reads: 1 },
])('in $source, a sender is charged $reads times for a row', async ({ json, flags, reads }) => {
  const change = ['change', '--remove', 'n1', '--data', '512MiB', ...flags]
  expect(await runPlan(JSON.stringify(json), change)).toMatchObject({
    bytes: 384 * 2 ** 20,
    seconds: 12 * reads,
    assumptions: [
      ...(json === TOPOLOGY ? [] : [{ code: 'nodes.down' }]),
      { code: 'streaming.rate', bytesPerSecond: 32 * 2 ** 20 },
      ...(reads > 1 ? [{ code: 'streaming.verified' }] : []),
    ],
  })
})

test('a node that is replaced verifies nothing, even if the topology does not show it as down', async () => {
  const change = ['change', '--replace', 'n1=n9', '--data', '128MiB']
  expect(await runPlan(JSON.stringify(TOPOLOGY), change)).toMatchObject({
    bytes: 96 * 2 ** 20,
    seconds: 3,
  })
})

test.each([
  {
    change: 'a join to three nodes',
    size: 3,
    factor: 3,
    args: ['--add', 'n9:dc1:r1'],
    share: 3 / 4,
  },
  { change: 'a join to one node', size: 1, factor: 3, args: ['--add', 'n9:dc1:r1'], share: 5 / 4 },
  {
    change: 'a replacement of one of two nodes',
    size: 2,
    factor: 2,
    args: ['--replace', 'n0=n9'],
    share: 5 / 4,
  },
  { change: 'a second replica', size: 2, factor: 1, args: ['--rf', '2'], share: 5 / 8 },
  { change: 'a third replica', size: 3, factor: 2, args: ['--rf', '3'], share: 1 / 2 },
])(
  'in $change, the busiest node receives or reads $share of the data',
  async ({ size, factor, args, share }) => {
    const nodes = Array.from({ length: size }, (_, i) => ({
      name: `n${i}`,
      dc: 'dc1',
      rack: 'r1',
      tokens: 16,
    }))
    const topology = JSON.stringify({ ...TOPOLOGY, replication: factor, nodes })
    const { seconds } = (await runPlan(topology, ['change', ...args, '--data', '32GiB'])) as {
      seconds: number
    }
    expect(seconds / 1024).toBeCloseTo(share, 1)
  },
)

test('for unknown tokens, the JSON keeps its released figures, names the assumption and advises nothing', async () => {
  const table = formatStatus([1, 1, 1, 1, 1])
  const noVerdict = { warnings: [], assumptions: [{ code: 'tokens.unknown' }] }
  expect(await runPlan(table, ['ownership', '--replication', '1'])).toMatchObject({
    ...noVerdict,
    imbalance: expect.any(Number),
    groups: [{ fullest: expect.any(String), ratio: expect.any(Number) }],
  })
  const change = ['change', '--replication', '1', '--remove', '10.0.0.0']
  expect(await runPlan(table, change)).toMatchObject({
    ...noVerdict,
    imbalance: { before: expect.any(Number), after: expect.any(Number) },
  })
})

test('the flags of a plan can name a datacenter with = in its name', async () => {
  const table = `Datacenter: a=b\n${formatRingTable('Up  Normal')}`
  const plan = await runPlan(table, ['change', '--replication', 'a=b=1', '--rf', 'a=b=2'])
  expect(plan).toMatchObject({ moved: expect.closeTo(1) })
})

test('the ring of an older agent has its replication only as a description', async () => {
  const nodes = RING.nodes.map((node) => ({ ...node, dc: 'a=b', rack: 'r1' }))
  const ring = { ...RING, nodes, replication: 'NetworkTopologyStrategy {a=b=2, retired=1}' }
  expect(await runPlan(JSON.stringify(ring), ['ownership'])).toMatchObject({
    nodes: [{ effective: 1 }, { effective: 1 }],
    warnings: [{ kind: 'rf-unreachable', about: 'retired' }],
  })
})

test.each([
  { flags: ['--add', 'new:dc1:r1'], tokens: 256, weight: 1 },
  { flags: ['--add', 'new:dc1:r1:0.5'], tokens: 128, weight: 0.5 },
  { flags: ['--add', 'new:dc1:r1', '--tokens', '128'], tokens: 128, weight: 0.5 },
])(
  '$flags beside nodes of 256 tokens adds a node with $tokens',
  async ({ flags, tokens, weight }) => {
    const plan = await runPlan(formatStatus(Array<number>(6).fill(256)), ['change', ...flags])
    const effective = expect.closeTo((3 * weight) / (6 + weight), 1)
    expect(plan).toMatchObject({
      nodes: expect.arrayContaining([
        expect.objectContaining({
          name: 'new',
          after: expect.objectContaining({ tokens, effective }),
        }),
      ]),
      warnings: [],
    })
  },
)

test('a topology file can give token counts beside token lists', async () => {
  const nodes = [
    { name: 'a', tokens: ['0'] },
    { name: 'b', tokens: 8 },
    { name: 'c', dc: 'dc2', tokens: 4 },
  ]
  const file = { strategy: 'NetworkTopologyStrategy', replication: { dc1: 1, dc2: 1 }, nodes }
  const planned = await planOwnership(JSON.stringify(file))
  expect(planned.map(({ tokens }) => tokens)).toEqual([1, 8, 4])
})

test.each([
  { fault: 'a cut row', line: 7, text: NODETOOL_RING.replace(/Normal {2}1,5.*/, '') },
  { fault: 'a missing last row', line: 6, text: NODETOOL_RING.replace(/10\.0\.0\.2.*\n/, '') },
  { fault: 'a 127-bit token', line: 14, text: NODETOOL_RING.replace(/17$/m, String(2n ** 126n)) },
  { fault: 'a node without a rack', line: 3, text: PROPERTIES.replace(':eu-central-1b', '') },
])('plan rejects $fault and names line $line', async ({ text, line }) => {
  await expect(planOwnership(text)).rejects.toMatchObject({
    exitCode: 2,
    message: expect.stringContaining(`line ${line} `),
  })
})

const STATUS_HEADER = '--  Address  Load  Tokens  Owns  Host ID  Rack'
const RING_HEADER = 'Address  Rack  Status  State  Load  Owns  Token'

test('plan reads a node with any two state letters, and omits the one that is joining', async () => {
  const letters = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ?'.split('')
  const rows = letters.map(
    (letter, i) => `${letter}${letters.at(-i)}  10.0.0.${i}  ?  1  ?  id  r1`,
  )
  expect(await planOwnership([STATUS_HEADER, ...rows].join('\n'))).toHaveLength(letters.length - 1)
})

test.each([
  { table: 'in colour', text: `\u001b[1m${RING_HEADER}\u001b[0m\na  r1  Up  Normal  ?  ?  5` },
  { table: 'with another state', text: `${RING_HEADER}\na  Rack One  Excluded  Stopped  ?  ?  5` },
  {
    table: 'by name',
    text: '--  Name  Load  Tokens  Owns  Host ID  Rack  Address\nUN  a  ?  1  ?  id  r1  b:1',
  },
])('plan reads a table $table', async ({ text }) => {
  expect(await planOwnership(text)).toMatchObject([{ name: 'a', tokens: 1 }])
})

test.each([
  {
    fault: 'an unknown column',
    text: `Datacenter: eu\n${RING_HEADER}  Zone\na  r1  Up  Normal  ?  ?  5  z`,
  },
  { fault: 'no header', text: 'Datacenter: eu\nUN  10.0.0.1  1 MiB  16  ?  id  r1' },
])('plan names the line of a table with $fault', async ({ text }) => {
  await expect(planOwnership(text)).rejects.toThrow(/: line 2 .*header/)
})

test('failures of known keyspaces do not rest on the replication that an older agent assumes', () => {
  const factors = [{ dc: 'dc1', replicas: 3, assumed: true }]
  const ring = importRingJson({ ...RING, ownershipBasis: { keyspace: null, factors } })
  const keyspaces = [{ name: 'shop', replication: { dc1: '1' } }]
  const cluster = {
    featureLevel: 7,
    keyspaces,
    changingKeyspaces: [],
    hostIds: [],
    balanceKeyspace: undefined,
    quorums: undefined,
  }
  const input = createPlanInput({ kind: 'ring', name: 'the ring', ring, cluster }, {})
  expect(createFailurePlan(input).assumptions).toEqual([
    { code: 'nodes.healthy' },
    { code: 'voters.predicted' },
  ])
})

const PLAN_COMMANDS = ['replicas', 'ownership', 'failures', 'change --rebalance']

/** The nodes have one token each, at drawn positions. */
function drawNodes(random: Random) {
  return Array.from({ length: 8 + random.int(5) }, (_, i) => ({
    name: `10.0.0.${i}`,
    dc: i < 4 ? 'eu' : 'us',
    rack: `r${random.int(2)}`,
    tokens: [String(BigInt(random.int(2 ** 30) - 2 ** 29) * 2n ** 34n)],
  }))
}

function formatOwnsTable(
  format: 'ring' | 'status',
  nodes: ReturnType<typeof drawNodes>,
  shares: readonly number[],
): string {
  const header =
    format === 'ring'
      ? 'Address  Rack  Status  State  Load  Owns  Token'
      : '--  Address  Load  Tokens  Owns (effective)  Host ID  Rack'
  const sections = nodes.map(({ name, dc, rack, tokens }, i) => {
    const percent = 100 * (shares[i] ?? NaN)
    const row =
      format === 'ring'
        ? `${name}  ${rack}  Up  Normal  1 GiB  ${percent.toFixed(2)}%  ${tokens.join()}`
        : `UN  ${name}  1 GiB  1  ${percent.toFixed(1).replace('.', ',')}%  id  ${rack}`
    return `Datacenter: ${dc}\n${header}\n${row}`
  })
  return sections.join('\n')
}

test.each(['1', '2', '3', 'eu=2,us=4', 'us=2', 'simple:1', 'simple:3'])(
  'a plan agrees with the column Owns of the replication %s, or says that it does not',
  async (replication) => {
    const nodes = drawNodes(Random.from(replication.length))
    const unknown = formatOwnsTable('ring', nodes, []).replaceAll('NaN%', '?')
    const real = await planOwnership(unknown, ['--topology', '-', '--replication', replication])
    const shares = nodes.map(
      ({ name }) => real.find((each) => each.name === name)?.effective ?? NaN,
    )
    expect(await planOwnership(formatOwnsTable('ring', nodes, shares))).toEqual(real)
    for (const format of ['ring', 'status'] as const) {
      const listCodes = async (...flags: string[]): Promise<string[]> => {
        const plan = await runPlan(formatOwnsTable(format, nodes, shares), ['ownership', ...flags])
        const { assumptions } = plan as { assumptions: { code: string }[] }
        return assumptions
          .map(({ code }) => code)
          .filter((code) => /^(owns|replication)/.test(code))
      }
      expect(await listCodes()).toEqual([
        replication === '3' ? 'replication.assumed' : 'replication.inferred',
      ])
      expect(await listCodes('--replication', replication)).toEqual([])
      expect(await listCodes('--replication', '4')).toEqual(['owns.differs'])
    }
  },
)

test.each(PLAN_COMMANDS)(
  'plan %s says so if no replication gives the shares of the column Owns',
  async (command) => {
    const table = formatRingTable('Up  Normal').replace('?  ?', '?  12.50%')
    expect(await runPlan(table, command.split(' '))).toMatchObject({
      assumptions: expect.arrayContaining([
        expect.objectContaining({ code: 'owns.differs', nodes: ['10.0.0.0'] }),
      ]),
    })
  },
)

test('the primary shares of a status without a keyspace say nothing about the replication', async () => {
  const table = formatStatus([4, 4, 4, 4]).replaceAll('?  id', '25.0%  id')
  expect(await runPlan(table, ['ownership'])).toMatchObject({
    assumptions: [{ code: 'tokens.unknown' }, { code: 'replication.assumed' }],
  })
})

test("plan takes ScyllaDB's unknown token counts from --num-tokens", async () => {
  const status = `-- Address  Load     Tokens Owns Host ID Rack
UN 10.0.0.1 40.10 GB ?      ?    id1     r1
DN 10.0.0.2 ?        ?      ?    id2     r2
DN 10.0.0.3 ?        8      ?    id3     r3`
  expect(await planOwnership(status, ['--topology', '-', '--num-tokens', '4'])).toMatchObject([
    { rack: 'r1', tokens: 4 },
    { rack: 'r2', tokens: 4 },
    { rack: 'r3', tokens: 8 },
  ])
})

test.each(PLAN_COMMANDS)(
  'plan %s warns of a replication that the ring cannot meet',
  async (command) => {
    expect(
      await runPlan(formatRingTable('Up  Normal'), [...command.split(' '), '--replication', '5']),
    ).toMatchObject({
      warnings: [{ kind: 'rf-unreachable' }],
    })
  },
)
