/** Tests which stops of an agent flush a large write buffer. Needs 2 GiB of free space. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { getRowsDirectory } from '../../../../src/agent/disk/rows-directory.ts'
import { silentLog } from '../../../../src/agent/events/log.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { SMALL_BUFFER_BYTES } from '../../../../src/features/kv/agent/leveldb/level-write-buffer.ts'
import { measureLogBytes } from '../../../../src/features/kv/agent/leveldb/log-preallocator.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'

const VALUE = 'x'.repeat(500_000)

let dataDir = ''
let agent: Agent

beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), 'murmur-stop-'))
})

afterEach(async () => {
  await agent.stop('now')
  await rm(dataDir, { recursive: true })
})

async function startAgent(): Promise<void> {
  const settings = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir, expect: 1, kv: true }
  agent = await runAgent(configurationOf({ ...settings, proposerDelay: 50 }), { log: silentLog })
  await agent.ready
}

async function put(key: number): Promise<void> {
  const request = { method: 'PUT', body: VALUE }
  const send = () => fetch(`http://${agent.api}/v1/kv/shop/${key}`, request)
  await until(async () => (await send()).ok, 'a write')
}

test.each([
  { how: 'drain', flushes: true },
  { how: 'now', flushes: false },
] as const)('the stop $how flushes a large write buffer: $flushes', async ({ how, flushes }) => {
  await startAgent()
  const create = ['keyspace', 'create', 'shop', '--replication', '1', '--wait', '--api', agent.api]
  await until(async () => (await runCli(create, new FakeContext())) === 0, 'a keyspace')
  await agent.stop('now')
  const rows = getRowsDirectory(dataDir)
  await writeFile(join(rows, 'sparse'), '')
  await truncate(join(rows, 'sparse'), 256 * 2 ** 20)

  await startAgent()
  for (let key = 0; key < 40; key++) await put(key)
  expect(await measureLogBytes(rows)).toBeGreaterThan(SMALL_BUFFER_BYTES)
  await agent.stop(how)
  expect((await measureLogBytes(rows)) === 0).toBe(flushes)
})
