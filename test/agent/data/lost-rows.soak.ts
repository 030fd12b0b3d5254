/** Tests detection and recovery of lost rows with real agents. */
import { expect, jest, test } from '@jest/globals'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { LevelStorage } from '../../../src/agent/data/level-storage.js'
import { silentLog, type Log } from '../../../src/agent/events/log.js'
import type { Agent } from '../../../src/agent/running.js'
import { known } from '../../../src/base/assert.js'
import { CURRENT_FACT } from '../../../src/cluster/reports/current-fact.js'
import { findingsTold } from '../../../src/cluster/reports/findings-fact.js'
import { MemoryStorage } from '../../../src/rows/memory-storage.js'
import { ALL_ROWS } from '../../../src/rows/row.js'
import { ALL_KEYS } from '../../../src/rows/storage.js'
import { raised } from '../../../src/rows/store/bounds.js'
import { VersionedStore } from '../../../src/rows/store/versioned-store.js'
import { until } from '../../until.js'
import { ownAgents } from '../own-agents.js'
import { entriesOf, zero } from './zeroed-log.js'

const { base, agents, start } = ownAgents({ api: '127.0.0.1:0', kv: true, tokens: 1, expect: 2 })

async function post({ api }: Agent, path: string, body: object): Promise<string> {
  const request = { method: 'POST', body: JSON.stringify(body) }
  return (await fetch(`http://${api}/v1/${path}`, request)).text()
}

/** Waits for the ring, then writes 50 rows that are replicated to every agent. */
async function fill(a: Agent): Promise<void> {
  await until(() => agents.every((agent) => agent.node.status(agent.now()).epoch !== null))
  const replication = { replication_factor: String(agents.length) }
  await post(a, 'changes', { kind: 'create', keyspace: 'shop', replication })
  const keys = Array.from({ length: 50 }, (_, i) => `k${i}`)
  for (const key of keys) {
    const put = [[key, 'x'.repeat(1000)]]
    await until(async () => !(await post(a, 'kv/shop?level=ALL', { put })).includes('error'))
  }
}

function isCurrent(agent: Agent): boolean {
  const self = agent.node.view(agent.now()).members.find((member) => member.self)
  return known(self, 'the local member').facts.some(({ key }) => key === CURRENT_FACT)
}

test('a node whose LevelDB log lost rows starts, reports rows.lost, and recovers them', async () => {
  const a = await start('a', {})
  const b = await start('b', { seeds: [a.address] })
  await fill(a)
  await Promise.all([a.stop('now'), b.stop('now')])
  const rows = join(base, 'b', 'rows')
  // Rewrites all rows, so that they are in one new log file.
  const before = await LevelStorage.open(rows)
  const written = await entriesOf(before, ALL_ROWS)
  for (const entry of written) await before.write([{ key: entry.key, value: null }])
  await before.close()
  const storage = await LevelStorage.open(rows)
  for (const entry of written) await storage.write([entry])
  // Sets the watermarks as repair would: a missing row older than this counts as deleted.
  const now = Date.now()
  await new VersionedStore(storage).bind([ALL_ROWS], raised({ promise: now, floor: now }))
  await storage.close()
  zero(rows, () => 0)

  const say = jest.fn<Log['say']>()
  const first = await start('b', { bind: b.address }, { log: { ...silentLog, say } })
  expect(say).toHaveBeenCalledWith('warn', expect.stringContaining('zeros'), expect.anything())
  // LevelDB has deleted the corrupt log by now, so the loss must be remembered elsewhere.
  await first.stop('now')
  const again = await start('b', { bind: b.address })
  const found = () => findingsTold(again.node.view(again.now())).map(({ code }) => code)
  await until(() => found().includes('rows.lost'))
  await start('a', { bind: a.address })
  await until(() => isCurrent(again))
  await again.stop('now')
  const repaired = await LevelStorage.open(rows)
  const held = await entriesOf(repaired, ALL_ROWS)
  await repaired.close()
  expect(held).toEqual(written)
  expect(existsSync(join(base, 'b', 'rows-were-lost'))).toBe(false)
})

/** Keeps its contents after close. */
class Lasting extends MemoryStorage {
  override close(): Promise<void> {
    return Promise.resolve()
  }
}

test('a node whose engine was emptied is reported, and can be replaced as the doctor advises', async () => {
  const engine = new Lasting()
  const parts = { storage: () => engine }
  const a = await start('a', { expect: 3 })
  const given = { expect: 3, seeds: [a.address] }
  await start('b', given)
  const c = await start('c', given, parts)
  await fill(a)
  const written = await entriesOf(engine, ALL_ROWS)
  await engine.drop(ALL_KEYS)
  const found = () => findingsTold(a.node.view(a.now())).find(({ code }) => code === 'rows.refused')
  await until(() => found() !== undefined)
  const data = join(base, 'c')
  expect(found()).toMatchObject({
    what: expect.stringContaining('now is empty'),
    next: expect.stringMatching(/stop c.*mv .*c\.away.*--replace c/),
  })
  await c.stop('drain')
  renameSync(data, `${data}.away`)
  const heir = await start('c', { ...given, replace: 'c' }, parts)
  await until(() => a.ring().members.some(({ id }) => id === heir.hostId))
  expect(await entriesOf(engine, ALL_ROWS)).toEqual(written)
})
