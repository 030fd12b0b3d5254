/**
 * Clients read and write against real agents while the ring changes and agents are killed. No
 * acknowledged write may be lost or read stale, and each store must hold exactly its own ranges.
 * `test/end-to-end/durability.ts` runs the same check at a larger scale.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureBuilt, LiveCluster } from '../harness/live-cluster.ts'
import { runConsistencyCheck } from '../harness/consistency/consistency-run.ts'

/** Enough rows for streaming to take seconds at the configured rate. */
const ROW_COUNT = 500
/** Minimum number of each kind of operation. A busy machine might otherwise complete fewer. */
const MIN_OPERATIONS = 21
const FAST_TIMING_FLAGS = [
  '--probe-period',
  '300',
  '--gossip-period',
  '60',
  '--proposer-delay',
  '100',
]

let cluster: LiveCluster
beforeAll(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
})
afterAll(() => cluster.close())

test('rows survive crashes and a replacement, and no quorum read is stale', async () => {
  const report = await runConsistencyCheck(cluster, {
    ...{ agents: 4, rows: ROW_COUNT, bytes: 1500, clients: 2, pause: 30, seed: 1 },
    steps: ['source dies', 'replace'],
    least: MIN_OPERATIONS,
    flags: [...FAST_TIMING_FLAGS, '--cleanup-delay', '300', '--stream-throughput', '1'],
  })
  expect(report.wrong).toEqual([])
  const { reads, writes, writesAtAll, whole, partly, verified } = report.counts
  expect(Math.min(reads ?? 0, writes ?? 0, writesAtAll ?? 0)).toBeGreaterThanOrEqual(MIN_OPERATIONS)
  expect((whole ?? 0) + (partly ?? 0)).toBe(ROW_COUNT)
  expect(verified).toBeGreaterThan(0.94 * ROW_COUNT)

  const kept = readFileSync(join(cluster.folder, 'kept.csv'), 'utf8').split('\n')
  const last = kept.at(-1)?.split(',')[0] ?? ''
  const deleted = await cluster.runInProcess('kv', 'delete', 'shop', last, '--consistency', 'ALL')
  expect(deleted).toMatchObject({ code: 0 })
  const verification = await cluster.runInProcess('kv', 'verify', 'shop', 'kept.csv')
  expect(verification).toMatchObject({ code: 1, out: expect.stringContaining(`missing: ${last}`) })
})
