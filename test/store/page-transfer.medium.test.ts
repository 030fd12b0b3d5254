/** How two stores exchange the rows that one of them lacks. */
import { expect, jest, test } from '@jest/globals'
import { Random } from '../../src/base/random.ts'
import { PageTransfer } from '../../src/store/page-transfer.ts'
import { MAX_PAGE_BYTES } from '../../src/store/pages.ts'
import { decodeReply, decodeRequest, encodeMessage } from '../../src/store/peer-messages.ts'
import { RangeTasks } from '../../src/store/range-tasks.ts'
import type { StoreRow } from '../../src/store/row-storage.ts'
import { systemRuntime } from '../../src/store/runtime.ts'
import { Throttle } from '../../src/store/throttle.ts'
import { computeKeyToken, WHOLE_RING } from '../../src/store/token-intervals.ts'
import { createServedStore, PEER } from './served-store.ts'

const { keyspace } = PEER
const { signal } = new AbortController()
const SMALL = Buffer.alloc(200)
const LARGE = Buffer.alloc(150_000)

function connect() {
  const self = createServedStore()
  const peer = createServedStore()
  const wire = { bytes: 0, longest: 0, keys: [] as string[] }
  const transfer = new PageTransfer(
    self.local,
    async (request) => {
      const message = encodeMessage(request)
      const text = await peer.handle(message)
      const received = decodeRequest(message)
      const reply = decodeReply(text)
      const rows = 'rows' in received ? received.rows : (reply.rows ?? [])
      wire.keys.push(...rows.map(({ key }) => key))
      wire.bytes += message.length + text.length
      wire.longest = Math.max(wire.longest, message.length, text.length)
      return reply
    },
    self.throttle,
    systemRuntime,
  )
  const pull = async (): Promise<void> => {
    for await (const { rows } of transfer.pull(PEER, WHOLE_RING, signal))
      await self.local.merge(keyspace, rows)
  }
  const push = async (): Promise<void> => {
    for await (const page of self.local.readPages(PEER, WHOLE_RING))
      await transfer.push(PEER, page, signal)
  }
  const ours = self.storage.getRows(keyspace)
  const theirs = peer.storage.getRows(keyspace)
  return { self, peer, ours, theirs, wire, transfer, pull, push }
}

/** Fills two stores, each to its own density. A third of the seeds have few distinct tokens. */
function fill(seed: number, stores: readonly Map<string, StoreRow>[]): void {
  const random = Random.from(seed)
  const pick = <T>(...items: T[]): T => random.pick(items)
  const chance = (probability: number): boolean => random.between(0, 1) < probability
  const densities = stores.map(() => pick(0, 0.02, 0.5, 1, 1))
  const staleness = pick(0, 0.01, 0.5)
  for (let i = 0; i < 700; i++) {
    const key = `"ключ" ${i}`
    const token =
      seed % 3 === 0 ? pick(WHOLE_RING.first, 0n, WHOLE_RING.last) : computeKeyToken(key)
    const value = i % 50 === 0 ? LARGE : pick(SMALL, Buffer.alloc(0), null)
    for (const [j, rows] of stores.entries())
      if (chance(densities[j] ?? 0))
        rows.set(key, { token, key, version: chance(staleness) ? '1' : '2', value })
  }
}

const listNewer = (from: Map<string, StoreRow>, to: Map<string, StoreRow>): string[] =>
  [...from.values()]
    .filter(({ key, version }) => version > (to.get(key)?.version ?? ''))
    .map(({ key }) => key)
    .sort()

test.each(['pull', 'push'] as const)(
  'a %s sends each row that is lacking once and no other, in messages of bounded size',
  async (direction) => {
    for (let seed = 0; seed < 30; seed++) {
      const pair = connect()
      const { ours, theirs, wire } = pair
      fill(seed, [ours, theirs])
      const [from, to] = direction === 'pull' ? [theirs, ours] : [ours, theirs]
      const lacking = listNewer(from, to)
      await pair[direction]()
      expect({ seed, sent: wire.keys.sort(), left: listNewer(from, to) }).toEqual({
        seed,
        sent: lacking,
        left: [],
      })
      expect(wire.longest).toBeLessThan(MAX_PAGE_BYTES + 200)
    }
  },
)

test('a transfer fails if the peer does not compare the digests', async () => {
  const { self, ours } = connect()
  ours.set('apple', { token: 0n, key: 'apple', version: '1', value: SMALL })
  const transfer = new PageTransfer(
    self.local,
    () => Promise.resolve({}),
    self.throttle,
    systemRuntime,
  )
  await expect(transfer.pull(PEER, WHOLE_RING, signal).next()).rejects.toThrow()
})

test('equal stores exchange less than a fiftieth of what streaming sends', async () => {
  const { theirs, wire, pull, push } = connect()
  for (let i = 0; i < 4000; i++) {
    const key = `key-${i}`
    theirs.set(key, { token: computeKeyToken(key), key, version: '1'.repeat(57), value: SMALL })
  }
  await pull()
  const streamed = wire.bytes
  for (const compare of [pull, push]) {
    wire.bytes = 0
    await compare()
    expect(wire.bytes).toBeLessThan(streamed / 50)
  }
})

test('a range that moves back is streamed only after its cleanup has finished deleting', async () => {
  const { self, peer, ours, theirs, transfer } = connect()
  const row = { token: 0n, key: 'apple', version: '1', value: SMALL }
  for (const rows of [ours, theirs]) rows.set(row.key, row)
  await self.routing.refresh()
  const cleanup = self.routing.runAtEpoch(PEER.epoch, async () => {
    await new Promise(setImmediate)
    ours.clear()
  })
  self.agent.epoch = peer.agent.epoch = 2
  const source = { name: 'n2', hostId: PEER.to, address: null, liveness: 'up' } as const
  const task = { keyspace, share: 1, source, others: [], quorums: [] }
  await new RangeTasks(self.routing, self.local, transfer).stream(
    { kind: 'copy', move: 'back', epoch: 2, tasks: [{ ...task, range: ['-1', '0'] }] },
    { rangesDone: 0, bytes: 0 },
    signal,
  )
  await cleanup
  expect([...ours.keys()]).toEqual(['apple'])
})

test('a throttle delays by what is not paid for yet, and idle time earns no credit', () => {
  const throttle = new Throttle()
  expect(throttle.charge(1000, 0)).toBe(0)
  throttle.bytesPerSecond = 1000
  expect([0, 400, 60_000].map((now) => throttle.charge(1000, now))).toEqual([1000, 1600, 1000])
})

test('a transfer leaves no timer of its requests behind', async () => {
  const { theirs, ours, pull } = connect()
  theirs.set('apple', { token: 0n, key: 'apple', version: '1', value: SMALL })
  using timeout = jest.spyOn(systemRuntime, 'timeout')
  await pull()
  expect([ours.size, timeout.mock.calls]).toEqual([1, []])
})
