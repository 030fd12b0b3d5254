/**
 * A join token encodes a few addresses, the cluster's name and its key in one string. It grants
 * full membership, so messages must never echo any part of it.
 */
import { isLoopback, splitAddress } from '../../base/address.ts'
import { Reader, Writer } from '../../base/wire/bytes.ts'
import { formatList } from '../../base/text/format-list.ts'
import { msg, setting } from '../../base/text/message.ts'
import { sha256 } from '../system/entropy.ts'
import { KEY_BYTES, createKey, type Key } from './keyring.ts'

export interface JoinToken {
  readonly cluster: string
  /** HOST:PORT of the agents to contact first. */
  readonly seeds: readonly string[]
  /** The cluster's primary key. */
  readonly key: Key
  /** A prefix of the ring's ID. Absent before bootstrap, and in tokens from older versions. */
  readonly ring?: string | undefined
  /** Whether the ring's members run the built-in store. */
  readonly kv?: boolean
}

/** The digit is the format version. */
const TOKEN_PREFIX = 'murmur1-'
/** The checksum detects copy-and-paste errors. Only the cluster can verify the key itself. */
const CHECKSUM_BYTES = 4
/** The size limit before base64 encoding. */
const MAX_TOKEN_BYTES = 1024
/** Keeps the token short. One responding seed is enough. */
const MAX_SEEDS = 3
/** Hexadecimal digits, so 64 bits. */
const RING_ID_DIGITS = 16
/** Takes the place of a missing ID if more follows. */
const NO_RING = '-'
/** A bit of the optional byte after the ring's ID. */
const KV_FLAG = 1

/** Checks only the prefix. Any other value of `join` is treated as a file path. */
export function isJoinToken(text: string): boolean {
  return text.startsWith(TOKEN_PREFIX)
}

export function encodeJoinToken({ cluster, seeds, key, ring, kv }: JoinToken): string {
  const out = new Writer(MAX_TOKEN_BYTES)
  const includedSeeds = seeds.slice(0, MAX_SEEDS)
  out.text(cluster)
  out.u8(key.id)
  out.raw(key.bytes)
  out.u8(includedSeeds.length)
  for (const seed of includedSeeds) out.text(seed)
  if (ring !== undefined || kv === true) out.text(ring?.slice(0, RING_ID_DIGITS) ?? NO_RING)
  if (kv === true) out.u8(KV_FLAG)
  const bytes = out.take()
  return TOKEN_PREFIX + Buffer.concat([bytes, computeChecksum(bytes)]).toString('base64url')
}

/** Returns undefined if the token is truncated or corrupt. */
export function decodeJoinToken(text: string): JoinToken | undefined {
  const token = text.trim()
  if (!isJoinToken(token) || token.length > 2 * MAX_TOKEN_BYTES) return undefined
  const bytes = Buffer.from(token.slice(TOKEN_PREFIX.length), 'base64url')
  const content = bytes.subarray(0, -CHECKSUM_BYTES)
  if (!computeChecksum(content).equals(bytes.subarray(-CHECKSUM_BYTES))) return undefined
  const reader = new Reader(content)
  const cluster = reader.text(MAX_TOKEN_BYTES)
  const id = reader.u8()
  const key = Buffer.from(reader.raw(KEY_BYTES))
  const seeds = Array.from({ length: Math.min(reader.u8(), MAX_SEEDS) }, () =>
    reader.text(MAX_TOKEN_BYTES),
  )
  const ringId = reader.remaining > 0 ? reader.text(RING_ID_DIGITS) : NO_RING
  const ring = ringId === NO_RING ? undefined : ringId
  const kv = reader.remaining > 0 && (reader.u8() & KV_FLAG) !== 0
  if (reader.failed || id === 0) return undefined
  return { cluster, seeds, key: createKey(id, key), ring, ...(kv && { kv }) }
}

/**
 * Formats the steps that add a host. The output contains the secret token.
 * @param flags further flags that the ring requires, such as --kv
 */
export function formatJoinInstructions(token: string, flags: readonly string[] = []): string[] {
  const { cluster = '', seeds = [] } = decodeJoinToken(token) ?? {}
  const [seed = ''] = seeds
  const isLoopbackSeed = isLoopback(splitAddress(seed)?.host ?? '')
  return [
    `To add a host to the cluster ${cluster}, save this join token there in a private file:`,
    '',
    `  ${token}`,
    '',
    'Then run:',
    '',
    // oxlint-disable-next-line murmur/settings-as-values -- a command line for another host
    `  murmur agent --join ${['FILE', ...flags].join(' ')}`,
    '',
    `The new host must be able to reach ${formatList(seeds, 'or')}.`,
    'Keep the join token secret: anyone who has it can join the cluster.',
    msg`If the cluster uses API tokens, copy their file too, and set ${setting('tokensFile')}.`
      .text,
    ...(isLoopbackSeed
      ? [
          msg`Other hosts cannot reach ${seed}. To let them join, restart that agent
      with ${setting('bind')}.`.text,
        ]
      : []),
  ]
}

function computeChecksum(bytes: Uint8Array): Buffer {
  return sha256(bytes).subarray(0, CHECKSUM_BYTES)
}
