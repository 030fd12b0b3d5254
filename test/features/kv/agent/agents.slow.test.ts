/**
 * End-to-end tests of agents that store rows: streaming to a joining node, cleanup afterwards, and
 * storage checks at startup.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdir, mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { silentLog } from '../../../../src/agent/events/log.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { decodeRowToken } from '../../../../src/features/kv/core/row.ts'
import { Placement } from '../../../../src/ring/placement.ts'
import { networkTopologyStrategy } from '../../../../src/ring/replication.ts'
import { Ring } from '../../../../src/ring/ring.ts'
import { parseToken } from '../../../../src/ring/token.ts'
import { until } from '../../../harness/until.ts'
import { createRows } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'
import { toHex } from './streaming-fixtures.ts'

let base = ''
/** The agents to stop after each test. */
const agents: Agent[] = []
/** The log output of all agents. */
let logLines: string[] = []

beforeEach(async () => {
  logLines = []
  base = await mkdtemp(join(tmpdir(), 'murmur-rows-'))
})

afterEach(async () => {
  await stopAll()
  await rm(base, { recursive: true, force: true })
})

async function stopAll(): Promise<void> {
  await Promise.all(agents.splice(0).map((agent) => agent.stop('now')))
}

async function startAgent(name: string, kv = true): Promise<Agent> {
  const settings = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const seeds = agents.slice(0, 1).map(({ address }) => address)
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100, cleanupDelay: 300 }
  const data = { kv, minFreeDisk: 1, expect: 3 }
  const log = { ...silentLog, say: (_: unknown, text: string) => void logLines.push(text) }
  const agent = await runAgent(configurationOf({ ...settings, ...timing, ...data, seeds }), { log })
  agents.push(agent)
  await agent.ready
  return agent
}

function getEpochs(): (number | null)[] {
  return agents.map((agent) => agent.node.status(agent.now()).epoch)
}

function areAllNodesNormal(count: number): boolean {
  return agents.every((agent) => {
    const { nodes, epoch, settled } = agent.node.status(agent.now())
    const normal = nodes.filter(({ state, tokens }) => state === 'normal' && tokens > 0)
    return epoch !== null && settled && normal.length === count && nodes.length === count
  })
}

async function requestJson(agent: Agent, path: string, body?: unknown): Promise<unknown> {
  const init = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
  return (await fetch(`http://${agent.api}${path}`, init)).json()
}

interface RingResponse {
  readonly nodes: readonly {
    readonly hostId: string
    readonly name: string
    readonly dc: string
    readonly rack: string
    readonly tokens: readonly string[]
  }[]
}

function isRing(response: unknown): response is RingResponse {
  return typeof response === 'object' && response !== null && 'nodes' in response
}

/** Returns a function from key to replica names, computed independently from /v1/ring. */
async function fetchPlacement(agent: Agent) {
  const response = await requestJson(agent, '/v1/ring')
  if (!isRing(response)) throw new Error('no ring')
  const names = new Map(response.nodes.map(({ hostId, name }) => [hostId, name]))
  const claims = response.nodes.map(({ hostId, dc, rack, tokens }) => {
    return {
      id: hostId,
      dc,
      rack,
      weight: 1,
      tokens: tokens.map((each) => mustExist(parseToken(each))),
    }
  })
  const placement = new Placement(Ring.of(claims), networkTopologyStrategy({ dc1: 2 }))
  return (key: Uint8Array): string[] =>
    placement.replicasOf(mustExist(decodeRowToken(key))).map(({ id }) => mustExist(names.get(id)))
}

/** Sums the dropped-rows metric of all agents. */
async function countDroppedRows(): Promise<number> {
  const texts = await Promise.all(
    agents.map(async ({ api }) => (await fetch(`http://${api}/metrics`)).text()),
  )
  const found = texts.map((text) => Number(/^murmur_rows_dropped\w* (\d+)$/m.exec(text)?.[1] ?? 0))
  return found.reduce((sum, count) => sum + count, 0)
}

async function readStoredKeys(name: string): Promise<string[]> {
  const storage = await LevelStorage.open(join(base, name, 'rows'))
  const keys: string[] = []
  // Keys below '0' hold repair watermarks, not rows.
  for await (const batch of storage.scan({ from: Buffer.from('0'), to: null }))
    keys.push(...batch.map(({ key }) => toHex(key)))
  await storage.close()
  return keys
}

test('a joining agent receives all rows of its ranges, and the old replicas drop them', async () => {
  const names = ['n1', 'n2', 'n3']
  for (const name of names) await startAgent(name)
  await until(() => areAllNodesNormal(3), 'bootstrap')
  const keyspace = { kind: 'create', keyspace: 'shop', replication: { dc1: 2 } }
  await requestJson(mustExist(agents[0]), '/v1/changes', keyspace)
  await until(() => getEpochs().every((epoch) => epoch === 2), 'a keyspace')
  const getOldReplicas = await fetchPlacement(mustExist(agents[0]))
  await stopAll()

  const rows = createRows(4000, 100, 1, 'shop@2')
  for (const name of names) {
    const storage = await LevelStorage.open(join(base, name, 'rows'))
    await storage.write(rows.filter(({ key }) => getOldReplicas(key).includes(name)))
    await storage.close()
  }
  for (const name of names) await startAgent(name)
  await until(() => areAllNodesNormal(3), 'all nodes to be normal again')
  const moves: unknown[] = []
  mustExist(agents[0]).on('ring.changed', ({ details }) => moves.push(...(details.moves ?? [])))
  await startAgent('n4')
  await until(() => areAllNodesNormal(4), 'the join')
  // The move goes through three stages under one ID, which also appears in the streaming log.
  expect([moves.length, new Set(moves).size]).toEqual([3, 1])
  expect(logLines).toContain(
    `Streaming for range movement ${String(moves[0])} is complete on this node.`,
  )
  // Each agent gossips its load, and every status shows it.
  const reportedLoads = (): (number | null)[] =>
    agents.flatMap((agent) => agent.node.status(agent.now()).nodes.map(({ load }) => load))
  await until(() => reportedLoads().every((load) => load !== null && load > 100), 'load reports')
  const getNewReplicas = await fetchPlacement(mustExist(agents[3]))
  const getExpectedKeys = (name: string): string[] =>
    rows.flatMap(({ key }) => (getNewReplicas(key).includes(name) ? [toHex(key)] : [])).sort()
  // The old replicas drop the moved rows once all nodes have confirmed and the grace period is
  // over.
  const moved = getExpectedKeys('n4').length
  await until(async () => (await countDroppedRows()) >= moved, 'rows to be dropped')
  await stopAll()
  for (const name of [...names, 'n4'])
    expect(await readStoredKeys(name)).toEqual(getExpectedKeys(name))
  expect(getExpectedKeys('n4').length).toBeGreaterThan(1000)
})

test('a node without storage cannot replace a node that stores rows', async () => {
  for (const name of ['n1', 'n2', 'n3']) await startAgent(name)
  await until(() => areAllNodesNormal(3), 'bootstrap')
  await startAgent('n4', false)
  const refused = {
    error: { code: 'change.refused', next: expect.stringContaining('--kv') },
  }
  await until(async () => {
    const change = { kind: 'replace', node: 'n3', by: 'n4', dry: true }
    const response = await requestJson(mustExist(agents[0]), '/v1/changes', change)
    return JSON.stringify(response).includes('storage modes')
  }, 'the rejection')
  const change = { kind: 'replace', node: 'n3', by: 'n4' }
  expect(await requestJson(mustExist(agents[0]), '/v1/changes', change)).toMatchObject(refused)
})

test('startup fails if both kv and an external data plane are enabled', async () => {
  const settings = { name: 'n1', bind: '127.0.0.1:0', api: 'off', dataDir: join(base, 'n1') }
  const starting = runAgent(configurationOf({ ...settings, kv: true, externalData: true }))
  await expect(starting).rejects.toMatchObject({ code: 'data.twice' })
})

test('startup without kv fails if the data directory contains rows', async () => {
  const settings = { name: 'n1', bind: '127.0.0.1:0', api: 'off', dataDir: join(base, 'n1') }
  const agent = await runAgent(configurationOf({ ...settings, kv: true }))
  await agent.ready
  await agent.stop('now')
  await expect(runAgent(configurationOf(settings))).rejects.toMatchObject({
    code: 'data.forgotten',
    next: expect.stringMatching(/`kv`.*\/n1\/rows/),
  })
})

test('a start that failed in the storage engine does not prevent a start without kv', async () => {
  const dataDir = join(base, 'tried')
  await mkdir(dataDir)
  const settings = { name: 'n1', bind: '127.0.0.1:0', api: 'off', dataDir }
  const storage = () => Promise.reject(new Error('no server'))
  const starting = runAgent(configurationOf({ ...settings, kv: true }), { storage })
  await expect(starting).rejects.toMatchObject({ code: 'rows.failed' })
  await (await runAgent(configurationOf(settings))).stop('now')
})

test.each([undefined, () => new MemoryStorage()])(
  'an unreadable rows directory gives rows.failed (engine: %p)',
  async (storage) => {
    const dataDir = join(base, 'unread')
    const settings = configurationOf({ bind: '127.0.0.1:0', api: 'off', dataDir, kv: true })
    const agent = await runAgent(settings, { storage })
    await agent.ready
    await agent.stop('now')
    // Uses a file in place of the directory, because permissions would not stop root.
    await rm(join(dataDir, 'rows'), { recursive: true })
    await writeFile(join(dataDir, 'rows'), '')
    await expect(runAgent(settings, { storage })).rejects.toMatchObject({ code: 'rows.failed' })
  },
)

test('an empty or missing rows directory gives rows.missing', async () => {
  const settings = {
    name: 'n1',
    bind: '127.0.0.1:0',
    api: 'off',
    dataDir: join(base, 'n1'),
    kv: true,
  }
  const agent = await runAgent(configurationOf(settings))
  await agent.ready
  await agent.stop('now')
  const rowsDir = join(settings.dataDir, 'rows')
  await rename(rowsDir, join(base, 'elsewhere'))
  const expectedError = {
    code: 'rows.missing',
    // The node was in no ring, so the advice has no rejoin step.
    steps: [
      { do: 'mend' },
      { argv: ['mv', settings.dataDir, `${settings.dataDir}.away`] },
      { do: 'mend' },
    ],
  }
  await expect(runAgent(configurationOf(settings))).rejects.toMatchObject(expectedError)
  await mkdir(rowsDir)
  await expect(runAgent(configurationOf(settings))).rejects.toMatchObject(expectedError)
  // Simulates a new, empty disk mounted at that path.
  await mkdir(join(rowsDir, 'lost+found'))
  await expect(runAgent(configurationOf(settings))).rejects.toMatchObject(expectedError)
  await rm(join(rowsDir, 'lost+found'), { recursive: true })
  await rename(join(base, 'elsewhere'), rowsDir)
  const restarted = await runAgent(configurationOf(settings))
  await restarted.stop('now')
})
