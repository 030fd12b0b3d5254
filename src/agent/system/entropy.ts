/** Randomness and hashing from `node:crypto`. */
import { createHash, randomBytes } from 'node:crypto'
import { Random } from '../../base/random.js'

/** A generator seeded with 53 bits of the system's entropy. */
export function createSystemRandom(): Random {
  const bytes = randomBytes(8)
  return Random.from((bytes.readUInt32BE(0) & 0x1fffff) * 4294967296 + bytes.readUInt32BE(4))
}

export function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest()
}
