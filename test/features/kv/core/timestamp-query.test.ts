/** Tests the timestamp query of a batch of writes, against that of a single write. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { HEDGE_DELAY_MS } from '../../../../src/features/kv/core/requests/attempt-targets.ts'
import { LOCAL_ROUND_TRIP_MS } from './data-cluster/conditions.ts'
import { type DataCluster, TIMESTAMP } from './data-cluster/data-cluster.ts'
import { START_TIME } from './data-cluster/gossip.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const TIMEOUT_MS = 2000
/** A timestamp query and a write. */
const WRITE_MS = 2 * LOCAL_ROUND_TRIP_MS

/** Writes a row at QUORUM through n11. */
function write(cluster: DataCluster, method: 'put' | 'putMerged' = 'putMerged') {
  const request = { key: 'apple', value: 'new', isSingle: method === 'put' }
  return cluster.run(cluster.clients.start(request, TIMEOUT_MS))
}

/** Stores a version of the row from a clock that is 30 seconds fast. */
async function storeFromFastClock(cluster: DataCluster, names: string[]): Promise<void> {
  const stamp = { ...TIMESTAMP, millis: START_TIME + 30_000 }
  await cluster.storeVersion(names, 'apple', 'old', { stamp })
}

const FAULTS = ['none', 'slow', 'silent', 'refusing', 'unconfirmed'] as const
type Fault = (typeof FAULTS)[number]

function injectFaults(cluster: DataCluster, faults: Record<string, Fault>): void {
  cluster.network.getExtraDelay = (name) => (faults[name] === 'slow' ? 4 * HEDGE_DELAY_MS : 0)
  cluster.network.drops = (_, to) => faults[to] === 'silent'
  cluster.network.refuses = (_, to) => faults[to] === 'refusing'
  for (const name of cluster.names)
    cluster.getNode(name).membership.trusted = faults[name] !== 'unconfirmed'
}

test.each([
  ['n11', 'n12'],
  ['n11', 'n13'],
  ['n12', 'n13'],
])(
  'whatever the faults of other replicas, a merged write with a quorum keeps up with a single one, and supersedes a version on %s and %s',
  async (...holders) => {
    const run = async (method: 'put' | 'putMerged', faults: Record<string, Fault>) => {
      const cluster = await startDatacenters([3])
      await storeFromFastClock(cluster, holders)
      injectFaults(cluster, faults)
      const { outcome, millis } = await write(cluster, method)
      injectFaults(cluster, {})
      return { outcome, millis, read: (await cluster.request('get', 'ALL', 'apple')).outcome }
    }
    for (const n12 of FAULTS)
      for (const n13 of FAULTS) {
        const faults = { n12, n13 }
        const hasQuorum = [n12, n13].some((fault) => fault === 'none' || fault === 'slow')
        const merged = await run('putMerged', faults)
        expect({ faults, isWritten: merged.outcome === 'written', read: merged.read }).toEqual({
          faults,
          isWritten: hasQuorum,
          read: hasQuorum ? 'new' : 'old',
        })
        // If a replica rejects the batch, its row is written once more.
        const maxMillis = (await run('put', faults)).millis + LOCAL_ROUND_TRIP_MS
        expect(merged.millis).toBeLessThanOrEqual(hasQuorum ? maxMillis : TIMEOUT_MS)
      }
  },
)

test.each(['n11', 'n12'])(
  'the timestamp query of a batch does not count the unconfirmed disk of %s',
  async (unconfirmed) => {
    const cluster = await startDatacenters([3])
    // The unconfirmed node acknowledged this write too, before its disk was restored from a backup.
    await storeFromFastClock(cluster, ['n13'])
    cluster.network.getExtraDelay = (name) => (name === 'n13' ? 4 * HEDGE_DELAY_MS : 0)
    cluster.getNode(unconfirmed).membership.trusted = false
    expect(await write(cluster)).toMatchObject({ outcome: 'written' })
    injectFaults(cluster, {})
    expect(await cluster.request('get', 'ALL', 'apple')).toMatchObject({ outcome: 'new' })
  },
)

test('a write supersedes a version that was acknowledged after an earlier timestamp query was served', async () => {
  const cluster = await startDatacenters([3])
  cluster.network.getExtraDelay = () => 2 * LOCAL_ROUND_TRIP_MS
  const earlier = cluster.clients.start({ key: 'pear', value: null, isBulk: true }, TIMEOUT_MS)
  await cluster.advance(LOCAL_ROUND_TRIP_MS)
  // The responses to the query are on their way, and do not show this version.
  await storeFromFastClock(cluster, ['n12', 'n13'])
  expect(await cluster.request('batch', 'QUORUM', 'apple', 'new')).toMatchObject({
    outcome: 'written',
  })
  await earlier
  expect(await cluster.request('get', 'ALL', 'apple')).toMatchObject({ outcome: 'new' })
})

test('a silent replica delays the timestamp query of one batch, and later ones avoid it', async () => {
  const cluster = await startDatacenters([3])
  cluster.network.drops = (_, to) => to === cluster.network.calls[0]?.to
  expect(await write(cluster)).toEqual({ outcome: 'written', millis: HEDGE_DELAY_MS + WRITE_MS })
  expect(await write(cluster)).toEqual({ outcome: 'written', millis: WRITE_MS })
})

test('a timestamp query starts again as soon as a replica reports a newer ring record', async () => {
  const cluster = await startDatacenters([3])
  const getFirstQueried = (): string => assertDefined(cluster.network.calls[0], 'a request').to
  for (const name of ['n12', 'n13']) cluster.banAt(name, 'n19')
  cluster.network.drops = (from, to) => from === 'n11' && to !== getFirstQueried()
  cluster.time.after(LOCAL_ROUND_TRIP_MS / 2, () => cluster.banAt('n11', 'n19'))
  const { outcome, millis } = await write(cluster)
  expect(outcome).toBe('written')
  expect(millis).toBeLessThanOrEqual(LOCAL_ROUND_TRIP_MS + HEDGE_DELAY_MS + WRITE_MS)
})
