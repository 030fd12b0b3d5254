/** Tests the binary encoding of lock protocol messages. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { assertDefined } from '../../src/base/assert.ts'
import {
  isLockMessage,
  encodeLockMessage,
  decodeLockMessage,
} from '../../src/locks/lock-message.ts'
import { lockMessage } from './arbitrary.ts'

test('every lock message round-trips', async () => {
  await fc.assert(
    fc.property(lockMessage, (message) => {
      const bytes = assertDefined(encodeLockMessage(message), 'a message that fits')
      expect(isLockMessage(bytes)).toBe(true)
      expect(decodeLockMessage(bytes)).toEqual(message)
    }),
  )
})

test('a list of 5,000 waiters is truncated to the first 4,096 when encoded', () => {
  const waiting = Array.from(
    { length: 5000 },
    (_, i) => `00000000-0000-4000-8000-${String(i).padStart(12, '0')}`,
  )
  const value = { token: 7, holder: null }
  const report = { voter: assertDefined(waiting[0], 'an agent'), value, silence: null, waiting }
  const body = { kind: 'inspected', query: 1, report } as const
  const bytes = assertDefined(
    encodeLockMessage({
      head: { cluster: 1, configurationEpoch: 1, sender: report.voter, writeCount: 0 },
      body,
    }),
    'a message that fits',
  )
  const read = decodeLockMessage(bytes)?.body
  expect(read).toMatchObject({ report: { waiting: waiting.slice(0, 4096) } })
})
