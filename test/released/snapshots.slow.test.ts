/** Restores the snapshot that each released build saved of its own `data-*.tgz`. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { resolve } from 'node:path'
import { Client } from '../../src/client/client.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { until } from '../harness/until.ts'
import { RELEASES } from './fixtures.ts'

/** da68b56 could not save a snapshot. */
const BUILDS = RELEASES.filter(({ level }) => level >= 2).map(({ build }) => build)
const KEYS = Array.from({ length: 300 }, (_, i) => `key-${i + 1}`)
/** The archives' first five rows were deleted. */
const VALUES = KEYS.map((_, i) => (i < 5 ? null : `wert ${i + 1} é 世界`))

const cluster = new LiveCluster()
beforeAll(async () => {
  await ensureBuilt()
  const flags = ['-n', '3', '--base-port', String(await freeBasePort()), '--detach']
  const up = await cluster.murmur('local', 'up', ...flags, '--', '--kv', '--min-free-disk', '1')
  expect(up).toMatchObject({ code: 0 })
  await cluster.murmur('cluster', 'bootstrap', '--wait', '--api', 'n1')
  await until(
    async () =>
      (await cluster.status('n1')).nodes.filter(({ state }) => state === 'normal').length === 3,
  )
})
afterAll(() => cluster.close())

test.each(BUILDS)('the snapshot of %s restores its keyspace and every row', async (build) => {
  const run = (...args: string[]) => cluster.runInProcess(...args, '--api', cluster.url('n1'))
  const file = resolve(`test/released/snapshot-${build}.gz`)
  expect(await run('snapshot', 'restore', file)).toMatchObject({ code: 0 })

  const client = new Client({ agents: cluster.url('n1') })
  expect(await client.batch('shop', { get: KEYS })).toMatchObject(
    VALUES.map((value) => ({ value })),
  )
  expect(await run('keyspace', 'drop', 'shop', '--wait')).toMatchObject({ code: 0 })
})
