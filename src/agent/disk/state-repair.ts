/**
 * Repairs a state log in which writes continued after a partial record, as happens when the disk is
 * briefly full. The intact records are opened in a trial copy, and adopted only if they match the
 * checksum of the last batch. A match proves that everything this node acknowledged is present,
 * including its Paxos promises, so it may vote. Otherwise the log is left unchanged.
 */
import { copyFile, link, mkdir, readdir, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { StorageError } from '../../rows/storage.js'
import { PRIVATE_DIRECTORY } from './private-files.js'
import { StateDatabase } from './state-database.js'
import { writeSynced } from './whole-file.js'
import {
  BLOCK,
  checksumOf,
  endsEarlier,
  FIRST,
  FULL,
  HEADER,
  LAST,
  MIDDLE,
  pieceAt,
  type LogPiece,
} from './log-check.js'

/**
 * LevelDB's lock file. The trial copy hard-links it, so opening the copy also locks the original.
 */
const LOCK = 'LOCK'

/**
 * Tries to remove a torn record from a log.
 * @param log the log's file name in the state directory
 * @returns whether the log was repaired; if not, nothing was changed
 * @throws {StorageError} locked, if another process has the database open
 */
export async function repairLog(state: string, log: string): Promise<boolean> {
  const torn = await readFile(join(state, log))
  const whole = withoutTorn(torn)
  if (whole === undefined) return false
  const trial = `${state}.trial`
  await rm(trial, { recursive: true, force: true })
  try {
    await copyOf(state, trial, log)
    await writeSynced(join(trial, log), whole)
    await writeSynced(join(trial, FRESH), whole)
    // While the copy is open it holds the original's lock, so no other process can use the state.
    const { database } = await StateDatabase.open(trial)
    const isSame = torn.equals(await readFile(join(state, log)))
    if (isSame) await rename(join(trial, FRESH), join(state, log))
    await database.close()
    return isSame
  } catch (error) {
    if (error instanceof StorageError && error.trouble === 'damaged') return false
    throw error
  } finally {
    await rm(trial, { recursive: true, force: true })
  }
}

/**
 * The name of the repaired log in the trial copy, until it is moved into place. LevelDB ignores
 * files with unknown names.
 */
const FRESH = 'whole'

async function copyOf(state: string, trial: string, log: string): Promise<void> {
  await mkdir(trial, { mode: PRIVATE_DIRECTORY })
  const names = await readdir(state)
  for (const name of names.filter((other) => other !== log && other !== LOCK))
    await copyFile(join(state, name), join(trial, name))
  if (names.includes(LOCK)) await link(join(state, LOCK), join(trial, LOCK))
}

interface Piece extends LogPiece {
  /** Whether this fragment directly follows the previous one, apart from block padding. */
  readonly follows: boolean
}

/**
 * Returns the log without the partial record of a failed write, which would make LevelDB drop the
 * intact records after it too. Returns undefined if the end of the log is corrupt in a way that a
 * failed write cannot explain.
 */
export function withoutTorn(log: Buffer): Buffer | undefined {
  const pieces: Piece[] = []
  let end = 0
  for (let offset = 0; offset < log.length;) {
    const piece = pieceAt(log, offset)
    if (piece === undefined) {
      offset++
      continue
    }
    pieces.push({ ...piece, follows: isPadding(log, end, offset) })
    offset += HEADER + piece.payload.length
    end = offset
  }
  return isCutShort(log, end) ? framed(recordsOf(pieces)) : undefined
}

/** The end of a block is padded with zeros if it is too short for a header. */
function isPadding(log: Buffer, from: number, to: number): boolean {
  return to - from < HEADER && log.subarray(from, to).every((byte) => byte === 0)
}

/**
 * Whether the rest of the log is empty, all zeros, or a truncated fragment. A crash or failed write
 * leaves such a tail, and a record in it was never acknowledged.
 */
function isCutShort(log: Buffer, from: number): boolean {
  const left = log.length - from
  const isUnwritten = log.subarray(from).every((byte) => byte === 0)
  if (isUnwritten || left < HEADER) return true
  return HEADER + log.readUInt16LE(from + 4) > left && !endsEarlier(log, from)
}

/** Reassembles records from their fragments, omitting incomplete records. */
function recordsOf(pieces: readonly Piece[]): Buffer[] {
  const records: Buffer[] = []
  /**
   * The fragments of the current record; undefined between records, or if a fragment is missing.
   */
  let parts: Buffer[] | undefined
  for (const { type, payload, follows } of pieces) {
    if (type === FULL || type === FIRST) parts = []
    else if (!follows) parts = undefined
    parts?.push(payload)
    if (type !== FULL && type !== LAST) continue
    if (parts !== undefined) records.push(Buffer.concat(parts))
    parts = undefined
  }
  return records
}

/**
 * Encodes records in LevelDB's log format, splitting those that cross a block boundary into
 * fragments.
 */
function framed(records: readonly Buffer[]): Buffer {
  const out: Buffer[] = []
  let offset = 0
  const add = (bytes: Buffer): void => {
    out.push(bytes)
    offset += bytes.length
  }
  for (const record of records) {
    let rest = record
    let isFirst = true
    do {
      let left = BLOCK - (offset % BLOCK)
      if (left < HEADER) {
        add(Buffer.alloc(left))
        left = BLOCK
      }
      const payload = rest.subarray(0, left - HEADER)
      rest = rest.subarray(payload.length)
      add(pieceBytes(typeOf(isFirst, rest.length === 0), payload))
      isFirst = false
    } while (rest.length > 0)
  }
  return Buffer.concat(out)
}

function typeOf(isFirst: boolean, isLast: boolean): number {
  if (isFirst) return isLast ? FULL : FIRST
  return isLast ? LAST : MIDDLE
}

function pieceBytes(type: number, payload: Buffer): Buffer {
  const bytes = Buffer.alloc(HEADER + payload.length)
  bytes.writeUInt16LE(payload.length, 4)
  bytes.writeUInt8(type, 6)
  payload.copy(bytes, HEADER)
  bytes.writeUInt32LE(checksumOf(bytes.subarray(6)), 0)
  return bytes
}
