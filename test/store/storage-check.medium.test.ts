/** The library's direct check of a storage, which `murmur contract` runs as its rule `storage`. */
import { expect, test } from '@jest/globals'
import type { StoreRow } from '../../src/store/row-storage.ts'
import { checkStorage } from '../../src/store/storage-check.ts'
import { MemoryStorage } from './memory-storage.ts'
import { STORAGE_MISTAKES } from './programs/variants.ts'

test('the check passes a correct storage, and leaves no rows in it', async () => {
  const storage = new MemoryStorage()
  await checkStorage(storage)
  expect(storage.getRows('check@0').size).toBe(0)
})

test.each(Object.entries(STORAGE_MISTAKES))(
  'the check fails a storage in which %s',
  async (_, variant) => {
    const correct = new MemoryStorage()
    const storage = {
      scan: correct.scan.bind(correct),
      merge: correct.merge.bind(correct),
      delete: correct.delete.bind(correct),
      ...variant.storage?.(correct),
    }
    await expect(checkStorage(storage)).rejects.toMatchObject({ name: 'Error' })
  },
)

/** Returns a storage that passes each merged row through `change`, which may throw. */
function createChangingStorage(change: (row: StoreRow) => StoreRow): MemoryStorage {
  const storage = new MemoryStorage()
  const merge = storage.merge.bind(storage)
  storage.merge = (keyspace, rows) => merge(keyspace, rows.map(change))
  return storage
}

test('a storage may reject only the rows that exceed the required sizes', async () => {
  const checkWithLimits = (keyBytes: number, valueBytes: number) =>
    checkStorage(
      createChangingStorage((row) => {
        if (row.key.length > keyBytes || (row.value?.length ?? 0) > valueBytes)
          throw new Error('E42')
        return row
      }),
    )
  await checkWithLimits(255, 2 ** 20)
  await expect(checkWithLimits(254, 2 ** 20)).rejects.toThrow('E42')
  await expect(checkWithLimits(255, 2 ** 20 - 1)).rejects.toThrow('E42')
})

test('a failure shows the first row that differs, as expected and as found', async () => {
  const shifted = createChangingStorage((row) =>
    row.token === 7n ? { ...row, value: Buffer.from('found') } : row,
  )
  await expect(checkStorage(shifted)).rejects.toThrow(/token 7,.*\\x02.*token 7,.*"found"/)
  const flipped = createChangingStorage((row) => {
    const value = row.value && Buffer.from(row.value)
    if (value !== null && value.length > 70_000) value[70_000] = 0
    return { ...row, value }
  })
  await expect(checkStorage(flipped)).rejects.toThrow(/ 70000 .*\\x00/)
})
