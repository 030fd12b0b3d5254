/** Tests the simulated store with corrupt rows. */
import { expect, test } from '@jest/globals'
import { RowStore } from '../../simulations/swarm/ring/simulated-parts/row-store.ts'
import { VirtualStorage } from '../../simulations/swarm/ring/simulated-parts/virtual-storage.ts'
import { compareBytes } from '../../src/base/wire/byte-order.ts'
import { encodeUtf8 } from '../../src/base/utf8.ts'
import { encodeRowEntry } from '../../src/features/kv/core/row.ts'
import { CorruptRowError, type Entry } from '../../src/base/storage.ts'
import { hostIdFor } from '../cluster/fixture.ts'

const stamp = { millis: 1000, counter: 0, hostId: hostIdFor('n1') }
const rows = 'abcdefgh'
  .split('')
  .map(encodeUtf8)
  .map((key) => encodeRowEntry({ keyspace: 'shop', key, stamp, value: key }))
  .sort((a, b) => compareBytes(a.key, b.key))

test('a scan never returns a corrupt row, even if the row is repaired during the scan', async () => {
  const store = new RowStore()
  // The first row written is corrupted, so write in reverse to make it the last row scanned.
  store.write([...rows].reverse())
  store.corruptRows(rows.length)
  const resolveAtOnce = (): Promise<void> => Promise.resolve()
  const observer = {
    count: () => undefined,
    onWatermarkRaised: () => undefined,
    onScanned: () => undefined,
  }
  const storage = new VirtualStorage(store, { read: resolveAtOnce, write: resolveAtOnce }, observer)
  const scanned: Entry[] = []
  const scan = async (): Promise<void> => {
    for await (const batch of storage.scan({ from: encodeUtf8('shop'), to: null })) {
      scanned.push(...batch)
      store.write(rows)
    }
  }
  await expect(scan()).rejects.toThrow(CorruptRowError)
  expect(scanned).toEqual(rows.slice(0, -1))
})
