/** Tests that a disk which rejects writes still has the space to delete rows. */
import { afterAll, expect, test } from '@jest/globals'
import { createHook } from 'node:async_hooks'
import { mkdtempSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DiskReserve } from '../../../src/agent/disk/free-space.ts'

const MIB = 1024 * 1024
const directory = mkdtempSync(join(tmpdir(), 'murmur-reserve-'))
afterAll(() => rmSync(directory, { recursive: true }))

test.each([1, 64, 127, 128, 255, 256, 1000])(
  'with a reserve of %i MiB, a store of any size can compact and delete once writes are rejected',
  async (reserveMib) => {
    const table = join(directory, 'table')
    writeFileSync(table, '')
    for (const storedMib of [8, 50, 128, 500]) {
      truncateSync(table, storedMib * MIB)
      const accepts = async (freeMib: number, isFreeing = false): Promise<boolean> => {
        const getFree = () => Promise.resolve(freeMib * MIB)
        const reserve = new DiskReserve(directory, reserveMib * MIB, getFree)
        return (await reserve.checkSpace(0, isFreeing)) === undefined
      }
      let freeMib = Math.max(reserveMib, 256)
      expect(await accepts(freeMib)).toBe(true)
      while (await accepts(freeMib)) freeMib -= 4
      expect(freeMib).toBeGreaterThan(Math.min(storedMib, 128))
      expect(await accepts(freeMib, true)).toBe(true)
    }
  },
)

test('a check of a disk with ample space does not read the directory', async () => {
  const reserve = new DiskReserve(directory, 64 * MIB, () => Promise.resolve(256 * MIB))
  let fileRequests = 0
  const hook = createHook({
    init: (_, type) => {
      if (type.startsWith('FSREQ')) fileRequests++
    },
  }).enable()
  const shortage = await reserve.checkSpace(0).finally(() => hook.disable())
  expect({ shortage, fileRequests }).toEqual({ shortage: undefined, fileRequests: 0 })
})
