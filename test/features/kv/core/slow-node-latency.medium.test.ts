/** Tests that one slow node does not delay the writes of rows that it does not store. */
import { expect, jest, test } from '@jest/globals'
import { at } from '../../../../src/base/assert.ts'
import { Random } from '../../../../src/base/random.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { describeResult } from './data-cluster/clients.ts'
import { TIMESTAMP, type DataCluster } from './data-cluster/data-cluster.ts'
import { startDatacenters, startWithRowServices } from './data-cluster/layouts.ts'
import { filterReplicated } from './data-cluster/movements.ts'

const WRITES = 200

function slowLink(cluster: DataCluster, name: string): void {
  cluster.network.getExtraDelay = (from) => (from === name ? 200 : 0)
}

function slowDisk(cluster: DataCluster, name: string): void {
  const { storage, clock } = cluster.getNode(name)
  const write = storage.write.bind(storage)
  storage.write = (changes) => clock.sleep(200).then(() => write(changes))
}

/** Writes a row per millisecond through n1. Returns the median time of the rows of other nodes. */
async function measureMedian(cluster: DataCluster, slowNode: string): Promise<number> {
  const { keyspace, time } = cluster
  const random = Random.from(1)
  const latencies: number[] = []
  const write = async (key: string, isMeasured: boolean): Promise<void> => {
    const row = encodeRowEntry({ keyspace, key: encodeUtf8(key), value: null, stamp: TIMESTAMP })
    const startedAt = time.now
    const outcome = describeResult(await cluster.clients.start({ key, value: 'v' }, 2000))
    if (isMeasured && filterReplicated(cluster, slowNode, [row]).length === 0)
      latencies.push(outcome === 'written' ? time.now - startedAt : Infinity)
  }
  // The first rows show the coordinator which node is slow.
  for (const isMeasured of [false, true]) {
    const count = isMeasured ? WRITES : WRITES / 4
    for (let i = 0; i < count; i++)
      time.after(random.between(0, count), () => void write(`row ${i}`, isMeasured))
    await cluster.advance(2000)
  }
  return at(
    latencies.sort((a, b) => a - b),
    latencies.length >> 1,
  )
}

test.each([
  {
    what: 'the link of a node',
    sizes: { dc1: 12 },
    factors: { dc1: 2 },
    node: 'n5',
    slow: slowLink,
  },
  {
    what: "the coordinator's disk",
    sizes: { dc1: 12 },
    factors: { dc1: 3 },
    node: 'n1',
    slow: slowDisk,
  },
  {
    what: 'a remote disk',
    sizes: { dc1: 1, dc2: 8 },
    factors: { dc1: 1, dc2: 2 },
    node: 'n5',
    slow: slowDisk,
  },
])(
  'other rows take at most a fifth longer if $what is slow',
  async ({ sizes, factors, node, slow }) => {
    const healthy = await measureMedian(await startWithRowServices(sizes, factors), node)
    const cluster = await startWithRowServices(sizes, factors)
    slow(cluster, node)
    expect(await measureMedian(cluster, node)).toBeLessThan(1.2 * healthy)
  },
)

test('a remote replica gets its writes directly for as long as it is slow, and no longer', async () => {
  const cluster = await startDatacenters([3, 3])
  const { network } = cluster
  const value = 'x'.repeat(1000)
  /** Writes for ten seconds, and returns how often each value has crossed the link. */
  const countCrossings = async (): Promise<number[]> => {
    const counts: number[] = []
    for (let i = 0; i < 10; i++) {
      network.calls.length = 0
      const { millis } = await cluster.request('put', 'QUORUM', 'a', value)
      await cluster.advance(1000 - millis)
      const sent = network.calls.filter(({ isRemote, bytes }) => isRemote && bytes > value.length)
      counts.push(sent.length)
    }
    return counts
  }
  slowLink(cluster, 'n23')
  await countCrossings()
  const received = jest.spyOn(cluster.getNode('n23').kv, 'answer')
  expect(new Set(await countCrossings())).toEqual(new Set([2]))
  // Through the forwarder as well, it would have received some of them twice.
  expect(received.mock.calls.filter(([, body]) => body.length > value.length)).toHaveLength(10)
  network.getExtraDelay = () => 0
  expect((await countCrossings()).at(-1)).toBe(1)
})
