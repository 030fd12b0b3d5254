/**
 * Tests hinted handoff with real agents: a replica receives the writes that it missed soon after it
 * returns.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import { until } from '../../../harness/until.ts'

const NAMES = ['n1', 'n2', 'n3'] as const
type Name = (typeof NAMES)[number]
const ROW_COUNT = 100

let base = ''
/** The running agents. */
const agents = new Map<Name, Agent>()

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-hints-'))
  for (const name of NAMES) await startAgent(name)
  await until(() => getEpochs().every((epoch) => epoch === 1), 'bootstrap')
  await sendRequest('n1', '/v1/changes', 'POST', {
    kind: 'create',
    keyspace: 'shop',
    replication: { dc1: 3 },
  })
  await until(() => getEpochs().every((epoch) => epoch === 2), 'a keyspace')
})

afterEach(async () => {
  for (const name of [...agents.keys()]) await stopAgent(name)
  await rm(base, { recursive: true, force: true })
})

async function startAgent(name: Name): Promise<void> {
  const settings = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100 }
  const seeds = [...agents.values()].slice(0, 1).map(({ address }) => address)
  const data = { kv: true, minFreeDisk: 1, expect: 3 }
  const agent = await runAgent(configurationOf({ ...settings, ...timing, ...data, seeds }))
  agents.set(name, agent)
  await agent.ready
}

async function stopAgent(name: Name): Promise<void> {
  await agents.get(name)?.stop('now')
  agents.delete(name)
}

function getEpochs(): (number | null)[] {
  return [...agents.values()].map((agent) => agent.node.status(agent.now()).epoch)
}

async function sendRequest(
  name: Name,
  path: string,
  method = 'GET',
  body?: unknown,
): Promise<string> {
  const init = { method, ...(body === undefined ? {} : { body: JSON.stringify(body) }) }
  const response = await fetch(`http://${agents.get(name)?.api}${path}`, init)
  const text = await response.text()
  if (!response.ok) throw new Error(`${path}: ${text}`)
  return text
}

/** Returns the number of hinted rows that the agent has delivered since it started. */
async function countDeliveredHints(name: Name): Promise<number> {
  const metrics = await sendRequest(name, '/metrics')
  return Number(/^murmur_hints_delivered\w* (\d+)$/m.exec(metrics)?.[1])
}

async function countStoredRows(name: Name): Promise<number> {
  const storage = await LevelStorage.open(join(base, name, 'rows'))
  const { entries } = await storage.digest(ALL_ROWS)
  await storage.close()
  return entries
}

test('a returning replica receives all missed rows, and replica.behind clears', async () => {
  await stopAgent('n3')
  for (let row = 0; row < ROW_COUNT; row++)
    await sendRequest('n1', `/v1/kv/shop/row${row}`, 'PUT', row)
  expect(await countStoredRows('n3')).toBe(0)
  await startAgent('n3')
  await until(async () => (await countDeliveredHints('n1')) >= ROW_COUNT, 'hint delivery')
  await until(
    async () => !(await sendRequest('n2', '/v1/doctor')).includes('replica.behind'),
    'the finding to clear',
  )
  await stopAgent('n3')
  expect(await countStoredRows('n3')).toBe(ROW_COUNT)
})

test('hints outlive a restart of the coordinator', async () => {
  await stopAgent('n3')
  for (let row = 0; row < ROW_COUNT; row++)
    await sendRequest('n1', `/v1/kv/shop/row${row}`, 'PUT', row)
  await stopAgent('n1')
  await startAgent('n1')
  await startAgent('n3')
  await until(async () => (await countDeliveredHints('n1')) >= ROW_COUNT, 'hint delivery')
  await stopAgent('n3')
  expect(await countStoredRows('n3')).toBe(ROW_COUNT)
})
