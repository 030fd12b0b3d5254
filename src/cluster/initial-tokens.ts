/**
 * A node's tokens before a ring exists to allocate them. They are pseudo-random, seeded by the host
 * ID, and therefore the same after every restart.
 */
import { token } from './record/fields.ts'
import { Reader, Writer } from '../base/wire/bytes.ts'
import { Random, scramble } from '../base/random.ts'
import { hostIdWords, type HostId } from '../gossip/identity.ts'
import type { MemberRole } from '../gossip/role.ts'
import type { Token } from '../ring/token.ts'
import { encodeRole, type TokenFields } from '../gossip/wire/role-encoding.ts'

export function generateInitialTokens(hostId: HostId, count: number): Uint8Array {
  const seed = hostIdWords(hostId).reduce(scramble)
  const random = Random.from(seed).fork('tokens')
  const out = new Writer(count * 8)
  for (let i = 0; i < count * 2; i++) out.u32(random.bits())
  return out.take()
}

/** Returns undefined if the value is absent or malformed. */
export function decodeInitialTokens(value: Uint8Array | undefined): Token[] | undefined {
  if (value === undefined || value.length === 0 || value.length % 8 !== 0) return undefined
  const reader = new Reader(value)
  return Array.from({ length: value.length / 8 }, () => token.read(reader))
}

/** Returns the token fields of a node's gossip identity. */
export function computeTokenFields(
  hostId: HostId,
  role: MemberRole,
  tokenCount: number,
): TokenFields {
  if (role !== 'storing') return encodeRole(role)
  return { tokenCount, tokenDigest: hashTokens(generateInitialTokens(hostId, tokenCount)) }
}

/**
 * A 32-bit hash of the encoded tokens. Two lists collide with a probability of one in four billion.
 */
export function hashTokens(tokens: Uint8Array): number {
  return tokens.reduce((hash, byte) => scramble(hash, byte), tokens.length)
}
