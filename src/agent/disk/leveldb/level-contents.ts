/**
 * Decodes the records of LevelDB's write-ahead logs and manifests. LevelDB gives every change the
 * next sequence number. The formats are defined in its write_batch.cc and version_edit.cc.
 */
import { Reader } from '../../../base/wire/bytes.ts'
import type { Change } from '../../../base/storage.ts'

/** A batch stays encoded, because the objects for a whole log of small rows would fill the heap. */
export interface LoggedBatch {
  /** The sequence number of the first change. */
  readonly sequence: number
  readonly changeCount: number
  readonly decodeChanges: () => Change[]
}

const BATCH_HEADER_BYTES = 12
const CHANGE_PUT = 1

/** Returns undefined if the record is malformed. */
export function decodeBatch(record: Buffer): LoggedBatch | undefined {
  if (record.length < BATCH_HEADER_BYTES) return undefined
  const changeCount = record.readUInt32LE(8)
  if (readChanges(record)?.length !== changeCount) return undefined
  const sequence = Number(record.readBigUInt64LE(0))
  return { sequence, changeCount, decodeChanges: () => readChanges(record) ?? [] }
}

function readChanges(record: Buffer): Change[] | undefined {
  const reader = new Reader(record.subarray(BATCH_HEADER_BYTES))
  const changes: Change[] = []
  while (reader.remaining > 0 && !reader.failed) {
    const isPut = reader.u8() === CHANGE_PUT
    changes.push({ key: reader.view(Infinity), value: isPut ? reader.view(Infinity) : null })
  }
  return reader.failed ? undefined : changes
}

export interface LevelManifest {
  /** The number of the oldest log whose changes are not in tables yet; 0 before the first log. */
  readonly logNumber: number
  /** The last sequence number when the logs before that one had become tables. */
  readonly flushSequence: number
  /** The last sequence number at the latest change of the tables. */
  readonly lastSequence: number
}

export const EMPTY_MANIFEST: LevelManifest = { logNumber: 0, flushSequence: 0, lastSequence: 0 }

/** A table that an edit of the manifest adds. */
export interface LevelTable {
  readonly number: number
  readonly firstKey: Uint8Array
  readonly lastKey: Uint8Array
}

/** In a table, a key is followed by the sequence number and the type of its version. */
const KEY_SUFFIX_BYTES = 8

const TAG_LOG_NUMBER = 2
const TAG_LAST_SEQUENCE = 4
const TAG_NEW_TABLE = 7
/** The fields that follow each other tag of an edit: n for a number, and b for bytes. */
const OTHER_FIELDS: Readonly<Record<number, string>> = {
  1: 'b',
  3: 'n',
  5: 'nb',
  6: 'nn',
  7: 'nnnbb',
  9: 'n',
}

/** Applies records of a manifest file. Returns undefined if one is malformed. */
export function applyManifestEdits(
  manifest: LevelManifest,
  edits: readonly Buffer[],
  onTable?: (table: LevelTable) => void,
): LevelManifest | undefined {
  let { logNumber, flushSequence, lastSequence } = manifest
  for (const edit of edits) {
    const reader = new Reader(edit)
    const previousLogNumber = logNumber
    while (reader.remaining > 0 && !reader.failed) {
      const tag = reader.varint()
      if (tag === TAG_LOG_NUMBER) logNumber = reader.varint()
      else if (tag === TAG_LAST_SEQUENCE) lastSequence = reader.varint()
      else if (tag === TAG_NEW_TABLE && onTable !== undefined) onTable(readTable(reader))
      else skipFields(reader, OTHER_FIELDS[tag])
    }
    if (reader.failed) return undefined
    if (logNumber !== previousLogNumber) flushSequence = lastSequence
  }
  return { logNumber, flushSequence, lastSequence }
}

/** The fields are the level, the number, the size and the two keys. */
function readTable(reader: Reader): LevelTable {
  const readKey = (): Uint8Array => reader.view(Infinity).subarray(0, -KEY_SUFFIX_BYTES)
  reader.varint()
  const number = reader.varint()
  reader.varint()
  return { number, firstKey: readKey(), lastKey: readKey() }
}

function skipFields(reader: Reader, fields: string | undefined): void {
  if (fields === undefined) reader.fail()
  for (const field of fields ?? '')
    if (field === 'n') reader.varint()
    else reader.view(Infinity)
}
