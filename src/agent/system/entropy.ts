/** Randomness and hashing from `node:crypto`. */
import type * as Crypto from 'node:crypto'
import { Random } from '../../base/random.ts'

let crypto: typeof Crypto | undefined

/** Loads `node:crypto` on first use. Every command imports this file, and few need it. */
export function loadCrypto(): typeof Crypto {
  return (crypto ??= process.getBuiltinModule('node:crypto'))
}

/** A generator seeded with 53 bits of the system's entropy. */
export function createSystemRandom(): Random {
  const bytes = loadCrypto().randomBytes(8)
  return Random.from((bytes.readUInt32BE(0) & 0x1fffff) * 4294967296 + bytes.readUInt32BE(4))
}

export function sha256(bytes: Uint8Array): Buffer {
  return loadCrypto().hash('sha256', bytes, 'buffer')
}
