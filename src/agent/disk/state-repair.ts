/**
 * Repairs a state log in which writes continued after a partial record, as happens when the disk is
 * briefly full. The intact records are opened in a trial copy, and adopted only if they match the
 * checksum of the last batch. A match proves that everything this node acknowledged is present,
 * including its Paxos promises, so it may vote. Otherwise the log is left unchanged.
 */
import { copyFile, link, mkdir, readdir, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { StorageError } from '../../base/storage.ts'
import { OWNER_DIRECTORY } from './leveldb/level-lock.ts'
import { PRIVATE_DIRECTORY_MODE } from './private-files.ts'
import { StateDatabase } from './state-database.ts'
import { writeSynced } from './atomic-file.ts'
import {
  LOG_BLOCK_BYTES,
  computeLogChecksum,
  hasCorruptLength,
  FRAGMENT_FIRST,
  FRAGMENT_FULL,
  LOG_HEADER_BYTES,
  FRAGMENT_LAST,
  FRAGMENT_MIDDLE,
  readLogFragment,
  skipBlockPadding,
  type LogFragment,
} from './leveldb/log-check.ts'

/**
 * LevelDB's lock file. The trial copy hard-links it, so opening the copy also locks the original.
 */
const LOCK_FILE = 'LOCK'

/**
 * Tries to remove a torn record from a log.
 * @param log the log's file name in the state directory
 * @returns whether the log was repaired; if not, nothing was changed
 * @throws {StorageError} locked, if another process has the database open
 */
export async function repairLog(stateDirectory: string, log: string): Promise<boolean> {
  const torn = await readFile(join(stateDirectory, log))
  const repaired = removeTornRecord(torn)
  if (repaired === undefined) return false
  const trialDirectory = `${stateDirectory}.trial`
  await rm(trialDirectory, { recursive: true, force: true })
  try {
    await copyStateFiles(stateDirectory, trialDirectory, log)
    await writeSynced(join(trialDirectory, log), repaired)
    await writeSynced(join(trialDirectory, REPAIRED_LOG_FILE), repaired)
    // While the copy is open it holds the original's lock, so no other process can use the state.
    const { database } = await StateDatabase.open(trialDirectory)
    const isUnchanged = torn.equals(await readFile(join(stateDirectory, log)))
    if (isUnchanged)
      await rename(join(trialDirectory, REPAIRED_LOG_FILE), join(stateDirectory, log))
    await database.close()
    return isUnchanged
  } catch (error) {
    if (error instanceof StorageError && error.kind === 'damaged') return false
    throw error
  } finally {
    await rm(trialDirectory, { recursive: true, force: true })
  }
}

/**
 * The name of the repaired log in the trial copy, until it is moved into place. LevelDB ignores
 * files with unknown names.
 */
const REPAIRED_LOG_FILE = 'whole'

async function copyStateFiles(
  stateDirectory: string,
  trialDirectory: string,
  log: string,
): Promise<void> {
  await mkdir(trialDirectory, { mode: PRIVATE_DIRECTORY_MODE })
  const names = await readdir(stateDirectory)
  for (const name of names.filter((other) => ![log, LOCK_FILE, OWNER_DIRECTORY].includes(other)))
    await copyFile(join(stateDirectory, name), join(trialDirectory, name))
  if (names.includes(LOCK_FILE))
    await link(join(stateDirectory, LOCK_FILE), join(trialDirectory, LOCK_FILE))
}

interface ScannedFragment extends LogFragment {
  /** Whether this fragment directly follows the previous one, apart from block padding. */
  readonly isContiguous: boolean
}

/**
 * Returns the log without the partial record of a failed write, which would make LevelDB drop the
 * intact records after it too. Returns undefined if the end of the log is corrupt in a way that a
 * failed write cannot explain.
 */
export function removeTornRecord(log: Buffer): Buffer | undefined {
  const fragments: ScannedFragment[] = []
  let end = 0
  for (let offset = 0; offset < log.length;) {
    const fragment = readLogFragment(log, offset)
    if (fragment === undefined) {
      offset++
      continue
    }
    fragments.push({ ...fragment, isContiguous: isPadding(log, end, offset) })
    offset += LOG_HEADER_BYTES + fragment.payload.length
    end = offset
  }
  return isUnacknowledgedTail(log, end) ? encodeLog(assembleRecords(fragments)) : undefined
}

/** The end of a block is padded with zeros if it is too short for a header. */
function isPadding(log: Buffer, from: number, to: number): boolean {
  return to - from < LOG_HEADER_BYTES && log.subarray(from, to).every((byte) => byte === 0)
}

/**
 * Whether the rest of the log is empty, all zeros, or a truncated fragment. A crash or failed write
 * leaves such a tail, and a record in it was never acknowledged.
 */
function isUnacknowledgedTail(log: Buffer, from: number): boolean {
  const left = log.length - from
  const isUnwritten = log.subarray(from).every((byte) => byte === 0)
  if (isUnwritten || left < LOG_HEADER_BYTES) return true
  return LOG_HEADER_BYTES + log.readUInt16LE(from + 4) > left && !hasCorruptLength(log, from)
}

/** Reassembles records from their fragments, omitting incomplete records. */
function assembleRecords(fragments: readonly ScannedFragment[]): Buffer[] {
  const records: Buffer[] = []
  /**
   * The fragments of the current record; undefined between records, or if a fragment is missing.
   */
  let payloads: Buffer[] | undefined
  for (const { type, payload, isContiguous } of fragments) {
    if (type === FRAGMENT_FULL || type === FRAGMENT_FIRST) payloads = []
    else if (!isContiguous) payloads = undefined
    payloads?.push(payload)
    if (type !== FRAGMENT_FULL && type !== FRAGMENT_LAST) continue
    if (payloads !== undefined) records.push(Buffer.concat(payloads))
    payloads = undefined
  }
  return records
}

/**
 * Encodes records in LevelDB's log format, splitting those that cross a block boundary into
 * fragments.
 */
function encodeLog(records: readonly Buffer[]): Buffer {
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
      add(Buffer.alloc(skipBlockPadding(offset) - offset))
      const left = LOG_BLOCK_BYTES - (offset % LOG_BLOCK_BYTES)
      const payload = rest.subarray(0, left - LOG_HEADER_BYTES)
      rest = rest.subarray(payload.length)
      add(encodeFragment(getFragmentType(isFirst, rest.length === 0), payload))
      isFirst = false
    } while (rest.length > 0)
  }
  return Buffer.concat(out)
}

function getFragmentType(isFirst: boolean, isLast: boolean): number {
  if (isFirst) return isLast ? FRAGMENT_FULL : FRAGMENT_FIRST
  return isLast ? FRAGMENT_LAST : FRAGMENT_MIDDLE
}

function encodeFragment(type: number, payload: Buffer): Buffer {
  const bytes = Buffer.alloc(LOG_HEADER_BYTES + payload.length)
  bytes.writeUInt16LE(payload.length, 4)
  bytes.writeUInt8(type, 6)
  payload.copy(bytes, LOG_HEADER_BYTES)
  bytes.writeUInt32LE(computeLogChecksum(bytes.subarray(6)), 0)
  return bytes
}
