/** Tests anti-entropy repair with real agents, without read repair or hints. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { ALL_ROWS } from '../../../../src/features/kv/core/row.ts'
import type { Entry } from '../../../../src/base/storage.ts'
import { until } from '../../../harness/until.ts'
import { createRow, createRows } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'
import { toHex } from './streaming-fixtures.ts'

const ROW_COUNT = 300
const DELETED_COUNT = 20
/** One repair segment per token of three nodes, plus one for the split at the start of the ring. */
const SEGMENT_COUNT = 3 * 16 + 1

let base = ''
/** The agents to stop after each test. */
const agents = new Map<string, Agent>()

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-repair-'))
})

afterEach(async () => {
  for (const name of [...agents.keys()]) await stopAgent(name)
  await rm(base, { recursive: true, force: true })
})

async function startAgent(name: string): Promise<Agent> {
  const settings = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, name) }
  const seeds = [...agents.values()].slice(0, 1).map(({ address }) => address)
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100, cleanupDelay: 300 }
  const data = { kv: true, minFreeDisk: 1, expect: 3 }
  const agent = await runAgent(configurationOf({ ...settings, ...timing, ...data, seeds }))
  agents.set(name, agent)
  await agent.ready
  return agent
}

async function stopAgent(name: string): Promise<void> {
  const agent = mustExist(agents.get(name))
  agents.delete(name)
  await agent.stop('now')
}

async function requestJson(path: string, init?: RequestInit): Promise<unknown> {
  const { api } = mustExist([...agents.values()][0])
  const response = await fetch(`http://${api}${path}`, init)
  expect(response.ok).toBe(true)
  return response.json()
}

/** @returns whether the request has reached all agents */
async function requestRepair(): Promise<boolean> {
  const response = await requestJson('/v1/repair', { method: 'POST', body: '{}' })
  return (response as { told: string[] }).told.length === agents.size
}

/** Returns the number of segments that the running agents have compared since they started. */
async function countRepairRounds(): Promise<number> {
  const texts = await Promise.all(
    [...agents.values()].map(async ({ api }) => (await fetch(`http://${api}/metrics`)).text()),
  )
  const pattern = /^murmur_repair_segments\w* (\d+)$/m
  return texts.reduce((sum, text) => sum + Number(pattern.exec(text)?.[1] ?? 0), 0)
}

async function writeToDisk(name: string, entries: readonly Entry[]): Promise<void> {
  const storage = await LevelStorage.open(join(base, name, 'rows'))
  await storage.write(entries)
  await storage.close()
}

async function dumpRows(name: string): Promise<string> {
  const storage = await LevelStorage.open(join(base, name, 'rows'))
  const found: string[] = []
  for await (const batch of storage.scan(ALL_ROWS))
    found.push(...batch.map(({ key, value }) => `${toHex(key)} ${toHex(value)}`))
  await storage.close()
  return found.join('\n')
}

test('repair copies rows to all replicas and purges tombstones once all replicas had them', async () => {
  const names = ['n1', 'n2', 'n3']
  for (const name of names) await startAgent(name)
  const getEpochs = (): (number | null)[] =>
    [...agents.values()].map((agent) => agent.node.status(agent.now()).epoch)
  await until(() => getEpochs().every((epoch) => epoch === 1), 'bootstrap')
  const keyspace = { kind: 'create', keyspace: 'shop', replication: { dc1: 3 } }
  await requestJson('/v1/changes', { method: 'POST', body: JSON.stringify(keyspace) })
  await until(() => getEpochs().every((epoch) => epoch === 2), 'a keyspace')
  for (const name of names) await stopAgent(name)
  await writeToDisk('n1', createRows(ROW_COUNT, 100, 1, 'shop@2'))
  const expectedRows = await dumpRows('n1')
  const deleted = (millis: number, value: string | null): Entry[] =>
    Array.from({ length: DELETED_COUNT }, (_, i) =>
      createRow(`deleted ${i}`, millis, value, 'shop@2'),
    )
  await writeToDisk('n1', deleted(2, null))
  await writeToDisk('n2', deleted(1, 'old'))
  // One pass makes the replicas equal, and another purges the tombstones.
  const areEqual = async (): Promise<boolean> => {
    for (const name of names) await startAgent(name)
    await until(requestRepair, 'a request that reaches all agents')
    await until(async () => (await countRepairRounds()) >= SEGMENT_COUNT, 'repair to complete')
    for (const name of names) await stopAgent(name)
    return (await dumpRows('n2')) === expectedRows && (await dumpRows('n3')) === expectedRows
  }
  await until(areEqual, 'equal replicas')
})
