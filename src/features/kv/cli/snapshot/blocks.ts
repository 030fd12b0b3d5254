/**
 * The framing of a snapshot file: a series of blocks, each of which can be verified on its own. A
 * block is a gzip member (RFC 1952) that holds whole lines, so any gzip tool reads the file.
 *
 * The member's header has a checksum, and an extra field with the size of the block. That field
 * tells this framing from a file that another program compressed, and a cut from corruption.
 */
import { promisify } from 'node:util'
import { crc32, gunzip, gzip } from 'node:zlib'
import { chooseCompression } from './compression.ts'

/** The gzip magic, deflate, the flags FHCRC and FEXTRA, no time, and the extra field `Mu`. */
const BLOCK_MAGIC = Buffer.from('1f8b0806' + '00000000' + '00ff' + '0900' + '4d750500', 'hex')
/** The extra field holds the size of the whole block in four bytes, and a flag for the last block. */
const SIZE_OFFSET = BLOCK_MAGIC.length
const IS_LAST_OFFSET = SIZE_OFFSET + 4
const HEADER_CHECKSUM_OFFSET = IS_LAST_OFFSET + 1
const HEADER_BYTES = HEADER_CHECKSUM_OFFSET + 2
/** The header that zlib writes, which has no optional fields. */
const PLAIN_HEADER_BYTES = 10
/** Far above what `save` writes, compressed or not. It bounds the memory for a corrupt block. */
const MAX_BLOCK_BYTES = 32 * 1024 * 1024
/** Each chunk of output costs a round trip to zlib's thread. */
const ZLIB_CHUNK_BYTES = 256 * 1024

/** Stands for bytes that fail verification, up to the next intact block. */
export const CORRUPT = Symbol('corrupt')

export async function encodeBlock(lines: Uint8Array, isLast: boolean): Promise<Buffer> {
  const options = { ...(await chooseCompression(lines)), chunkSize: ZLIB_CHUNK_BYTES }
  const member = await promisify(gzip)(lines, options)
  const block = Buffer.concat([Buffer.alloc(HEADER_BYTES), member.subarray(PLAIN_HEADER_BYTES)])
  block.set(BLOCK_MAGIC)
  block.writeUInt32LE(block.length, SIZE_OFFSET)
  block.writeUInt8(Number(isLast), IS_LAST_OFFSET)
  block.writeUInt16LE(computeHeaderChecksum(block), HEADER_CHECKSUM_OFFSET)
  return block
}

export function startsWithBlock(bytes: Uint8Array): boolean {
  return BLOCK_MAGIC.equals(bytes.subarray(0, BLOCK_MAGIC.length))
}

/**
 * Yields the lines of each block once they are verified, and `CORRUPT` for each stretch of other
 * bytes. A block that is cut off yields nothing.
 */
export async function* decodeBlocks(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Buffer | typeof CORRUPT, void> {
  let rest = Buffer.alloc(0)
  let isSkipping = false
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk])
    while (rest.length >= HEADER_BYTES) {
      const size = readBlockSize(rest)
      if (size !== undefined && size > rest.length) break
      const lines = size === undefined ? undefined : await tryDecompress(rest.subarray(0, size))
      if (lines === undefined) {
        if (!isSkipping) yield CORRUPT
        isSkipping = true
        // The size is no guide to the next block, because bytes may be missing.
        const next = rest.indexOf(BLOCK_MAGIC, 1)
        rest = rest.subarray(next < 0 ? -BLOCK_MAGIC.length : next)
        continue
      }
      isSkipping = false
      yield lines
      if (rest[IS_LAST_OFFSET] === 1) return
      rest = rest.subarray(size)
    }
  }
}

/** Returns undefined unless the bytes begin with an intact header. */
function readBlockSize(bytes: Buffer): number | undefined {
  const isIntact =
    startsWithBlock(bytes) &&
    bytes.readUInt16LE(HEADER_CHECKSUM_OFFSET) === computeHeaderChecksum(bytes)
  const size = bytes.readUInt32LE(SIZE_OFFSET)
  return isIntact && size > HEADER_BYTES && size <= MAX_BLOCK_BYTES ? size : undefined
}

function computeHeaderChecksum(block: Buffer): number {
  return crc32(block.subarray(0, HEADER_CHECKSUM_OFFSET)) & 0xffff
}

/** Returns undefined if the block does not match its checksum. */
function tryDecompress(block: Buffer): Promise<Buffer | undefined> {
  const options = { chunkSize: ZLIB_CHUNK_BYTES, maxOutputLength: MAX_BLOCK_BYTES }
  return promisify(gunzip)(block, options).catch(() => undefined)
}
