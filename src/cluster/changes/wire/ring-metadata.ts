/**
 * The gossip metadata that a node publishes for ring changes: its current record, its change
 * requests, and the movements that it has finished streaming. If this metadata is lost, changes
 * take longer, but safety does not depend on it.
 */
import { memoize } from '../../../base/collections/cache.ts'
import {
  decodePrefix,
  checked,
  encodeToBytes,
  truncatedList,
  flag,
  decodeBytes,
  struct,
  u32,
  withWriter,
  type Infer,
} from '../../../base/wire/codec.ts'
import { digestHex, NO_DIGEST } from '../../record/digest.ts'
import { encodeOrThrow, count, digest, name } from '../../record/fields.ts'

/** One entry for each of `MAX_CONCURRENT_MOVES` movements, plus one for the locks. */
export const MAX_STREAMED_MOVES = 65

const NONE: readonly never[] = []

const GossipedRingState = struct({
  clusterId: digest,
  /**
   * The persisted and applied epoch. The node checks every request against this record or a later
   * one.
   */
  epoch: count,
  digest: checked(digest, (read) => read !== NO_DIGEST),
  /** Hash of the IDs of all pending change requests that the node knows; see `hashRequestIds`. */
  requestsHash: u32,
  /** Whether the node votes. False if its disk is failing or stale. */
  canVote: flag,
  /**
   * Promises and accepts that the node has ever persisted. A lower count later reveals a stale
   * disk.
   */
  voteCount: count,
})
export type GossipedRingState = Infer<typeof GossipedRingState>

export function encodeRingState(state: GossipedRingState): Uint8Array {
  return encodeToBytes(GossipedRingState, state, 128)
}

/** Cached, so that nodes in one process, which share buffers, decode each value only once. */
const decodeStateOnce = memoize((bytes: Uint8Array) => decodePrefix(GossipedRingState, bytes))

export function decodeRingState(bytes: Uint8Array | null): GossipedRingState | undefined {
  return bytes === null ? undefined : decodeStateOnce(bytes)
}

/**
 * Returns an order-independent 32-bit hash of request IDs, by which voters check that they know the
 * same requests.
 */
export function hashRequestIds(requests: readonly { readonly id: string }[]): number {
  return hashOnce(requests.length === 0 ? NONE : requests)
}

/** Every tick of the ring hashes its pending requests, which rarely change. */
const hashOnce = memoize((requests: readonly { readonly id: string }[]): number => {
  const bytes = withWriter(24 * requests.length + 1, (out) => {
    for (const id of requests.map((each) => each.id).sort()) out.text(id)
    return out.take()
  })
  return parseInt(digestHex(bytes).slice(0, 8), 16)
})

const StreamedMovesCodec = truncatedList(name, MAX_STREAMED_MOVES)

export function encodeStreamedMoves(moves: readonly string[]): Uint8Array {
  return encodeOrThrow(StreamedMovesCodec, moves)
}

const decodeMovesOnce = memoize((bytes: Uint8Array) => decodePrefix(StreamedMovesCodec, bytes))

export function decodeStreamedMoves(bytes: Uint8Array | null): readonly string[] {
  return (bytes && decodeMovesOnce(bytes)) ?? NONE
}

export function encodeEpoch(epoch: number): Uint8Array {
  return encodeToBytes(count, epoch, 8)
}

export function decodeEpoch(bytes: Uint8Array): number | undefined {
  return decodeBytes(count, bytes)
}

/** What a node publishes before it belongs to a ring. */
const BootstrapOffer = struct({
  /** How many nodes must be up to bootstrap the cluster; 0 if this node only joins. */
  expect: count,
  /** The highest feature level that the node supports. */
  features: count,
})
export type BootstrapOffer = Infer<typeof BootstrapOffer>

export function encodeBootstrapOffer(offer: BootstrapOffer): Uint8Array {
  return encodeToBytes(BootstrapOffer, offer, 16)
}

export function decodeBootstrapOffer(bytes: Uint8Array | null): BootstrapOffer | undefined {
  return bytes === null ? undefined : decodePrefix(BootstrapOffer, bytes)
}
