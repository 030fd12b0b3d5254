/** Tests hint replay to a recovered replica when some rows cannot be delivered. */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { HintReplayer } from '../../../../src/features/kv/core/repair/hint-replayer.ts'
import { Hints } from '../../../../src/features/kv/core/repair/hints.ts'
import { encodeRowKey } from '../../../../src/features/kv/core/row.ts'
import { bootstrapRing, hostIdFor } from '../../../cluster/fixture.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'

const HOUR_MS = 3_600_000
const { record } = bootstrapRing('n1', 'n2', 'n3')
const n2 = hostIdFor('n2')

/** @param canDeliver returns whether the row with the given index can be delivered */
async function startReplay(count: number, canDeliver: (row: number) => boolean) {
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
  const replica = { deliveryAttempts: 0, isUp: true }
  const replayer = new HintReplayer({
    hints,
    cluster: { record, isPresent: () => replica.isUp },
    rateLimiter: { acquire: () => time.clock().sleep(1) as Promise<void> },
    time: time.clock(),
    deliverBatch: () => Promise.resolve([]),
    deliverRow: (_, key) => {
      replica.deliveryAttempts++
      return Promise.resolve(canDeliver(indexByKey.get(key.join()) ?? -1))
    },
    onCaughtUp: () => undefined,
  })
  replayer.startPendingReplays()
  return { time, hints, replayer, replica }
}

test('deliverable hints are replayed even behind hundreds of undeliverable ones', async () => {
  const { time, hints, replayer } = await startReplay(1000, (row) => row >= 700)
  expect(await time.until(() => hints.getPending(n2).count === 700, HOUR_MS)).toBe(true)
  expect(time.now).toBeLessThan(2000)
  replayer.close()
})

test('undeliverable hints are retried slowly, and replayed promptly once delivery is possible', async () => {
  let isDeliverable = false
  const { time, hints, replayer, replica } = await startReplay(4000, () => isDeliverable)
  await time.until(() => false, 60_000)
  // A pass takes half a second and is followed by a pause nine times as long.
  expect(replica.deliveryAttempts / 4000).toBeGreaterThan(10)
  expect(replica.deliveryAttempts / 4000).toBeLessThan(14)
  isDeliverable = true
  const since = time.now
  replayer.retryNow()
  expect(await time.until(() => hints.getPending(n2).count === 0, HOUR_MS)).toBe(true)
  expect(time.now - since).toBeLessThan(2000)
  replayer.close()
})

test('replay stops when the replica goes down again', async () => {
  const { time, replayer, replica } = await startReplay(1000, () => false)
  await time.until(() => replica.deliveryAttempts >= 8, HOUR_MS)
  replica.isUp = false
  await time.until(() => false, HOUR_MS)
  expect(replica.deliveryAttempts).toBeLessThan(50)
  replayer.close()
})
