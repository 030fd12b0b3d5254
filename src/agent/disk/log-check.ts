/**
 * Verifies LevelDB's write-ahead logs before LevelDB opens them. LevelDB silently drops a corrupt
 * record and the rest of its block, and then deletes the log; an agent must not lose data
 * unnoticed. A last batch that a crash left incomplete is acceptable. The format is described in
 * LevelDB's log_format.md: blocks of 32 KiB, and records with a CRC-32C, length and type.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * A file that poses as a corrupt log, placed in stores whose values have checksums. It stops builds
 * without checksum support from opening the store and treating the checksums as part of the values.
 */
export const DOWNGRADE_BLOCKER_FILE = 'written-by-a-later-murmur.log'

/** The sizes of a block, and of the header (checksum, length and type) before each record. */
export const LOG_BLOCK_BYTES = 32768
export const LOG_HEADER_BYTES = 7

/**
 * The length to which the row store extends a log in advance: twice its write buffer, at whose size
 * LevelDB starts a new log. A shorter log was not preallocated.
 */
export const PREALLOCATED_LOG_BYTES = 8 * 1024 * 1024

/** The smallest unit that a disk writes atomically. */
export const SECTOR_BYTES = 512

/**
 * LevelDB's record types: a complete record, or a fragment of a record that spans several blocks.
 */
export const FRAGMENT_FULL = 1
export const FRAGMENT_FIRST = 2
export const FRAGMENT_MIDDLE = 3
export const FRAGMENT_LAST = 4

/**
 * Whether a directory has LevelDB files but no `CURRENT`, which points to their manifest. LevelDB
 * would create an empty database there.
 */
export async function isCurrentFileMissing(directory: string): Promise<boolean> {
  const names = await readdir(directory)
  return !names.includes('CURRENT') && names.some((name) => /\.(log|ldb|sst)$/.test(name))
}

/**
 * Returns the name of the first corrupt log in the directory, if there is one.
 *
 * @param allowsZeroedTail whether a last record that ends in zeros counts as cut short
 */
export function findCorruptLog(
  directory: string,
  allowsZeroedTail = false,
): Promise<string | undefined> {
  return findFirstLog(
    directory,
    (log) =>
      !isIntactLog(log) && !hasTornLastBatch(log) && !(allowsZeroedTail && findZeroedTail(log)),
  )
}

/**
 * Whether a log is preallocated, and a crash left parts of its last batch unwritten. Such a file is
 * not cut short. Instead, the first damaged record still has zeros at its own end or at the end of
 * a sector. The batch was never acknowledged, and LevelDB drops it.
 */
function hasTornLastBatch(log: Buffer): boolean {
  const offset = log.length < PREALLOCATED_LOG_BYTES ? log.length : findIntactEnd(log)
  if (offset + LOG_HEADER_BYTES > log.length) return false
  const recordBytes = LOG_HEADER_BYTES + log.readUInt16LE(offset + 4)
  // Unwritten bytes can only make a record's length smaller.
  if ((offset % LOG_BLOCK_BYTES) + recordBytes > LOG_BLOCK_BYTES) return false
  const upToRecordEnd = log.subarray(0, offset + recordBytes)
  return (
    hasUnwrittenPart(upToRecordEnd, offset) &&
    !hasCorruptLength(upToRecordEnd, offset) &&
    !hasBatchFrom(log, offset)
  )
}

/** Whether the bytes end in a zero, or one of their sectors from `offset` on does. */
function hasUnwrittenPart(bytes: Buffer, offset: number): boolean {
  const firstSectorEnd = offset - (offset % SECTOR_BYTES) + SECTOR_BYTES
  for (let end = firstSectorEnd; end < bytes.length; end += SECTOR_BYTES)
    if (bytes[end - 1] === 0) return true
  return bytes.at(-1) === 0
}

/**
 * Where the zeros at the end of a log begin, and how far they reach:
 *
 * - `between-records`: behind the last intact record;
 * - `in-last-record`: inside a record, and the log ends with that record or its batch;
 * - `beyond-record`: inside a record, and a later batch had been appended, so it was acknowledged.
 *
 * A power loss during an unacknowledged write can cause the first two.
 */
export type ZeroedTail = 'between-records' | 'in-last-record' | 'beyond-record'

/** Returns the first log in the directory that ends in zeros, if there is one. */
export async function findLogWithZeroedTail(
  directory: string,
): Promise<{ readonly log: string; readonly tail: ZeroedTail } | undefined> {
  let tail: ZeroedTail | undefined
  const log = await findFirstLog(directory, (bytes) => (tail = findZeroedTail(bytes)) !== undefined)
  return log === undefined || tail === undefined ? undefined : { log, tail }
}

export function findZeroedTail(log: Buffer): ZeroedTail | undefined {
  if (log.at(-1) !== 0) return undefined
  const intactEnd = findIntactEnd(log)
  if (intactEnd >= log.length) return undefined
  const zerosStart = log.findLastIndex((byte) => byte !== 0) + 1
  if (zerosStart <= intactEnd) return 'between-records'
  // A few bytes of a header, which may end in a zero by chance, are an ordinary torn write.
  if (intactEnd + LOG_HEADER_BYTES > log.length) return undefined
  if (zerosStart < intactEnd + LOG_HEADER_BYTES) return 'in-last-record'

  const recordEnd = intactEnd + LOG_HEADER_BYTES + log.readUInt16LE(intactEnd + 4)
  // Otherwise the record is corrupt in another way, or was merely cut off.
  if (zerosStart >= recordEnd || recordEnd > log.length) return undefined
  const type = log.readUInt8(intactEnd + 6)
  const endsBatch = type === FRAGMENT_FULL || type === FRAGMENT_LAST
  return endsBatch && recordEnd < log.length ? 'beyond-record' : 'in-last-record'
}

/** Returns the offset of the first record that is not intact, or the length of the log. */
function findIntactEnd(log: Buffer): number {
  let offset = 0
  for (;;) {
    const fragment = readLogFragment(log, offset)
    if (fragment === undefined) return offset
    offset = skipBlockPadding(offset + LOG_HEADER_BYTES + fragment.payload.length)
  }
}

/** Returns the start of the next block if the rest of this one is too short for a header. */
export function skipBlockPadding(offset: number): number {
  const bytesLeftInBlock = LOG_BLOCK_BYTES - (offset % LOG_BLOCK_BYTES)
  return bytesLeftInBlock < LOG_HEADER_BYTES ? offset + bytesLeftInBlock : offset
}

/**
 * Returns the name of the first log in the directory that has records overwritten by zeros, if
 * there is one.
 */
export function findLogWithZeroedHole(directory: string): Promise<string | undefined> {
  return findFirstLog(directory, hasZeroedHole)
}

async function findFirstLog(
  directory: string,
  predicate: (log: Buffer) => boolean,
): Promise<string | undefined> {
  const names = await readdir(directory).catch(() => [])
  for (const name of names
    .filter((each) => each.endsWith('.log') && each !== DOWNGRADE_BLOCKER_FILE)
    .sort()) {
    // The log may have just been compacted away by the agent that holds the directory.
    const log = await readFile(join(directory, name)).catch(() => undefined)
    if (log !== undefined && predicate(log)) return name
  }
  return undefined
}

/** Whether every record is intact. The last record may be truncated. */
export function isIntactLog(log: Buffer): boolean {
  let offset = 0
  while (offset + LOG_HEADER_BYTES <= log.length) {
    const bytesLeftInBlock = LOG_BLOCK_BYTES - (offset % LOG_BLOCK_BYTES)
    const size = log.readUInt16LE(offset + 4)
    const type = log.readUInt8(offset + 6)
    if (type === 0 && size === 0) {
      // Preallocated space that was never written: the rest of this block is empty.
      offset += bytesLeftInBlock
      continue
    }
    if (LOG_HEADER_BYTES + size > bytesLeftInBlock) return false
    if (offset + LOG_HEADER_BYTES + size > log.length) return !hasCorruptLength(log, offset)
    const record = log.subarray(offset + 6, offset + LOG_HEADER_BYTES + size)
    if (computeLogChecksum(record) !== log.readUInt32LE(offset)) return false
    offset = skipBlockPadding(offset + LOG_HEADER_BYTES + size)
  }
  return true
}

/**
 * Whether a zeroed header is followed by a valid record. LevelDB treats such zeros as unused space
 * and skips the rest of their block. Without a later record, the zeros may just be a write
 * interrupted by a power loss.
 */
function hasZeroedHole(log: Buffer): boolean {
  return hasBatchFrom(log, findFirstZeroHeader(log))
}

/** Whether the valid first record of a batch starts at or after an offset. */
function hasBatchFrom(log: Buffer, from: number): boolean {
  // Searches for the type byte, which skips megabytes of preallocated zeros quickly.
  for (const type of [FRAGMENT_FULL, FRAGMENT_FIRST])
    for (let at = log.indexOf(type, from + 6); at >= 0; at = log.indexOf(type, at + 1))
      if (readLogFragment(log, at - 6) !== undefined) return true
  return false
}

/**
 * Returns the offset of the first header whose length and type are zero, or the length of the log
 * if there is none.
 */
function findFirstZeroHeader(log: Buffer): number {
  for (let offset = 0; offset + LOG_HEADER_BYTES <= log.length;) {
    const size = log.readUInt16LE(offset + 4)
    if (size === 0 && log.readUInt8(offset + 6) === 0) return offset
    offset = skipBlockPadding(offset + LOG_HEADER_BYTES + size)
  }
  return log.length
}

export interface LogFragment {
  readonly type: number
  readonly payload: Buffer
}

/**
 * Returns the fragment at an offset, if its checksum is valid. Callers try every offset, because
 * after a failed write blocks are no longer aligned to the block size.
 */
export function readLogFragment(log: Buffer, offset: number): LogFragment | undefined {
  if (offset + LOG_HEADER_BYTES > log.length) return undefined
  const type = log.readUInt8(offset + 6)
  const end = offset + LOG_HEADER_BYTES + log.readUInt16LE(offset + 4)
  if (
    type < FRAGMENT_FULL ||
    type > FRAGMENT_LAST ||
    end > log.length ||
    end > offset + LOG_BLOCK_BYTES
  )
    return undefined
  const isIntact = computeLogChecksum(log.subarray(offset + 6, end)) === log.readUInt32LE(offset)
  return isIntact ? { type, payload: log.subarray(offset + LOG_HEADER_BYTES, end) } : undefined
}

/**
 * For a record whose length extends past the end of the log, checks whether its checksum matches a
 * shorter length. If so, the length field is corrupt, and LevelDB would mistake this record and all
 * later ones for a tail truncated by a crash.
 */
export function hasCorruptLength(log: Buffer, offset: number): boolean {
  const stored = log.readUInt32LE(offset)
  let crc = 0
  for (let at = offset + 6; at < log.length; at++) {
    crc = crc32c(log.subarray(at, at + 1), crc)
    if (maskCrc(crc) === stored) return true
  }
  return false
}

/** The Castagnoli polynomial, bit-reversed. Node provides only zlib's CRC-32. */
const POLYNOMIAL = 0x82f63b78

const CRC32C_TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0)
  return crc
})

/**
 * Computes a CRC-32C.
 * @param before the CRC of the preceding bytes
 */
export function crc32c(bytes: Uint8Array, before = 0): number {
  let crc = ~before
  for (const byte of bytes) crc = (CRC32C_TABLE[(crc ^ byte) & 255] ?? 0) ^ (crc >>> 8)
  return ~crc >>> 0
}

/**
 * Computes a record's checksum as LevelDB stores it: masked, because a CRC over data that contains
 * a CRC is weak.
 */
export function computeLogChecksum(record: Uint8Array): number {
  return maskCrc(crc32c(record))
}

function maskCrc(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
}
