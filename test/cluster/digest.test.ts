/** Tests that record digests do not depend on the SHA-256 implementation. */
import { createHash } from 'node:crypto'
import { sha256 } from '@noble/hashes/sha2.js'
import { afterEach, expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.ts'
import { digestHex, setSha256Implementation } from '../../src/cluster/record/digest.ts'

afterEach(() => {
  setSha256Implementation(sha256)
})

test('the SHA-256 of node:crypto gives the same digests as the default implementation', () => {
  const random = Random.from(1)
  const inputs = [0, 1, 55, 56, 63, 64, 65, 1000, 70_000].map((length) =>
    Uint8Array.from({ length }, () => random.int(256)),
  )
  const plain = inputs.map(digestHex)
  let calls = 0
  setSha256Implementation((bytes) => {
    calls++
    return createHash('sha256').update(bytes).digest()
  })
  expect(inputs.map(digestHex)).toEqual(plain)
  expect(calls).toBe(inputs.length)
})
