/**
 * Tests snapshots with real agents: a five-node cluster is saved with one node down, destroyed, and
 * restored into three nodes.
 */
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  jest,
  test,
} from '@jest/globals'
import { mkdtempSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { createGrant } from '../../../../src/features/security/api/grants.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { ALL_KEYS } from '../../../../src/base/storage.ts'
import { sample } from '../../../harness/soak.ts'
import { until } from '../../../harness/until.ts'
import { FakeContext } from '../../../cli/fake-context.ts'

const ROWS = 300
/** A key that begins with a byte order mark. */
const BOM_KEY = encodeURIComponent('\ufeffk0')
const LONG_VALUE = '\u0001'.repeat(200_000)

let folder = ''
/** The running agents. */
const agents: Agent[] = []

/** Starts five nodes with two keyspaces, a setting and 302 rows. */
async function bootstrapFilledCluster(): Promise<void> {
  await bootstrapCluster('old', 5)
  await runOrThrow('keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
  await runOrThrow('keyspace', 'create', 'empty', '--replication', 'simple:2', '--wait')
  await runOrThrow('config', 'set', 'autoReplaceAfter', '7200', '--wait')
  const lines = Array.from({ length: ROWS }, (_, i) => `k${i},v${i}`)
  writeFileSync(join(folder, 'rows.csv'), lines.join('\n'))
  await runOrThrow('kv', 'import', 'shop', 'rows.csv')
  await runOrThrow('kv', 'delete', 'shop', 'k0')
  await runOrThrow('kv', 'put', 'shop', 'k1', 'changed')
  const bytes = { method: 'PUT', body: Uint8Array.of(255, 0, 254) }
  expect((await fetch(`http://${getApi()}/v1/kv/shop/bytes`, bytes)).status).toBe(200)
  // This key must stay distinct from k0, which was deleted.
  const bomResponse = await fetch(`http://${getApi()}/v1/kv/shop/${BOM_KEY}`, {
    method: 'PUT',
    body: 'x',
  })
  expect(bomResponse.status).toBe(200)
  expect(
    (await fetch(`http://${getApi()}/v1/kv/shop/long`, { method: 'PUT', body: LONG_VALUE })).ok,
  ).toBe(true)
}

function createFolder(): void {
  folder = mkdtempSync(join(tmpdir(), 'murmur-snapshot-'))
}

async function cleanUp(): Promise<void> {
  await stopAgents()
  rmSync(folder, { recursive: true, force: true })
}

/** Starts a cluster with the key-value store enabled. Commands go to its first agent. */
async function bootstrapCluster(cluster: string, count: number): Promise<void> {
  for (let i = 1; i <= count; i++) {
    const addresses = {
      bind: '127.0.0.1:0',
      api: '127.0.0.1:0',
      dataDir: join(folder, `${cluster}${i}`),
    }
    const seeds = agents.slice(0, 1).map(({ address }) => address)
    const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100 }
    const settings = { name: `${cluster}${i}`, cluster, kv: true, minFreeDisk: 1, expect: count }
    agents.push(await runAgent(configurationOf({ ...settings, ...addresses, ...timing, seeds })))
  }
  const isSettled = (agent: Agent): boolean => {
    const { nodes, epoch, settled } = agent.node.status(agent.now())
    return epoch !== null && settled && nodes.length === count
  }
  await until(() => agents.every(isSettled), `a ring of ${count}`)
}

/** Counts the nodes that the first agent sees as down. */
function countDownNodes(): number {
  const [first] = agents
  const nodes = first?.node.status(first.now()).nodes ?? []
  return nodes.filter(({ liveness }) => liveness === 'down').length
}

async function stopAgents(count = agents.length): Promise<void> {
  await Promise.all(agents.splice(-count, count).map((agent) => agent.stop('now')))
}

const getApi = (): string => agents[0]?.api ?? ''

async function runCommand(
  ...args: readonly string[]
): Promise<{ code: number; context: FakeContext }> {
  const context = new FakeContext()
  context.cwd = folder
  return { code: await runCli(args, context), context }
}

async function runOrThrow(...args: readonly string[]): Promise<string> {
  const { code, context } = await runCommand(...args, '--api', getApi())
  if (code !== 0) throw new Error(`murmur ${args.join(' ')}: ${context.err.text}`)
  return context.out.text
}

/** Builds a snapshot file with gzip level 0, so that tests can find and alter its text. */
function createSnapshotFile(config: object, ...rows: readonly string[][]): Buffer {
  const header = { snapshot: 1, cluster: 'old', at: '2026-03-01T08:32:12Z', epoch: 1, members: 1 }
  const lines = [{ ...header, away: [], keyspaces: [], config }, ...rows, { rows: rows.length }]
  return gzipSync(lines.map((line) => `${JSON.stringify(line)}\n`).join(''), { level: 0 })
}

/** Saves all.snapshot with one node down, and restores it into a new cluster of three. */
async function expectRestoreOfEveryRow(): Promise<void> {
  await stopAgents(1)
  await until(() => countDownNodes() === 1, 'one is down')
  const synced: number[] = []
  const handle = await open(folder)
  const syncHandle = jest
    .spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync')
    .mockImplementation(async function (this: FileHandle) {
      synced.push((await this.stat()).ino)
    })
  await handle.close()
  expect(await runOrThrow('snapshot', 'save', 'all.snapshot')).toMatch(
    /^302 rows saved to all\.snapshot \(.* KiB\)\.\n$/,
  )
  syncHandle.mockRestore()
  const inodes = [join(folder, 'all.snapshot'), folder].map((path) => statSync(path).ino)
  expect(synced).toEqual(expect.arrayContaining(inodes))
  expect(statSync(join(folder, 'all.snapshot')).mode & 0o777).toBe(0o600)
  await stopAgents()
  await bootstrapCluster('new', 3)
  expect(await runOrThrow('snapshot', 'restore', 'all.snapshot')).toBe(
    'Created keyspace empty.\nCreated keyspace shop.\nSet autoReplaceAfter to 7200.\n302 rows written.\n',
  )
  const fetchRow = async (key: string): Promise<unknown> =>
    (await fetch(`http://${getApi()}/v1/kv/shop/${key}`)).json()
  expect(await fetchRow('k0')).toMatchObject({ found: false })
  expect(await fetchRow(BOM_KEY)).toMatchObject({ value: 'x' })
  expect(await fetchRow('k1')).toMatchObject({ value: 'changed' })
  expect(await fetchRow('k299')).toMatchObject({ value: 'v299' })
  expect(await fetchRow('bytes')).toMatchObject({ value: '/wD+', encoding: 'base64' })
  expect(await fetchRow('long')).toMatchObject({ value: LONG_VALUE })
  expect(JSON.parse(await runOrThrow('keyspace', 'list', '--json'))).toMatchObject([
    { name: 'empty', replication: 'SimpleStrategy {2}' },
    { name: 'shop', replication: 'NetworkTopologyStrategy {dc1=3}' },
  ])
  // A second restore only rewrites the rows.
  expect(await runOrThrow('snapshot', 'restore', 'all.snapshot', '--keyspace', 'shop')).toBe(
    '302 rows written.\n',
  )
}

/** `snapshot list` must print the contents of all.snapshot, and report its truncation. */
async function expectListOfContents(): Promise<void> {
  const file = join(folder, 'all.snapshot')
  const { code, context } = await runCommand('snapshot', 'list', 'all.snapshot')
  expect(code).toBe(0)
  expect(context.out.text).toMatch(
    /all\.snapshot {2}old {6}.* 5, without old5 {2}yes +empty 0, shop 302\n$/,
  )
  const lines = gunzipSync(readFileSync(file)).toString().trimEnd().split('\n')
  expect(lines.at(-1)).toBe('{"rows":302}')
  truncateSync(file, 3000)
  const cut = await runCommand('snapshot', 'list', 'all.snapshot')
  expect([cut.code, cut.context.err.text]).toEqual([1, expect.stringContaining('truncated')])
}

/** Stops two of three nodes. `snapshot save` must then fail without --partial. */
async function expectSaveNeedsPartial(): Promise<void> {
  await stopAgents(2)
  await until(() => countDownNodes() === 2, 'two are down')
  const { code, context } = await runCommand('snapshot', 'save', 'less.snapshot', '--api', getApi())
  expect([code, context.err.text]).toEqual([
    1,
    expect.stringMatching(/^murmur: .* empty, shop .* new2, new3\b.* --partial/),
  ])
  expect(await runOrThrow('snapshot', 'save', 'less.snapshot', '--partial')).toContain(
    '302 rows saved',
  )
  const listed = await runCommand('snapshot', 'list', 'less.snapshot')
  expect(listed.context.out.text).toContain(
    'empty 0 (some may be missing), shop 302 (some may be missing)',
  )
}

describe('saving a snapshot', () => {
  beforeEach(createFolder)
  afterEach(cleanUp)

  test('a snapshot restores every row into a smaller cluster, which needs --partial to save without a quorum', async () => {
    await bootstrapFilledCluster()
    await expectRestoreOfEveryRow()
    await expectListOfContents()
    await expectSaveNeedsPartial()
    const keyspaces = [{ name: 'shop', replication: { dc1: '3' } }]
    const head = { snapshot: 1, cluster: 'old', at: '2026-03-01T08:32:12Z', epoch: 1, members: 1 }
    const lines = [{ ...head, away: [], keyspaces, config: {} }, ['shop', 'k', 'v'], { rows: 1 }]
    writeFileSync(
      join(folder, 'a.snapshot'),
      gzipSync(lines.map((each) => `${JSON.stringify(each)}\n`).join('')),
    )
    await expect(runOrThrow('snapshot', 'restore', 'a.snapshot')).rejects.toThrow(
      'Nothing was restored',
    )
  })

  test.each([
    ['the agent has no store', { kv: false }, {}, 'rows,operate', '--kv'],
    [
      'a keyspace does not fit',
      { kv: true },
      { replication: { fra1: '3' } },
      'rows,operate',
      'fra1',
    ],
    [
      'a setting is invalid',
      { kv: true },
      { config: { batchWindow: 'long' } },
      'rows,operate',
      'batchWindow',
    ],
    ['the API token may not write rows', { kv: true }, {}, 'operate', 'rows,operate'],
  ])('a restore changes nothing if %s', async (_, store, flaw, roles, named) => {
    const { token, line } = createGrant('alice', roles)
    const tokensFile = join(folder, 'tokens')
    const tokenFile = join(folder, 'token')
    writeFileSync(tokensFile, line)
    writeFileSync(tokenFile, token)
    const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, 'alone') }
    const agent = await runAgent(configurationOf({ ...addresses, ...store, tokensFile, expect: 1 }))
    agents.push(agent)
    await until(() => agent.node.status(agent.now()).epoch !== null, 'a ring')
    const { replication, config } = { replication: { dc1: '1' }, config: {}, ...flaw }
    const keyspaces = [
      { name: 'first', replication: { dc1: '1' } },
      { name: 'second', replication },
    ]
    const head = { snapshot: 1, cluster: 'old', at: '2026-03-01T08:32:12Z', epoch: 1, members: 1 }
    const lines = [{ ...head, away: [], keyspaces, config }, ['first', 'k', 'v'], { rows: 1 }]
    const text = lines.map((each) => `${JSON.stringify(each)}\n`).join('')
    writeFileSync(join(folder, 'a.snapshot'), gzipSync(text))
    const requests: unknown[] = []
    agent.on('ring.intended', (event) => requests.push(event))

    process.env['MURMUR_TOKEN_FILE'] = tokenFile
    const { code, context } = await runCommand(
      'snapshot',
      'restore',
      'a.snapshot',
      '--api',
      getApi(),
    )
    delete process.env['MURMUR_TOKEN_FILE']
    expect([code, context.err.text, requests]).toEqual([1, expect.stringContaining(named), []])
  })

  test('a snapshot records that it lacks corrupt rows, and stays readable by released CLIs', async () => {
    const engine = new MemoryStorage()
    const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, 'alone') }
    const settings = configurationOf({ ...addresses, kv: true, minFreeDisk: 1, expect: 1 })
    const agent = await runAgent(settings, { storage: () => engine })
    agents.push(agent)
    await until(() => agent.node.status(agent.now()).epoch !== null, 'a ring')
    await runOrThrow('keyspace', 'create', 'shop', '--replication', 'simple:1', '--wait')
    await runOrThrow('kv', 'put', 'shop', 'good', '1')
    await runOrThrow('kv', 'put', 'shop', 'broken', '2')
    for await (const batch of engine.scan(ALL_KEYS))
      for (const { key } of batch.filter((row) => Buffer.from(row.key).includes('broken')))
        await engine.write([{ key, value: Buffer.from('not what was written') }])

    // Released CLIs accept only this exact trailer in a response, and stop reading a file at it.
    const response = await fetch(`http://${getApi()}/v1/snapshot?partial=true`)
    expect(await response.text()).toMatch(/\n\["shop","good","1"\]\n\{"rows":1\}\n$/)
    await runOrThrow('snapshot', 'save', 'damaged.snapshot', '--partial')
    const text = gunzipSync(readFileSync(join(folder, 'damaged.snapshot'))).toString()
    expect(text).toContain('\n["shop","good","1"]\n{"rows":1}\n')

    expect(await runOrThrow('snapshot', 'restore', 'damaged.snapshot')).toContain(
      'shop may be missing',
    )
    const { context } = await runCommand('snapshot', 'list', 'damaged.snapshot', '--json')
    expect(JSON.parse(context.out.text)).toMatchObject([{ short: ['shop'] }])
  })
})

// These tests share a cluster. Each writes only rows, settings and files of its own.
describe('restoring a snapshot', () => {
  beforeAll(async () => {
    createFolder()
    await bootstrapCluster('new', 3)
    await runOrThrow('keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
    await runOrThrow('kv', 'put', 'shop', 'k2', 'v2')
  })
  afterAll(cleanUp)

  test('a restore into other datacenters succeeds after running the suggested command', async () => {
    const header = {
      snapshot: 1,
      cluster: 'far',
      at: '2026-03-01T08:32:12.000Z',
      epoch: 1,
      members: 1,
    }
    const keyspaces = [{ name: 'far', replication: { fra1: '3' } }]
    const lines = [{ ...header, away: [], keyspaces, config: {} }, ['far', 'k', 'v'], { rows: 1 }]
    const text = lines.map((line) => `${JSON.stringify(line)}\n`).join('')
    writeFileSync(join(folder, 'far.snapshot'), gzipSync(text))
    const { context } = await runCommand('snapshot', 'restore', 'far.snapshot', '--api', getApi())
    const [, create = ''] = /fra1.*`murmur (.*)`/.exec(context.err.text) ?? []
    await runOrThrow(...create.replace('DC=N', 'dc1=2').split(' '), '--wait')
    expect(await runOrThrow('snapshot', 'restore', 'far.snapshot')).toBe('1 rows written.\n')
    await runOrThrow('keyspace', 'drop', 'far', '--wait')
  })

  test('restore applies more settings than an agent can submit at once', async () => {
    const values = [
      ...Array<string>(3).fill('x'.repeat(12_000)),
      ...Array<string>(sample(300, 3)).fill('1'),
    ]
    const config = Object.fromEntries(values.map((value, i) => [`app.s${i}`, value]))
    writeFileSync(join(folder, 'set.snapshot'), createSnapshotFile(config))
    await runOrThrow('snapshot', 'restore', 'set.snapshot')
    expect(agents[0]?.settings()).toMatchObject(config)
  })

  test('restore writes nothing from a file with a corrupt byte', async () => {
    const filling = Array.from({ length: 3000 }, (_, i) => ['shop', `more${i}`, 'x'.repeat(100)])
    const bytes = createSnapshotFile({}, ['shop', 'k2', 'right'], ...filling)
    bytes.write('s', bytes.indexOf('right'))
    writeFileSync(join(folder, 'bit.snapshot'), bytes)
    const { context } = await runCommand('snapshot', 'restore', 'bit.snapshot', '--api', getApi())
    expect(context.err.text).toContain('is corrupt')
    expect(await runOrThrow('kv', 'get', 'shop', 'k2')).toBe('v2\n')
  })

  test.each([
    ['within the gzip stream', (bytes: Buffer) => bytes.subarray(0, bytes.indexOf('third'))],
    ['and then recompressed', (bytes: Buffer) => gzipSync(gunzipSync(bytes).subarray(0, -20))],
  ])('restore writes the complete rows of a file truncated %s', async (name, cut) => {
    const bytes = createSnapshotFile(
      {},
      ['shop', 'cut1', name],
      ['shop', 'cut2', name],
      ['shop', 'cut3', 'third'],
    )
    writeFileSync(join(folder, 'cut.snapshot'), cut(bytes))
    const { code, context } = await runCommand(
      'snapshot',
      'restore',
      'cut.snapshot',
      '--api',
      getApi(),
    )
    expect([code, context.out.text]).toEqual([1, '2 rows written.\n'])
    expect(context.err.text).toContain('truncated after 2 rows')
    expect(await runOrThrow('kv', 'get', 'shop', 'cut2')).toBe(`${name}\n`)
    for (const key of ['cut1', 'cut2']) await runOrThrow('kv', 'delete', 'shop', key)
  })

  test('corruption is detected if the checksum is in a later chunk than the last line', async () => {
    /** Files are read in chunks of this size. The gzip checksum and length are the last 8 bytes. */
    const chunkBytes = 64 * 1024
    const createFileWithValue = (length: number): Buffer =>
      createSnapshotFile({}, ['shop', 'k', 'x'.repeat(length)])
    const near = chunkBytes - 1000
    const bytes = [-5, 0, 5]
      .map((headers) =>
        createFileWithValue(near + chunkBytes + 8 - createFileWithValue(near).length + headers),
      )
      .find(({ length }) => length === chunkBytes + 8)
    bytes?.write('y', 1000)
    writeFileSync(join(folder, 'late.snapshot'), bytes ?? '')
    const { context } = await runCommand('snapshot', 'list', 'late.snapshot')
    expect(context.err.text).toContain('is corrupt')
  })

  test("restore and import write 200 KB values under the key '..' and under a 20 KB key", async () => {
    const keys = ['..', 'k'.repeat(20_000)]
    writeFileSync(
      join(folder, 'odd.snapshot'),
      createSnapshotFile({}, ...keys.map((key) => ['shop', key, LONG_VALUE])),
    )
    expect(await runOrThrow('snapshot', 'restore', 'odd.snapshot')).toBe('2 rows written.\n')
    const batch = async (body: object): Promise<unknown> => {
      const request = { method: 'POST', body: JSON.stringify(body) }
      return (await fetch(`http://${getApi()}/v1/kv/shop`, request)).json()
    }
    expect(await batch({ get: keys })).toMatchObject({
      results: [{ value: LONG_VALUE }, { value: LONG_VALUE }],
    })
    await batch({ delete: keys })
    writeFileSync(join(folder, 'odd.csv'), keys.map((key) => `${key},${LONG_VALUE}\n`).join(''))
    expect(await runOrThrow('kv', 'import', 'shop', 'odd.csv')).toBe('2 of 2 rows written.\n')
    expect(await batch({ get: keys })).toMatchObject({
      results: [{ value: LONG_VALUE }, { value: LONG_VALUE }],
    })
    await batch({ delete: keys })
  })

  test.each([
    ['snapshot restore .', '. is a directory'],
    ['config get app.x', '`murmur config set app.x VALUE --api 127.0.0.1:'],
    ['repair now none', '`murmur keyspace list --api 127.0.0.1:'],
    ['keyspace create x --replication dc1=1,prototype=1 --dry-run', 'prototype'],
  ])('murmur %s fails with an actionable message', async (commandLine, expected) => {
    await expect(runOrThrow(...commandLine.split(' '))).rejects.toThrow(expected)
  })

  test.each([
    ['{"snapshot":2}', 'newer version'],
    ['{"rows":1}', '`murmur snapshot save --api '],
  ])('restore rejects the header %s with a next step', async (line, expected) => {
    writeFileSync(join(folder, 'other.snapshot'), gzipSync(`${line}\n`))
    const { code, context } = await runCommand(
      'snapshot',
      'restore',
      'other.snapshot',
      '--api',
      getApi(),
    )
    expect([code, context.err.text]).toEqual([2, expect.stringContaining(expected)])
  })

  test('restoring a --partial snapshot warns that rows may be missing', async () => {
    const head = { snapshot: 1, cluster: 'old', at: '2026-03-01T08:33:12Z', epoch: 3, members: 3 }
    const rest = { away: ['n2', 'n3'], short: ['empty', 'shop'], keyspaces: [], config: {} }
    const lines = [{ ...head, ...rest }, { rows: 0 }].map((line) => JSON.stringify(line))
    writeFileSync(join(folder, 'partial.snapshot'), gzipSync(`${lines.join('\n')}\n`))
    expect(await runOrThrow('snapshot', 'restore', 'partial.snapshot')).toBe(
      '0 rows written.\nThe snapshot is partial: rows of empty, shop may be missing.\n',
    )
  })
})
