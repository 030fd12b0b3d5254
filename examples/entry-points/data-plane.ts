/** Merges two versions of a row into a replica. The later write wins, in whatever order they arrive. */
import { randomUUID } from 'node:crypto'
import {
  decodeRowEntry,
  encodeRowEntry,
  HybridClock,
  VersionedStore,
} from 'murmuration-cluster/data-plane'
import { MemoryStorage } from 'murmuration-cluster/storage'

const clock = new HybridClock(randomUUID())

function createVersion(value: string) {
  return encodeRowEntry({
    keyspace: 'shop@1',
    key: Buffer.from('colour'),
    value: Buffer.from(value),
    stamp: clock.next(Date.now()),
  })
}

const older = createVersion('red')
const newer = createVersion('blue')

const storage = new MemoryStorage()
const replica = new VersionedStore(storage)
await replica.put(newer)
await replica.put(older)

const stored = await storage.get(newer.key)
const row = stored && decodeRowEntry({ key: newer.key, value: stored })
console.log(`colour = ${Buffer.from(row?.value ?? []).toString()}`)
