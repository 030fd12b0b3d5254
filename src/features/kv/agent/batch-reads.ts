/** Streams the results of a batch read as JSON, with bounded memory. */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import type { HttpResponse } from '../../../agent/api/http-response.ts'
import type { RowRequestKind } from '../../../agent/api/responses/throughput.ts'
import { within } from '../../../agent/system/deferred.ts'
import type { KeyValue } from '../core/requests/key-value.ts'
import { BUSY } from './row-errors.ts'
import { formatHlcTime } from './row-json.ts'
import type { RowQuery } from './row-query.ts'
import { getRow } from './single-rows.ts'
import type { RowLimits } from './write-admission.ts'

/** Maximum concurrent row reads per batch. */
export const READ_AHEAD_ROWS = 16
/**
 * Approximate limit on the total size of those reads, so that fewer large rows are read at once.
 */
export const READ_AHEAD_BYTES = 1024 * 1024
/** Chunk size of a streamed response. */
export const RESPONSE_CHUNK_CHARS: number = 64 * 1024

/** A space is sent if no chunk is ready within this time. Clients time out after twice as long. */
const KEEPALIVE_INTERVAL_MS = 5000

const utf8 = new TextEncoder()

/**
 * Passes JSON chunks through, and inserts a space as a keepalive whenever the next chunk is slow.
 */
export async function* withKeepaliveSpaces(
  chunks: AsyncGenerator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  try {
    for (let next = chunks.next(); ;) {
      const chunk = await within(next, KEEPALIVE_INTERVAL_MS)
      if (chunk?.done === true) return
      yield chunk?.value ?? utf8.encode(' ')
      if (chunk !== undefined) next = chunks.next()
    }
  } finally {
    await chunks.return(undefined)
  }
}

/**
 * Reads the keys and yields the JSON response in chunks.
 * @param onResult called with the result of each row
 */
export async function* streamBatchReads(
  kv: KeyValue,
  rowQuery: RowQuery,
  keys: readonly string[],
  { inProgress, unconsumed }: RowLimits,
  onDone: (kind: RowRequestKind) => void,
  onResult: (result: unknown) => void,
): AsyncGenerator<Uint8Array> {
  let index = 0
  /** Estimated size of the next row, from the previous ones. Rows in a batch tend to be similar. */
  let rowLength = READ_AHEAD_BYTES
  const formatResult = (result: unknown): string => {
    onResult(result)
    return `${index++ === 0 ? '' : ','}${JSON.stringify(result)}`
  }

  /** Reads enough rows to fill a chunk, exceeding it by at most the read-ahead window. */
  const readChunk = async (): Promise<string> => {
    const pending: Promise<HttpResponse>[] = []
    let text = ''
    while (index < keys.length && (text.length < RESPONSE_CHUNK_CHARS || pending.length > 0)) {
      // The window starts at one row and then adapts to the row size.
      const fitting = Math.min(
        READ_AHEAD_ROWS,
        Math.max(1, Math.floor(READ_AHEAD_BYTES / rowLength)),
      )
      const more = text.length + pending.length * rowLength < RESPONSE_CHUNK_CHARS ? fitting : 0
      for (const key of keys.slice(index + pending.length, index + more))
        pending.push(getRow(kv, rowQuery, key))
      const row = formatResult((await pending.shift())?.body)
      rowLength = Math.max(row.length, rowLength / 2)
      text += row
    }
    return text
  }

  /** If memory is exhausted, the remaining rows are reported as busy. */
  const rejectRemainingRows = (): string =>
    keys
      .slice(index)
      .map(() => formatResult(BUSY.body))
      .join('')

  let text = '{"results":['
  while (index < keys.length) {
    const isReserved = await unconsumed.acquire(READ_AHEAD_BYTES)
    try {
      const chunk = isReserved
        ? await inProgress.runWithPermit(READ_AHEAD_BYTES, readChunk)
        : undefined
      // The generator resumes when the client has consumed the chunk or disconnected.
      yield utf8.encode(text + (chunk ?? rejectRemainingRows()))
    } finally {
      if (isReserved) unconsumed.release(READ_AHEAD_BYTES)
    }
    text = ''
    // Cached rows resolve without an event loop tick, so yield here to avoid starving other work.
    await yieldToEventLoop()
  }
  onDone('read')
  yield utf8.encode(`${text}],"seen":"${formatHlcTime(kv.clockTime)}"}`)
}
