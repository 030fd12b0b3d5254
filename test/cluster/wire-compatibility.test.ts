/**
 * Tests that messages, gossip metadata and stored values are encoded exactly as the last release
 * encoded them.
 */
import { expect, test } from '@jest/globals'
import { LAST_RELEASE, readFixture } from '../released/fixtures.js'
import { encodedSamples } from './encoded-samples.js'
import { decodeFindings } from '../../src/reports/findings-metadata.js'

test('every sample encodes to the same bytes as in the last release', () => {
  const hex = Object.entries(encodedSamples).map(([name, bytes]) => {
    return [name, Buffer.from(bytes ?? []).toString('hex')]
  })
  const released: unknown = JSON.parse(readFixture(`values-${LAST_RELEASE}.json`))
  expect(Object.fromEntries(hex)).toEqual(released)
})

test('findings without steps are decoded, because 0.11.0 gossips those until it has a ring', () => {
  const hex =
    '010c6469736b2e6661696c696e67010e697473206469736b206661696c730c45786368616e67652069742e'
  expect(decodeFindings(Buffer.from(hex, 'hex'))).toMatchObject([
    { code: 'disk.failing', grave: true, what: 'its disk fails', next: 'Exchange it.' },
  ])
})
