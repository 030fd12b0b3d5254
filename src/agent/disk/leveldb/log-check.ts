/**
 * Reads files in LevelDB's log format, which its manifests use too. LevelDB silently drops a damaged
 * record and the rest of its block; this reader reports it. The format is described in LevelDB's
 * log_format.md: blocks of 32 KiB, and records with a CRC-32C, length and type.
 */
// A named import would fail on an older Node.js, before the check of its version.
import * as zlib from 'node:zlib'

declare module 'node:zlib' {
  /** Node's types lack it. */
  function crc32c(bytes: Uint8Array, before?: number): number
}

/**
 * A file that poses as a corrupt log, placed in stores whose values have checksums. It stops builds
 * without checksum support from opening the store and treating the checksums as part of the values.
 */
export const DOWNGRADE_BLOCKER_FILE = 'written-by-a-later-murmur.log'

/** The sizes of a block, and of the header (checksum, length and type) before each record. */
export const LOG_BLOCK_BYTES = 32768
export const LOG_HEADER_BYTES = 7

/** The row store extends a log in advance to a multiple of this. */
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

export interface LogContents {
  /** The complete records. In a write-ahead log, each is one batch. */
  readonly records: readonly Buffer[]
  /** Whether the log has damage that neither an interrupted write nor zeros explain. */
  readonly isCorrupt: boolean
  /** Whether there are zeros in place of a record or of a part of it. */
  readonly hasZeros: boolean
  /** Whether a log that was not preallocated ends in zeros that begin inside a record. */
  readonly hasZeroedRecord: boolean
  /**
   * Whether a batch was appended behind the zeros. Batches are synced one at a time, so the zeros
   * then cover an acknowledged write.
   */
  readonly hasHole: boolean
}

/** Why a record has no valid checksum. */
type Damage = 'cut off' | 'unwritten' | 'zeroed record' | 'corrupt'

interface DamagedFragment {
  readonly type: number
  readonly damage: Damage
  /** Whether the log continues after the length that the header states. */
  readonly isFollowed: boolean
}

type ScannedFragment = LogFragment | DamagedFragment

/** Reads a log. Its last record may be cut off, as by a crash. */
export function readLog(log: Buffer): LogContents {
  const fragments = scanFragments(log)
  const damaged = fragments.filter(isDamaged)
  // Zeros may have changed a length, so that what follows them is not a header. Later damage is
  // therefore no evidence of corruption.
  const isCorrupt = damaged[0]?.damage === 'corrupt'
  return {
    records: assembleRecords(fragments),
    isCorrupt,
    hasZeros: damaged.length > 0 && !isCorrupt,
    hasZeroedRecord: damaged.some(({ damage }) => damage === 'zeroed record'),
    hasHole: hasBatchAfterDamage(fragments) || damaged.some(isZeroedEndOfEarlierBatch),
  }
}

/** Returns the bytes of a file from one offset up to another. */
type ReadRange = (from: number, to: number) => Promise<Buffer>

/**
 * Finds the same records as `readLog`, but holds only a part of an intact log in memory.
 * @returns false if the log is corrupt
 */
export async function readLogInParts(
  size: number,
  readRange: ReadRange,
  onRecords: (records: readonly Buffer[]) => void,
): Promise<boolean> {
  let unfinished: ScannedFragment[] = [] // bounded by one record
  // Parts of this size keep the alignment by which damage is judged.
  for (let from = 0; from < size; from += PREALLOCATED_LOG_BYTES) {
    const part = scanFragments(await readRange(from, Math.min(size, from + PREALLOCATED_LOG_BYTES)))
    if (part.some(isDamaged)) {
      // The kind of damage depends on all that follows it.
      const rest = scanFragments(await readRange(from, size))
      onRecords(assembleRecords([...unfinished, ...rest]))
      return rest.find(isDamaged)?.damage !== 'corrupt'
    }
    const fragments = [...unfinished, ...part]
    onRecords(assembleRecords(fragments))
    unfinished = fragments.slice(fragments.findLastIndex(endsBatch) + 1)
  }
  return true
}

/**
 * Goes from header to header, and does not search values for records. Stops before a record that is
 * cut off, and after the first damage if that is corruption.
 */
function scanFragments(log: Buffer): ScannedFragment[] {
  const fragments: ScannedFragment[] = []
  /** Decided at the first damage. */
  let isPreallocated: boolean | undefined
  for (let offset = 0; offset + LOG_HEADER_BYTES <= log.length;) {
    const type = log.readUInt8(offset + 6)
    const end = offset + LOG_HEADER_BYTES + log.readUInt16LE(offset + 4)
    const blockEnd = offset - (offset % LOG_BLOCK_BYTES) + LOG_BLOCK_BYTES
    const fragment = end > blockEnd ? undefined : readLogFragment(log, offset)
    if (fragment !== undefined) fragments.push(fragment)
    else {
      const isFirstDamage = isPreallocated === undefined
      isPreallocated ??=
        log.length % PREALLOCATED_LOG_BYTES === 0 || isInLastPreallocatedBatch(log, offset)
      const damage = end > blockEnd ? 'corrupt' : classifyDamage(log, offset, end, isPreallocated)
      if (damage === 'cut off') break
      fragments.push({ type, damage, isFollowed: end < log.length })
      if (damage === 'corrupt' && isFirstDamage) break
    }
    offset = type === 0 ? blockEnd : skipBlockPadding(Math.min(end, blockEnd))
  }
  return fragments
}

/** Joins fragments into records, and omits each record of which a fragment is missing or damaged. */
function assembleRecords(fragments: readonly ScannedFragment[]): Buffer[] {
  const records: Buffer[] = []
  /** The payloads of the current record; undefined between records, or if one is missing. */
  let payloads: Buffer[] | undefined
  for (const fragment of fragments) {
    if (isDamaged(fragment)) {
      payloads = undefined
      continue
    }
    if (startsBatch(fragment)) payloads = []
    payloads?.push(fragment.payload)
    if (payloads !== undefined && endsBatch(fragment)) {
      records.push(Buffer.concat(payloads))
      payloads = undefined
    }
  }
  return records
}

function hasBatchAfterDamage(fragments: readonly ScannedFragment[]): boolean {
  const firstDamage = fragments.findIndex(isDamaged)
  const lastBatch = fragments.findLastIndex((each) => !isDamaged(each) && startsBatch(each))
  return firstDamage >= 0 && lastBatch > firstDamage
}

/** Whether zeros cover the end of a batch and go on, so that a later batch had been written. */
function isZeroedEndOfEarlierBatch(fragment: DamagedFragment): boolean {
  return fragment.damage === 'zeroed record' && endsBatch(fragment) && fragment.isFollowed
}

function isDamaged(fragment: ScannedFragment): fragment is DamagedFragment {
  return 'damage' in fragment
}

function startsBatch({ type }: ScannedFragment): boolean {
  return type === FRAGMENT_FULL || type === FRAGMENT_FIRST
}

function endsBatch({ type }: ScannedFragment): boolean {
  return type === FRAGMENT_FULL || type === FRAGMENT_LAST
}

/** Explains why the record from `offset` to `end` has no valid checksum. */
function classifyDamage(log: Buffer, offset: number, end: number, isPreallocated: boolean): Damage {
  if (log.readUIntLE(offset + 4, 3) === 0) return 'unwritten'
  const upToEnd = log.subarray(0, end)
  if (hasCorruptLength(upToEnd, offset)) return 'corrupt'
  if (end > log.length) return 'cut off'
  // A crash does not cut a preallocated log short. It may leave any sector of a batch unwritten.
  if (isPreallocated) return hasUnwrittenPart(upToEnd, offset) ? 'unwritten' : 'corrupt'
  return log.subarray(end - 1).every((byte) => byte === 0) ? 'zeroed record' : 'corrupt'
}

/**
 * Locates zeros that have damaged a record whose header survived. The last batch of a preallocated
 * log does not count, because a crash can leave any part of it unwritten.
 *
 * @returns `tail` if the zeros run from inside the first damaged record to the end of the log
 */
export function findZeroedRecord(log: Buffer): 'tail' | 'middle' | undefined {
  const damaged = findDamage(log, 0)
  let offset = damaged
  while (offset !== undefined && log.readUIntLE(offset + 4, 3) === 0)
    offset = findDamage(log, offset - (offset % LOG_BLOCK_BYTES) + LOG_BLOCK_BYTES)
  if (damaged === undefined || offset === undefined) return undefined
  if (isInLastPreallocatedBatch(log, damaged)) return undefined
  const end = damaged + LOG_HEADER_BYTES + log.readUInt16LE(damaged + 4)
  return log.subarray(end - 1).every((byte) => byte === 0) ? 'tail' : 'middle'
}

/**
 * Whether an offset lies in the last batch, and in space that may have been preallocated. That space
 * ends at a multiple of `PREALLOCATED_LOG_BYTES`. So does the log, unless this batch outgrew it.
 */
function isInLastPreallocatedBatch(log: Buffer, offset: number): boolean {
  return offset < log.length - (log.length % PREALLOCATED_LOG_BYTES) && !hasBatchFrom(log, offset)
}

/** Returns the offset of the next record that is neither intact nor cut off by the end of the log. */
function findDamage(log: Buffer, from: number): number | undefined {
  for (let offset = from; offset + LOG_HEADER_BYTES <= log.length;) {
    const end = offset + LOG_HEADER_BYTES + log.readUInt16LE(offset + 4)
    if (end > log.length) return undefined
    if (readLogFragment(log, offset) === undefined) return offset
    offset = skipBlockPadding(end)
  }
  return undefined
}

/** Whether a batch starts at or after an offset. Zeros hide headers, so every offset is tried. */
function hasBatchFrom(log: Buffer, from: number): boolean {
  // Searches for the type byte, which skips megabytes of preallocated zeros quickly.
  for (const type of [FRAGMENT_FULL, FRAGMENT_FIRST])
    for (let at = log.indexOf(type, from + 6); at >= 0; at = log.indexOf(type, at + 1))
      if (readLogFragment(log, at - 6) !== undefined) return true
  return false
}

/** Whether the bytes end in a zero, or one of their sectors from `offset` on does. */
function hasUnwrittenPart(bytes: Buffer, offset: number): boolean {
  const firstSectorEnd = offset - (offset % SECTOR_BYTES) + SECTOR_BYTES
  for (let end = firstSectorEnd; end < bytes.length; end += SECTOR_BYTES)
    if (bytes[end - 1] === 0) return true
  return bytes.at(-1) === 0
}

/** Returns the start of the next block if the rest of this one is too short for a header. */
export function skipBlockPadding(offset: number): number {
  const bytesLeftInBlock = LOG_BLOCK_BYTES - (offset % LOG_BLOCK_BYTES)
  return bytesLeftInBlock < LOG_HEADER_BYTES ? offset + bytesLeftInBlock : offset
}

export interface LogFragment {
  readonly type: number
  readonly payload: Buffer
}

/**
 * Returns the fragment at an offset, if its checksum is valid. It may cross a block boundary, as it
 * does in a log that was continued after a failed write.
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
    crc = zlib.crc32c(log.subarray(at, at + 1), crc)
    if (maskCrc(crc) === stored) return true
  }
  return false
}

/**
 * Computes a record's checksum as LevelDB stores it: masked, because a CRC over data that contains
 * a CRC is weak.
 */
export function computeLogChecksum(record: Uint8Array): number {
  return maskCrc(zlib.crc32c(record))
}

function maskCrc(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0
}
