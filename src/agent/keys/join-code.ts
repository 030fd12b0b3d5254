/**
 * A join token encodes a few addresses, the cluster's name and its key in one string. It grants
 * full membership, so messages must never echo any part of it.
 */
import { isLoopback, splitAddress } from '../../base/address.js'
import { Reader, Writer } from '../../base/bytes.js'
import { msg, setting } from '../../base/message.js'
import { sha256 } from '../system/entropy.js'
import { KEY_BYTES, keyOf, type Key } from './keyring.js'

export interface JoinCode {
  readonly cluster: string
  /** HOST:PORT of the agents to contact first. */
  readonly seeds: readonly string[]
  /** The cluster's primary key. */
  readonly key: Key
  /** A prefix of the ring's ID. Absent before bootstrap, and in tokens from older versions. */
  readonly ring?: string | undefined
}

/** The digit is the format version. */
const HEAD = 'murmur1-'
/** The checksum detects copy-and-paste errors. Only the cluster can verify the key itself. */
const CHECK_BYTES = 4
/** The size limit before base64 encoding. */
const MOST_BYTES = 1024
/** Keeps the token short. One responding seed is enough. */
const MOST_SEEDS = 3
/** Hexadecimal digits, so 64 bits. */
const RING_DIGITS = 16

/** Checks only the prefix. Any other value of `join` is treated as a file path. */
export function isCode(text: string): boolean {
  return text.startsWith(HEAD)
}

export function joinCodeText({ cluster, seeds, key, ring }: JoinCode): string {
  const out = new Writer(MOST_BYTES)
  const named = seeds.slice(0, MOST_SEEDS)
  out.text(cluster)
  out.u8(key.id)
  out.raw(key.bytes)
  out.u8(named.length)
  for (const seed of named) out.text(seed)
  // Appended last, because older versions stop reading after the addresses.
  if (ring !== undefined) out.text(ring.slice(0, RING_DIGITS))
  const bytes = out.take()
  return HEAD + Buffer.concat([bytes, checkOf(bytes)]).toString('base64url')
}

/** Returns undefined if the token is truncated or corrupt. */
export function readJoinCode(text: string): JoinCode | undefined {
  const word = text.trim()
  if (!isCode(word) || word.length > 2 * MOST_BYTES) return undefined
  const bytes = Buffer.from(word.slice(HEAD.length), 'base64url')
  const content = bytes.subarray(0, -CHECK_BYTES)
  if (!checkOf(content).equals(bytes.subarray(-CHECK_BYTES))) return undefined
  const from = new Reader(content)
  const cluster = from.text(MOST_BYTES)
  const id = from.u8()
  const key = Buffer.from(from.raw(KEY_BYTES))
  const seeds = Array.from({ length: Math.min(from.u8(), MOST_SEEDS) }, () => from.text(MOST_BYTES))
  const ring = from.left > 0 ? from.text(RING_DIGITS) : undefined
  return from.failed || id === 0 ? undefined : { cluster, seeds, key: keyOf(id, key), ring }
}

/**
 * Formats the command that adds a host. The output contains the secret token.
 * @param flags further flags that the ring requires, such as --kv
 */
export function inviting(code: string, flags: readonly string[] = []): string[] {
  const { cluster = '', seeds: [seed = ''] = [] } = readJoinCode(code) ?? {}
  const isNear = isLoopback(splitAddress(seed)?.host ?? '')
  return [
    `To add a host to the cluster ${cluster}, run this on it:`,
    '',
    // oxlint-disable-next-line murmur/settings-as-values -- a command line for another host
    `  murmur agent --join ${[code, ...flags].join(' ')}`,
    '',
    'Keep the join token secret: anyone who has it can join the cluster.',
    ...(isNear
      ? [
          msg`Other hosts cannot reach ${seed}. To let them join, restart that agent
      with ${setting('bind')}.`.text,
        ]
      : []),
  ]
}

function checkOf(bytes: Uint8Array): Buffer {
  return sha256(bytes).subarray(0, CHECK_BYTES)
}
