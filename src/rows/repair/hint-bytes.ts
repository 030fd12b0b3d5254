/**
 * The storage format of hints, whose keys sort before all rows. For each replica there is one entry
 * per missed row, and one with the totals, so that a node need not count its hints at startup.
 *
 * An engine may accept only keys as long as those of its rows. On such an engine, the hint for a
 * long key is stored under the key's hash, with the key itself as the value.
 */
import { sha256 } from '@noble/hashes/sha2.js'
import { Writer } from '../../base/bytes.js'
import { beginning, encoded, struct, varint, type Infer } from '../../base/codec.js'
import type { HostId } from '../../gossip/identity.js'
import type { Entry, Span } from '../storage.js'
import { hostId as hostIdOf } from '../../cluster/record/fields.js'

/**
 * A hint's key is `!h`, the replica's host ID, and then either the row's storage key or `DIGESTED`
 * and its hash.
 */
const HINT = Uint8Array.of(0x21, 0x68)
/** The key of a replica's hint totals is `!i` and its host ID. */
const HEAP = Uint8Array.of(0x21, 0x69)
const ID_BYTES = 16
const HEAD_BYTES = HINT.length + ID_BYTES
/**
 * Every engine accepts keys of this length: the longest prefix that an agent adds to a client's
 * key, plus one byte.
 */
const SURE_BYTES = 75
/** Precedes a hashed key. No row key starts with this byte. */
const DIGESTED = Uint8Array.of(0xfe)
/** Three numbers of at most 53 bits, up to 8 bytes each. */
const HEAP_BYTES = 24

const Heap = struct({
  count: varint,
  /** The total length of the storage keys. */
  bytes: varint,
  /**
   * When the replica last missed a write for which no hint could be stored, in epoch milliseconds;
   * 0 if never.
   */
  more: varint,
})

/** The totals of the hints for one replica. */
export interface HintHeap extends Infer<typeof Heap> {
  readonly hostId: HostId
}

/**
 * Returns the storage entry for a hint.
 *
 * @param key the storage key of the row
 * @param takesAny whether the store accepts keys of any length
 */
export function hintEntry(hostId: HostId, key: Uint8Array, takesAny: boolean): Entry {
  if (takesAny || HEAD_BYTES + key.length <= SURE_BYTES)
    return { key: under(HINT, hostId, key), value: NOTHING }
  return { key: under(HINT, hostId, DIGESTED, sha256(key)), value: key }
}

/**
 * Returns the storage key of a hint's row. Returns undefined if the key was hashed and the value is
 * missing because it is corrupt.
 */
export function rowOfHint({
  key,
  value,
}: Pick<Entry, 'key'> & Partial<Entry>): Uint8Array | undefined {
  return key[HEAD_BYTES] === DIGESTED[0] ? value : key.subarray(HEAD_BYTES)
}

/**
 * Returns the span of all hints for one replica. Row keys start with a keyspace name, which never
 * contains the byte 0xff.
 */
export function hintsOf(hostId: HostId): Span {
  return { from: under(HINT, hostId), to: under(HINT, hostId, Uint8Array.of(0xff)) }
}

export const ALL_HEAPS: Span = { from: HEAP, to: Uint8Array.of(0x21, 0x6a) }

export function heapEntry({ hostId, count, bytes, more }: HintHeap): Entry {
  return { key: under(HEAP, hostId), value: encoded(Heap, { count, bytes, more }, HEAP_BYTES) }
}

/** Returns the host ID in the key of a totals entry, or undefined if it is malformed. */
export function hostOfHeap(key: Uint8Array): HostId | undefined {
  return beginning(hostIdOf, key.subarray(HEAP.length))
}

/** Returns undefined if the entry is malformed. */
export function readHeap({ key, value }: Entry): HintHeap | undefined {
  const of = hostOfHeap(key)
  const heap = beginning(Heap, value)
  return of === undefined || heap === undefined ? undefined : { hostId: of, ...heap }
}

const NOTHING = new Uint8Array()

function under(prefix: Uint8Array, hostId: HostId, ...rest: readonly Uint8Array[]): Uint8Array {
  const out = new Writer(rest.reduce((sum, { length }) => sum + length, HEAD_BYTES))
  out.raw(prefix)
  hostIdOf.write(out, hostId)
  for (const part of rest) out.raw(part)
  return out.take()
}
