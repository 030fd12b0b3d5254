/**
 * Turns the lines that an agent streams into the blocks of a snapshot file (`blocks.ts`): one for
 * the header, some for the rows, and one for the lines after them. That last block is written only
 * if the stream was complete, so the output of a failed save never passes for a snapshot.
 */
import * as v from 'valibot'
import { escapeText } from '../../../../base/text/escape-text.ts'
import { tryParseJson } from '../../../../base/wire/json.ts'
import { CommandFailure } from '../../../../cli/failure.ts'
import { snapshotLines } from '../../../../client/api/snapshot-lines.ts'
import { encodeBlock } from './blocks.ts'

/**
 * A corrupt block loses all its rows, but large blocks compress better. So a block holds a share of
 * the text before it, within these limits.
 */
const BLOCK_TEXT = { share: 1 / 8, minBytes: 64 * 1024, maxBytes: 2 * 1024 * 1024 }
const LINE_END = '\n'
/** Only rows are JSON arrays. */
const ROW_END = ']\n'

export interface SnapshotSummary {
  readonly rows: number
  /** The keyspaces that may be incomplete. */
  readonly short: readonly string[]
  /** The nodes that went on with their current rows. */
  readonly yielded: readonly string[]
  readonly pointInTime: boolean
}

/**
 * @param write is given one block at a time
 * @throws {CommandFailure} if rows are missing
 */
export async function encodeSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  write: (block: Buffer) => Promise<void>,
): Promise<SnapshotSummary> {
  let writing = Promise.resolve()
  /** Returns once the previous block is written, so that the download continues meanwhile. */
  const startBlock = async (lines: Buffer, isLast = false): Promise<void> => {
    await writing
    writing = encodeBlock(lines, isLast).then(write)
    // A failure is thrown where the promise is awaited.
    writing.catch(() => undefined)
  }
  try {
    let header: unknown
    let closingLines = Buffer.alloc(0)
    for await (const { kind, lines } of splitIntoBlocks(chunks)) {
      if (kind === 'header') header = tryParseJson(lines.toString())
      if (kind === 'closing') closingLines = Buffer.from(lines)
      else await startBlock(lines)
    }
    const summary = summarize(header, closingLines.toString())
    await startBlock(closingLines, true)
    return summary
  } finally {
    await writing
  }
}

interface BlockText {
  readonly kind: 'header' | 'rows' | 'closing'
  readonly lines: Buffer
}

async function* splitIntoBlocks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<BlockText> {
  let pending: Buffer[] = []
  let pendingBytes = 0
  let takenBytes = 0
  /** Removes all but the last `keptBytes` from `pending`. */
  const take = (keptBytes: number): Buffer => {
    const all = Buffer.concat(pending)
    const lines = all.subarray(0, all.length - keptBytes)
    pending = [all.subarray(lines.length)]
    pendingBytes = keptBytes
    takenBytes += lines.length
    return lines
  }
  for await (const bytes of chunks) {
    const chunk = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    pending.push(chunk)
    pendingBytes += chunk.length
    const headerEnd = takenBytes === 0 ? chunk.indexOf(LINE_END) : -1
    if (headerEnd >= 0)
      yield { kind: 'header', lines: take(chunk.length - headerEnd - LINE_END.length) }
    const { share, minBytes, maxBytes } = BLOCK_TEXT
    if (pendingBytes < Math.min(Math.max(takenBytes * share, minBytes), maxBytes)) continue
    const rowsEnd = chunk.lastIndexOf(ROW_END)
    if (rowsEnd >= 0) yield { kind: 'rows', lines: take(chunk.length - rowsEnd - ROW_END.length) }
  }
  const rest = take(0)
  const rowsEnd = rest.lastIndexOf(ROW_END)
  const closingStart = rowsEnd < 0 ? 0 : rowsEnd + ROW_END.length
  if (closingStart > 0) yield { kind: 'rows', lines: rest.subarray(0, closingStart) }
  yield { kind: 'closing', lines: rest.subarray(closingStart) }
}

/** @throws {CommandFailure} unless the closing lines are whole, and begin with the row count */
function summarize(header: unknown, closingLines: string): SnapshotSummary {
  const lines = closingLines
    .split(LINE_END)
    .slice(0, -1)
    .map((line) => tryParseJson(line))
  const [first, second] = lines
  const trailer = v.safeParse(snapshotLines.trailer, first)
  if (!trailer.success || !closingLines.endsWith(LINE_END))
    throw new CommandFailure(
      'The agent closed the connection before the snapshot was complete. Try again.',
    )
  if ('error' in trailer.output)
    throw new CommandFailure(
      `The snapshot has failed (${escapeText(trailer.output.error)}). Try again.`,
    )
  const last = lines.at(-1)
  const yielded = v.is(snapshotLines.yieldedNodes, last) ? last.yielded : []
  const { keyspaces = [], pointInTime = false } = v.is(snapshotLines.header, header) ? header : {}
  const afterYield = yielded.length > 0 ? keyspaces.map(({ name }) => name) : []
  const short = [...new Set([...listShort(header), ...listShort(second), ...afterYield])]
  return {
    rows: trailer.output.rows,
    short,
    yielded,
    pointInTime: pointInTime && short.length === 0,
  }
}

function listShort(line: unknown): readonly string[] {
  return v.is(snapshotLines.incompleteKeyspaces, line) ? line.short : []
}
