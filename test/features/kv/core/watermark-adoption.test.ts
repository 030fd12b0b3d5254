/**
 * Tests how a new replica adopts its source's repair watermarks: the write barrier and the
 * tombstone purge watermark.
 */
import { expect, test } from '@jest/globals'
import {
  createWatermarkAdoption,
  findPurgedRows,
} from '../../../../src/features/kv/core/streaming/span-transfer.ts'
import { withPresentedToken } from '../../../../src/features/kv/core/store/row-fence.ts'
import { encodeRowEntry } from '../../../../src/features/kv/core/row.ts'
import { hostIdFor } from '../../../cluster/fixture.ts'

test('the write barrier is adopted before streaming and the purge watermark after, and neither decreases', () => {
  const source = { writeBarrier: 20, purgeWatermark: 10 }
  expect(createWatermarkAdoption(source, false)({ writeBarrier: 5, purgeWatermark: 3 })).toEqual({
    writeBarrier: 20,
    purgeWatermark: 3,
  })
  expect(createWatermarkAdoption(source, true)({ writeBarrier: 5, purgeWatermark: 3 })).toEqual({
    writeBarrier: 20,
    purgeWatermark: 10,
  })
  expect(createWatermarkAdoption(source, true)({ writeBarrier: 25, purgeWatermark: 12 })).toEqual({
    writeBarrier: 25,
    purgeWatermark: 12,
  })
})

test("rows below the source's purge watermark are dropped, but their fencing tokens are kept", () => {
  const stamp = { millis: 5, counter: 0, hostId: hostIdFor('n1') }
  const key = Uint8Array.of(7)
  const oldRow = encodeRowEntry({ keyspace: 'shop', key, value: key, stamp })
  const fenceToken = { lock: 'a', token: 2, stamp }
  const tokenOnly = { key: oldRow.key, value: withPresentedToken(null, fenceToken) }
  const rowWithToken = { key: oldRow.key, value: withPresentedToken(oldRow.value, fenceToken) }
  const source = [
    { from: new Uint8Array(), to: null, watermarks: { writeBarrier: 9, purgeWatermark: 9 } },
  ]
  expect(findPurgedRows([oldRow], source)).toEqual([{ ...oldRow, left: null }])
  expect(findPurgedRows([tokenOnly], source)).toEqual([])
  expect(findPurgedRows([rowWithToken], source)).toEqual([
    { ...rowWithToken, left: tokenOnly.value },
  ])
})
