/**
 * The way back for a state whose log was written on behind half a record, after a disk that was
 * full for a moment. What is whole is tried in a copy, and taken only if it adds up to the sum that
 * came with the last batch: then it is all that this node ever acknowledged, its promises included,
 * and it may vote. Anything less stays as it is.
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

/** The file that LevelDB locks. A hard link to it is the same lock: so the copy holds that of the state. */
const LOCK = 'LOCK'

/**
 * @param log its name in the state's directory
 * @returns whether the log is whole now; if not, nothing was changed
 * @throws {StorageError} locked: another process has it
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
    // The lock is that of the state itself: nobody else has it as long as the copy is open.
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

/** The mended log, on its way from the copy to the state: LevelDB leaves files alone whose names it does not know. */
const FRESH = 'whole'

async function copyOf(state: string, trial: string, log: string): Promise<void> {
  await mkdir(trial, { mode: PRIVATE_DIRECTORY })
  const names = await readdir(state)
  for (const name of names.filter((other) => other !== log && other !== LOCK))
    await copyFile(join(state, name), join(trial, name))
  if (names.includes(LOCK)) await link(join(state, LOCK), join(trial, LOCK))
}

interface Piece extends LogPiece {
  /** Whether this piece comes right behind the one before, or with only padding between. */
  readonly follows: boolean
}

/**
 * The log without the half record that a refused write has left, for whose sake LevelDB would drop the whole ones behind it
 * too; undefined where its end is damaged in another way than by a refused write.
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

/** The end of a block that has no room for a header is filled with zeros. */
function isPadding(log: Buffer, from: number, to: number): boolean {
  return to - from < HEADER && log.subarray(from, to).every((byte) => byte === 0)
}

/**
 * Whether the log behind its last whole piece is empty, zeros, or a piece that ends too early. A crash and a refused
 * write leave such an end, and a record in it was never acknowledged.
 */
function isCutShort(log: Buffer, from: number): boolean {
  const left = log.length - from
  const isUnwritten = log.subarray(from).every((byte) => byte === 0)
  if (isUnwritten || left < HEADER) return true
  return HEADER + log.readUInt16LE(from + 4) > left && !endsEarlier(log, from)
}

/** Puts records together from their pieces, and leaves out those that lack one. */
function recordsOf(pieces: readonly Piece[]): Buffer[] {
  const records: Buffer[] = []
  /** The pieces of the present record; undefined between records, and where one of its pieces is missing. */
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

/** Writes records as a log of LevelDB: in blocks, a record that reaches into the next block as several pieces. */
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
