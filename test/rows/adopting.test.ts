/** What a new replica takes over from its source, and when. */
import { expect, test } from '@jest/globals'
import { createWatermarkAdoption, findPurgedRows } from '../../src/rows/copying/range-streamer.js'
import { withPresentedToken } from '../../src/rows/store/row-fence.js'
import { encodeRowEntry } from '../../src/rows/row.js'
import { idOf } from '../cluster/fixture.js'

test('the promise comes before the rows, the floor after them, and neither ever falls', () => {
  const source = { promise: 20, floor: 10 }
  expect(createWatermarkAdoption(source, false)({ promise: 5, floor: 3 })).toEqual({
    promise: 20,
    floor: 3,
  })
  expect(createWatermarkAdoption(source, true)({ promise: 5, floor: 3 })).toEqual({
    promise: 20,
    floor: 10,
  })
  expect(createWatermarkAdoption(source, true)({ promise: 25, floor: 12 })).toEqual({
    promise: 25,
    floor: 12,
  })
})

test('what the source knows to be deleted goes, and a token that was shown meanwhile stays', () => {
  const stamp = { millis: 5, counter: 0, hostId: idOf('n1') }
  const key = Uint8Array.of(7)
  const old = encodeRowEntry({ keyspace: 'shop', key, value: key, stamp })
  const bid = { lock: 'a', token: 2, stamp }
  const shown = { key: old.key, value: withPresentedToken(null, bid) }
  const guarded = { key: old.key, value: withPresentedToken(old.value, bid) }
  const source = [{ from: new Uint8Array(), to: null, bounds: { promise: 9, floor: 9 } }]
  expect(findPurgedRows([old], source)).toEqual([{ ...old, left: null }])
  expect(findPurgedRows([shown], source)).toEqual([])
  expect(findPurgedRows([guarded], source)).toEqual([{ ...guarded, left: shown.value }])
})
