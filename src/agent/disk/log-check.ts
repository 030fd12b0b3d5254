/**
 * Reads LevelDB's write-ahead logs before LevelDB does. It forgives a damaged record by dropping it
 * and what follows in the block, and deletes the evidence; an agent must not forget in silence. A
 * tail that a crash cut short is fine. The format is LevelDB's log_format.md: blocks of 32 KiB,
 * records of crc32c, length and type.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * A file that is no log and looks like a damaged one. It lies where values carry sums: builds that
 * know of none would take the sums for a part of the values, and so they do not open the store.
 */
export const KEEP_OUT = 'written-by-a-later-murmur.log'

/** Bytes of a block, and of the checksum, length and type before each record. */
export const BLOCK = 32768
export const HEADER = 7

/** The types of LevelDB's format: a whole record, or a part of one that lies in several blocks. */
export const FULL = 1
export const FIRST = 2
export const MIDDLE = 3
export const LAST = 4

/**
 * Whether a directory has files of a LevelDB and no `CURRENT`, which names the list of them: LevelDB would begin an
 * empty database there.
 */
export async function lacksCurrent(directory: string): Promise<boolean> {
  const names = await readdir(directory)
  return !names.includes('CURRENT') && names.some((name) => /\.(log|ldb|sst)$/.test(name))
}

/**
 * Returns the name of the first corrupt log in the directory, if there is one.
 *
 * @param allowsZeroedTail whether a last record that ends in zeros counts as cut short
 */
export function damagedLog(
  directory: string,
  allowsZeroedTail = false,
): Promise<string | undefined> {
  return firstLog(
    directory,
    (log) => !isWholeLog(log) && !(allowsZeroedTail && findZeroedTail(log)),
  )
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
  const log = await firstLog(directory, (bytes) => (tail = findZeroedTail(bytes)) !== undefined)
  return log === undefined || tail === undefined ? undefined : { log, tail }
}

export function findZeroedTail(log: Buffer): ZeroedTail | undefined {
  if (log.at(-1) !== 0) return undefined
  const intactEnd = findIntactEnd(log)
  if (intactEnd >= log.length) return undefined
  const zerosStart = log.findLastIndex((byte) => byte !== 0) + 1
  if (zerosStart <= intactEnd) return 'between-records'
  // A few bytes of a header, which may end in a zero by chance, are an ordinary torn write.
  if (intactEnd + HEADER > log.length) return undefined
  if (zerosStart < intactEnd + HEADER) return 'in-last-record'

  const recordEnd = intactEnd + HEADER + log.readUInt16LE(intactEnd + 4)
  // Otherwise the record is corrupt in another way, or was merely cut off.
  if (zerosStart >= recordEnd || recordEnd > log.length) return undefined
  const type = log.readUInt8(intactEnd + 6)
  const endsBatch = type === FULL || type === LAST
  return endsBatch && recordEnd < log.length ? 'beyond-record' : 'in-last-record'
}

/** Returns the offset of the first record that is not intact, or the length of the log. */
function findIntactEnd(log: Buffer): number {
  let offset = 0
  for (let piece = pieceAt(log, 0); piece !== undefined; piece = pieceAt(log, offset)) {
    offset += HEADER + piece.payload.length
    const left = BLOCK - (offset % BLOCK)
    if (left < HEADER) offset += left
  }
  return offset
}

/** Name of the first log in the directory that has lost records to zeros, or undefined. */
export function zeroedLog(directory: string): Promise<string | undefined> {
  return firstLog(directory, hasHole)
}

async function firstLog(
  directory: string,
  isMeant: (log: Buffer) => boolean,
): Promise<string | undefined> {
  const names = await readdir(directory).catch(() => [])
  for (const name of names.filter((one) => one.endsWith('.log') && one !== KEEP_OUT).sort()) {
    // One that is gone by now was compacted by the agent that holds the directory.
    const log = await readFile(join(directory, name)).catch(() => undefined)
    if (log !== undefined && isMeant(log)) return name
  }
  return undefined
}

/** Whether every record is as it was written, the last one perhaps cut short. */
export function isWholeLog(log: Buffer): boolean {
  let offset = 0
  while (offset < log.length) {
    const left = BLOCK - (offset % BLOCK)
    if (left < HEADER) {
      offset += left
      continue
    }
    if (offset + HEADER > log.length) return true
    const size = log.readUInt16LE(offset + 4)
    const type = log.readUInt8(offset + 6)
    if (type === 0 && size === 0) {
      // Room set aside and never written: nothing follows in this block.
      offset += left
      continue
    }
    if (HEADER + size > left) return false
    if (offset + HEADER + size > log.length) return !endsEarlier(log, offset)
    const record = log.subarray(offset + 6, offset + HEADER + size)
    if (checksumOf(record) !== log.readUInt32LE(offset)) return false
    offset += HEADER + size
  }
  return true
}

/**
 * Whether zeros stand in place of a header, and a later record begins behind them. LevelDB takes such zeros for unused room,
 * and skips the rest of their block. Without a later record they may be a write that a loss of power has ended.
 */
function hasHole(log: Buffer): boolean {
  for (let offset = firstZeros(log); offset < log.length; offset++) {
    const type = log[offset + 6]
    if ((type === FULL || type === FIRST) && pieceAt(log, offset) !== undefined) return true
  }
  return false
}

/** The offset of the first header that has neither a length nor a type; the length of the log where there is none. */
function firstZeros(log: Buffer): number {
  for (let offset = 0; offset + HEADER <= log.length;) {
    const size = log.readUInt16LE(offset + 4)
    if (size === 0 && log.readUInt8(offset + 6) === 0) return offset
    offset += HEADER + size
    const left = BLOCK - (offset % BLOCK)
    if (left < HEADER) offset += left
  }
  return log.length
}

export interface LogPiece {
  readonly type: number
  readonly payload: Buffer
}

/**
 * The piece that begins at an offset, if its checksum is right. It is looked for at every offset, because behind a
 * refused write blocks do not begin at multiples of their size any more.
 */
export function pieceAt(log: Buffer, offset: number): LogPiece | undefined {
  if (offset + HEADER > log.length) return undefined
  const type = log.readUInt8(offset + 6)
  const end = offset + HEADER + log.readUInt16LE(offset + 4)
  if (type < FULL || type > LAST || end > log.length || end > offset + BLOCK) return undefined
  const isWhole = checksumOf(log.subarray(offset + 6, end)) === log.readUInt32LE(offset)
  return isWhole ? { type, payload: log.subarray(offset + HEADER, end) } : undefined
}

/**
 * Whether the record at an offset, whose length reaches beyond the log, has its checksum with fewer bytes. Then that length
 * is damaged, and LevelDB would take the record and all behind it for a tail that a crash cut short.
 */
export function endsEarlier(log: Buffer, offset: number): boolean {
  const stored = log.readUInt32LE(offset)
  let crc = 0
  for (let at = offset + 6; at < log.length; at++) {
    crc = crc32c(log.subarray(at, at + 1), crc)
    if (rotated(crc) === stored) return true
  }
  return false
}

/** The polynomial of Castagnoli with its bits in reverse order. Node has only the CRC of zlib. */
const POLYNOMIAL = 0x82f63b78

const TABLE = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0)
  return crc
})

/** @param before that of the bytes before these */
export function crc32c(bytes: Uint8Array, before = 0): number {
  let crc = ~before
  for (const byte of bytes) crc = (TABLE[(crc ^ byte) & 255] ?? 0) ^ (crc >>> 8)
  return ~crc >>> 0
}

/** The checksum of a record. LevelDB stores it rotated, since a CRC over a CRC is weak. */
export function checksumOf(record: Uint8Array): number {
  return rotated(crc32c(record))
}

function rotated(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
}
