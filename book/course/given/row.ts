/** A version of a row, the last-write-wins order of versions, and their encoding in messages. */

// ANCHOR: row
export interface Row {
  readonly key: string
  /** The empty string means that the key has no value. */
  readonly value: string
  /** The timestamp, which orders the versions of one key. */
  readonly time: number
}

/** The version that a replica reports for a key it has never stored. Every write is newer. */
export function unwritten(key: string): Row {
  return { key, value: '', time: -Number.MAX_SAFE_INTEGER }
}

/** Last-write-wins. The value breaks ties, so that all replicas pick the same version. */
export function isNewer(row: Row, current: Row | undefined): boolean {
  const { time, value } = current ?? unwritten(row.key)
  return row.time > time || (row.time === time && row.value > value)
}
// ANCHOR_END: row

/** Encodes a row or a list of rows without spaces, so that it is one word of a message. */
export function packed(value: Row | readonly Row[] | undefined): string {
  return encodeURIComponent(JSON.stringify(value))
}

/** Decodes one row. */
export function unpacked(word: string): Row {
  return JSON.parse(decodeURIComponent(word)) as Row
}

/** Decodes a list of rows. */
export function rowsIn(word: string): Row[] {
  return JSON.parse(decodeURIComponent(word)) as Row[]
}
