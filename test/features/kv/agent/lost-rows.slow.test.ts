/** Tests detection and recovery of lost rows with real agents. */
import { expect, jest, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { CAUGHT_UP_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { silentLog, type Log } from '../../../../src/agent/events/log.ts'
import type { Agent } from '../../../../src/compose/agent.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { collectSelfReportedFindings } from '../../../../src/reports/metadata/findings-metadata.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { ALL_ROWS, encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import { ALL_KEYS } from '../../../../src/base/storage.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { until } from '../../../harness/until.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { deleteLogFiles, readEntries, zeroLogSector } from './zeroed-log.ts'

const { base, agents, start } = setUpAgentFixture({
  api: '127.0.0.1:0',
  kv: true,
  tokens: 1,
  expect: 2,
})

async function post({ api }: Agent, path: string, body: object): Promise<string> {
  const request = { method: 'POST', body: JSON.stringify(body) }
  return (await fetch(`http://${api}/v1/${path}`, request)).text()
}

/** Waits for the ring, then writes 50 rows, by default replicated to every agent. */
async function bootstrapAndWriteRows(a: Agent, replicas = agents.length): Promise<void> {
  await until(() => agents.every((agent) => agent.node.status(agent.now()).epoch !== null))
  const replication = { replication_factor: String(replicas) }
  await post(a, 'changes', { kind: 'create', keyspace: 'shop', replication })
  const keys = Array.from({ length: 50 }, (_, i) => `k${i}`)
  for (const key of keys) {
    const put = [[key, 'x'.repeat(1000)]]
    await until(async () => !(await post(a, 'kv/shop?level=ALL', { put })).includes('error'))
  }
}

function isCurrent(agent: Agent): boolean {
  const self = agent.node.view(agent.now()).members.find((member) => member.self)
  return assertDefined(self, 'the local member').facts.some(
    ({ key }) => key === CAUGHT_UP_METADATA_KEY,
  )
}

function findOwnFinding(agent: Agent, code: string) {
  const members = agent.node.view(agent.now()).members.filter(({ self }) => self)
  return collectSelfReportedFindings({ members }).find((each) => each.code === code)
}

/** Corrupts the first of the 50 rows that a stopped node stores, and returns its key. */
async function corruptRow(name: string): Promise<string> {
  const level = new ClassicLevel<Uint8Array>(join(base, name, 'rows'), { keyEncoding: 'view' })
  const toRowKey = (i: number): Uint8Array => encodeRowKey('shop@2', encodeUtf8(`k${i}`))
  const values = await level.getMany(Array.from({ length: 50 }, (_, i) => toRowKey(i)))
  const index = values.findIndex((value) => value !== undefined)
  expect(index).not.toBe(-1)
  await level.put(toRowKey(index), 'no valid checksum')
  await level.close()
  return `k${index}`
}

/** Deletes the log of a stopped node, after an open has moved all of its rows into a table. */
async function deleteEmptyLog(name: string): Promise<void> {
  const rows = join(base, name, 'rows')
  await (await LevelStorage.open(rows)).close()
  deleteLogFiles(rows)
}

test('a node whose LevelDB log lost rows starts, reports rows.lost, and recovers them', async () => {
  const a = await start('a', {})
  const b = await start('b', { seeds: [a.address] })
  await bootstrapAndWriteRows(a)
  await Promise.all([a.stop('now'), b.stop('now')])
  const rows = join(base, 'b', 'rows')
  // Rewrites all rows, so that they are in one new log file.
  const before = await LevelStorage.open(rows)
  const written = await readEntries(before, ALL_ROWS)
  for (const entry of written) await before.write([{ key: entry.key, value: null }])
  await before.close()
  const storage = await LevelStorage.open(rows)
  for (const entry of written) await storage.write([entry])
  // Sets the watermarks as repair would: a missing row older than this counts as deleted.
  const now = Date.now()
  await new VersionedStore(storage).updateWatermarks(
    [ALL_ROWS],
    raiseWatermarksTo({ writeBarrier: now, purgeWatermark: now }),
  )
  await storage.close()
  zeroLogSector(rows, () => 0)

  const say = jest.fn<Log['say']>()
  const first = await start('b', { bind: b.address }, { log: { ...silentLog, say } })
  expect(say).toHaveBeenCalledWith('warn', expect.stringContaining('.log'), expect.anything())
  // LevelDB has deleted the corrupt log by now, so the loss must be remembered elsewhere.
  await first.stop('now')
  const restarted = await start('b', { bind: b.address })
  const findings = () =>
    collectSelfReportedFindings(restarted.node.view(restarted.now())).map(({ code }) => code)
  await until(() => findings().includes('rows.lost'))
  await start('a', { bind: a.address })
  await until(() => isCurrent(restarted))
  await restarted.stop('now')
  const repaired = await LevelStorage.open(rows)
  const stored = await readEntries(repaired, ALL_ROWS)
  await repaired.close()
  expect(stored).toEqual(written)
  expect(existsSync(join(base, 'b', 'rows-were-lost'))).toBe(false)
})

test('a node whose log was deleted counts in no quorum until it is repaired', async () => {
  const a = await start('a', { expect: 3 })
  const b = await start('b', { expect: 3, seeds: [a.address] })
  const c = await start('c', { expect: 3, seeds: [a.address] })
  await bootstrapAndWriteRows(a)
  await c.stop('now')
  const put = [['key', 'only on a and b']]
  await until(async () => !(await post(a, 'kv/shop', { put })).includes('error'))
  await Promise.all([a.stop('now'), b.stop('now')])
  deleteLogFiles(join(base, 'b', 'rows'))

  const lost = await start('b', { bind: b.address })
  const behind = await start('c', { bind: c.address })
  const read = (agent: Agent): Promise<string> => post(agent, 'kv/shop', { get: ['key'] })
  // A read at ONE succeeds once the intact replica's disk is confirmed.
  await until(async () =>
    (await post(behind, 'kv/shop?level=ONE', { get: ['k0'] })).includes('xxx'),
  )
  for (const agent of [lost, behind])
    expect(JSON.parse(await read(agent))).toMatchObject({ results: [{ error: expect.anything() }] })
  await until(() => findOwnFinding(lost, 'rows.lost') !== undefined)
  expect(findOwnFinding(lost, 'rows.lost')).toMatchObject({ grave: true })

  const intact = await start('a', { bind: a.address })
  await until(() => isCurrent(lost), 'the end of the repair')
  await until(() => findOwnFinding(lost, 'rows.lost')?.grave === false)
  await intact.stop('now')
  expect(await read(lost)).toContain('only on a and b')
})

test('the only member serves its rows after a loss, although a corrupt row blocks repair', async () => {
  const first = await start('a', { expect: 1 })
  await bootstrapAndWriteRows(first)
  await first.stop('now')
  await corruptRow('a')
  await deleteEmptyLog('a')

  const a = await start('a', { expect: 1, bind: first.address })
  expect(existsSync(join(base, 'a', 'rows-were-lost'))).toBe(true)
  await until(async () => (await post(a, 'kv/shop', { get: ['k1'] })).includes('xxx'))
  await until(() => findOwnFinding(a, 'rows.lost') !== undefined)
  expect(findOwnFinding(a, 'rows.lost')).toMatchObject({ grave: false })
  const put = [['k0', 'rewritten']]
  await until(async () => !(await post(a, 'kv/shop', { put })).includes('error'))
  await until(() => isCurrent(a), 'the end of the repair')
})

test.each([
  { name: 'its own corrupt row without another replica', replicas: 1, corrupt: 'b' },
  { name: 'a corrupt row on its only peer', replicas: 2, corrupt: 'a' },
])('deleting rows-were-lost frees a node whose repair is blocked by $name', async (scenario) => {
  // With 16 tokens each, both nodes own some of the rows.
  const first = await start('a', { tokens: 16 })
  const second = await start('b', { tokens: 16, seeds: [first.address] })
  await bootstrapAndWriteRows(first, scenario.replicas)
  await Promise.all([first.stop('now'), second.stop('now')])
  const key = await corruptRow(scenario.corrupt)
  await deleteEmptyLog('b')

  const a = await start('a', { tokens: 16, bind: first.address })
  const startB = (): Promise<Agent> => start('b', { tokens: 16, bind: second.address })
  const blocked = await startB()
  const rewrite = (): Promise<string> => post(a, 'kv/shop', { put: [[key, 'rewritten']] })
  const damaged = scenario.corrupt === 'a' ? a : blocked
  await until(() => findOwnFinding(damaged, 'rows.damaged') !== undefined)
  expect(await rewrite()).toContain('error')
  expect(isCurrent(blocked)).toBe(false)

  await blocked.stop('now')
  rmSync(join(base, 'b', 'rows-were-lost'))
  const b = await startB()
  await until(async () => !(await rewrite()).includes('error'))
  const get = Array.from({ length: 50 }, (_, i) => `k${i}`)
  const rows = await post(b, 'kv/shop?level=ALL', { get })
  expect(rows).toContain('rewritten')
  expect(rows.match(/x{1000}/g)).toHaveLength(49)
  await until(() => isCurrent(b))
})

/** Keeps its contents after close. */
class DurableMemoryStorage extends MemoryStorage {
  override close(): Promise<void> {
    return Promise.resolve()
  }
}

test('a node whose engine was emptied is reported, and can be replaced as the doctor advises', async () => {
  const engine = new DurableMemoryStorage()
  const options = { storage: () => engine }
  const a = await start('a', { expect: 3 })
  const settings = { expect: 3, seeds: [a.address] }
  await start('b', settings)
  const withEngine = { ...settings, storage: 'durable-memory' }
  const c = await start('c', withEngine, options)
  await bootstrapAndWriteRows(a)
  const written = await readEntries(engine, ALL_ROWS)
  await engine.drop(ALL_KEYS)
  const findings = () =>
    collectSelfReportedFindings(a.node.view(a.now())).find(({ code }) => code === 'rows.refused')
  await until(() => findings() !== undefined)
  const data = join(base, 'c')
  expect(findings()).toMatchObject({
    what: expect.stringContaining('now is empty'),
    next: expect.stringMatching(/stop c.*mv .*c\.away.*durable-memory.*--replace c/),
  })
  await c.stop('drain')
  renameSync(data, `${data}.away`)
  await engine.drop(ALL_KEYS)
  const replacement = await start('c', { ...withEngine, replace: 'c' }, options)
  await until(() => a.ring().members.some(({ id }) => id === replacement.hostId))
  expect(await readEntries(engine, ALL_ROWS)).toEqual(written)
})
