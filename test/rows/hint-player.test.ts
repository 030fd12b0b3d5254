/** Tests hint replay to a recovered replica when some rows cannot be delivered. */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../src/base/utf8.js'
import { MemoryStorage } from '../../src/features/kv/core/memory-storage.js'
import { HintReplayer } from '../../src/features/kv/core/repair/hint-replayer.js'
import { Hints } from '../../src/features/kv/core/repair/hints.js'
import { encodeRowKey } from '../../src/features/kv/core/row.js'
import { bootstrapRing, hostIdFor } from '../cluster/fixture.js'
import { VirtualTime } from '../virtual-time.js'

const HOUR_MS = 3_600_000
const { record } = bootstrapRing('n1', 'n2', 'n3')
const n2 = hostIdFor('n2')

/** @param fill returns whether the row with the given index can be delivered */
async function startReplay(count: number, fill: (row: number) => boolean) {
  const time = new VirtualTime()
  const hints = await Hints.open(new MemoryStorage(), {
    pause: () => Promise.resolve(),
    time: () => time.now,
  })
  const indexByKey = new Map<string, number>()
  for (let i = 0; i < count; i++) {
    const key = encodeRowKey('shop@2', encodeUtf8(`row ${i}`))
    hints.add(n2, key)
  }
  await hints.close()
  // Number the rows in storage order.
  for (
    let keys = await hints.readBatch(n2);
    keys.length > 0;
    keys = await hints.readBatch(n2, keys.at(-1))
  )
    for (const key of keys) indexByKey.set(key.join(), indexByKey.size)
  const seen = { tries: 0, isThere: true }
  const player = new HintReplayer({
    hints,
    cluster: { record, isPresent: () => seen.isThere },
    rateLimiter: { acquire: () => time.clock().sleep(1) as Promise<void> },
    time: time.clock(),
    deliverRow: (_, key) => {
      seen.tries++
      return Promise.resolve(fill(indexByKey.get(key.join()) ?? -1))
    },
    onCaughtUp: () => undefined,
  })
  player.startPendingReplays()
  return { time, hints, player, seen }
}

test('deliverable hints are replayed even behind hundreds of undeliverable ones', async () => {
  const { time, hints, player } = await startReplay(1000, (row) => row >= 700)
  expect(await time.until(() => hints.getPending(n2).count === 700, HOUR_MS)).toBe(true)
  expect(time.now).toBeLessThan(2000)
  player.close()
})

test('undeliverable hints are retried slowly, and replayed promptly once delivery is possible', async () => {
  let isBack = false
  const { time, hints, player, seen } = await startReplay(4000, () => isBack)
  await time.until(() => false, 60_000)
  // A pass takes half a second and is followed by a pause nine times as long.
  expect(seen.tries / 4000).toBeGreaterThan(10)
  expect(seen.tries / 4000).toBeLessThan(14)
  isBack = true
  const since = time.now
  player.retryNow()
  expect(await time.until(() => hints.getPending(n2).count === 0, HOUR_MS)).toBe(true)
  expect(time.now - since).toBeLessThan(2000)
  player.close()
})

test('replay stops when the replica goes down again', async () => {
  const { time, player, seen } = await startReplay(1000, () => false)
  await time.until(() => seen.tries >= 8, HOUR_MS)
  seen.isThere = false
  await time.until(() => false, HOUR_MS)
  expect(seen.tries).toBeLessThan(50)
  player.close()
})
