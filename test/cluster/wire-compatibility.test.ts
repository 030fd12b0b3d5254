/**
 * Tests that messages, gossip metadata and stored values are encoded exactly as a released build
 * encoded them.
 */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { encodedSamples } from './encoded-samples.js'

test('every sample encodes to the same bytes as in release 62f1bdf', () => {
  const hex = Object.entries(encodedSamples).map(([name, bytes]) => {
    return [name, Buffer.from(bytes ?? []).toString('hex')]
  })
  const released: unknown = JSON.parse(readFileSync('test/released/bytes-62f1bdf.json', 'utf8'))
  expect(Object.fromEntries(hex)).toEqual(released)
})
