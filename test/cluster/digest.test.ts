/** The digests of records do not depend on whose SHA-256 makes them. */
import { createHash } from 'node:crypto'
import { sha256 } from '@noble/hashes/sha2.js'
import { afterEach, expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.js'
import { digestHex, setSha256Implementation } from '../../src/cluster/record/digest.js'

afterEach(() => {
  setSha256Implementation(sha256)
})

test("the host's own SHA-256 gives the same digests", () => {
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
