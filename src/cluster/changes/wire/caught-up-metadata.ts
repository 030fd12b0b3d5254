/**
 * The metadata entry with which a node announces that its replicas are up to date. The value is the
 * node's generation, so a restart invalidates it. Reads then try the node last, until it has caught
 * up and published the new generation.
 */
import { decodePrefix, encodeToBytes, varint } from '../../../base/wire/codec.ts'

export function encodeCaughtUpGeneration(generation: number): Uint8Array {
  return encodeToBytes(varint, generation, 8)
}

/**
 * Returns the generation in which the node caught up, or 0 if the entry is missing or malformed.
 */
export function decodeCaughtUpGeneration(bytes: Uint8Array | null): number {
  return (bytes && decodePrefix(varint, bytes)) ?? 0
}
