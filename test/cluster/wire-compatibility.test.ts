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
  const text = readFileSync('test/released/bytes-62f1bdf.json', 'utf8')
  const released = JSON.parse(text) as Record<string, string>
  // c9db32be appended a size limit to the digest request, and encodes that of the sample like this.
  const span = `${released['span']}f0a204`
  expect(Object.fromEntries(hex)).toEqual({ ...released, span })
})
