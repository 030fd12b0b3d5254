/**
 * The difference between two encoded records. A delta rebuilds the target from ranges of the base
 * and from literal bytes, so it does not depend on the fields of a record. It carries the target's
 * digest: applying it gives either exactly the target or nothing.
 */
import { blob, list, struct, type Infer } from '../../base/wire/codec.ts'
import { digestHex } from './digest.ts'
import { count, digest, MAX_RECORD_BYTES } from './fields.ts'

/**
 * The base is indexed in blocks of this size, which is also the shortest range worth copying. Every
 * common range of at least twice this size contains a whole block.
 */
const BLOCK_BYTES = 16

/** Appends `literal` to the output, and then `length` bytes of the base, starting at `offset`. */
const DeltaInstruction = struct({ literal: blob(MAX_RECORD_BYTES), offset: count, length: count })
type DeltaInstruction = Infer<typeof DeltaInstruction>

export const RecordDelta = struct({
  /** The digest of the target. */
  digest,
  instructions: list(DeltaInstruction, MAX_RECORD_BYTES / BLOCK_BYTES + 1),
})
export type RecordDelta = Infer<typeof RecordDelta>

/** Returns a delta that turns `base` into `target`, in time linear in their sizes. */
export function computeDelta(base: Uint8Array, target: Uint8Array): RecordDelta {
  const blocks = indexBlocks(base)
  const instructions: DeltaInstruction[] = []
  /** The instructions so far produce the target up to this position. */
  let covered = 0
  for (let position = 0; position + BLOCK_BYTES <= target.length; position++) {
    let offset = blocks[hashBlock(target, position) & (blocks.length - 1)] ?? 0
    let length = measureCommonRange(base, offset, target, position)
    if (length < BLOCK_BYTES) continue
    // The common range may begin before the block boundary.
    while (position > covered && offset > 0 && base[offset - 1] === target[position - 1]) {
      position--
      offset--
      length++
    }
    instructions.push({ literal: target.slice(covered, position), offset, length })
    covered = position + length
    position = covered - 1
  }
  if (covered < target.length)
    instructions.push({ literal: target.slice(covered), offset: 0, length: 0 })
  return { digest: digestHex(target), instructions }
}

/** Returns the target, or undefined if the delta is malformed or was computed for another base. */
export function applyDelta(base: Uint8Array, delta: RecordDelta): Uint8Array | undefined {
  let size = 0
  for (const { literal, offset, length } of delta.instructions) {
    if (offset + length > base.length) return undefined
    size += literal.length + length
  }
  if (size > MAX_RECORD_BYTES) return undefined
  const target = new Uint8Array(size)
  let position = 0
  for (const { literal, offset, length } of delta.instructions) {
    target.set(literal, position)
    target.set(base.subarray(offset, offset + length), position + literal.length)
    position += literal.length + length
  }
  return digestHex(target) === delta.digest ? target : undefined
}

/**
 * Returns a hash table of block offsets, whose size is a power of two. Of colliding blocks it keeps
 * the first. That costs little, because the next block finds the same common range.
 */
function indexBlocks(base: Uint8Array): Uint32Array {
  const blockCount = Math.floor(base.length / BLOCK_BYTES)
  const table = new Uint32Array(1 << (33 - Math.clz32(blockCount)))
  for (let offset = (blockCount - 1) * BLOCK_BYTES; offset >= 0; offset -= BLOCK_BYTES)
    table[hashBlock(base, offset) & (table.length - 1)] = offset
  return table
}

/** FNV-1a, with the high bits folded into the low ones. */
function hashBlock(bytes: Uint8Array, offset: number): number {
  let hash = 0x811c9dc5
  for (let i = offset; i < offset + BLOCK_BYTES; i++)
    hash = Math.imul(hash ^ (bytes[i] ?? 0), 0x01000193)
  return hash ^ (hash >>> 15)
}

function measureCommonRange(a: Uint8Array, startA: number, b: Uint8Array, startB: number): number {
  const limit = Math.min(a.length - startA, b.length - startB)
  let length = 0
  while (length < limit && a[startA + length] === b[startB + length]) length++
  return length
}
