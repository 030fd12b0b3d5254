/**
 * The code by which a host joins a cluster: some addresses, the cluster's name and its key, in one word.
 * Whoever has it is a full member, so no message repeats a letter of it.
 */
import { isLoopback, splitAddress } from '../../base/address.js'
import { Reader, Writer } from '../../base/bytes.js'
import { msg, setting } from '../../base/message.js'
import { sha256 } from '../system/entropy.js'
import { KEY_BYTES, keyOf, type Key } from './keyring.js'

export interface JoinCode {
  readonly cluster: string
  /** HOST:PORT of agents to ask first. */
  readonly seeds: readonly string[]
  /** The key with which the cluster seals. */
  readonly key: Key
  /** The first digits of the id of its ring; absent before there is one, and in codes of earlier releases. */
  readonly ring?: string | undefined
}

/** The beginning of every code. Its digit is the version of the format behind it. */
const HEAD = 'murmur1-'
/** Bytes of a checksum that finds letters which were lost in copying. Only the cluster can check the key. */
const CHECK_BYTES = 4
/** Most bytes of a code before they are written as letters. */
const MOST_BYTES = 1024
/** Addresses in a code: more make it longer, and one that answers is enough. */
const MOST_SEEDS = 3
/** Digits of the id of a ring that a code has: 64 bits. */
const RING_DIGITS = 16

/** Whether a text is meant as a code; anything else is the name of a file that has one. */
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
  // Earlier releases do not read beyond the addresses.
  if (ring !== undefined) out.text(ring.slice(0, RING_DIGITS))
  const bytes = out.take()
  return HEAD + Buffer.concat([bytes, checkOf(bytes)]).toString('base64url')
}

/** Reads a code; undefined where it is not whole. */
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

/** The line for further hosts, for whoever may see the key. @param flags without which the ring refuses them, such as --kv */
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
