/**
 * Reads a snapshot file, which is gzipped JSON lines: a header that describes the cluster, one line
 * per row, and a trailer with the row count. A file without the trailer is truncated.
 */
import { createReadStream, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { constants, createGunzip, type Gunzip } from 'node:zlib'
import * as v from 'valibot'
import { errorCodes } from '../../../../base/error-details.js'
import { command, msg } from '../../../../base/message.js'
import { tryParseJson } from '../../../../base/json.js'
import { snapshotLines } from '../../../../client/snapshot-lines.js'
import type { CommandContext } from '../../../../cli/command-context.js'
import { CommandFailure, usageError } from '../../../../cli/failure.js'
import { splitLines } from '../rows/lines.js'
import { toReadFailure } from '../rows/source.js'

export type SnapshotHeader = v.InferOutput<typeof snapshotLines.header>

export interface SavedRow {
  readonly keyspace: string
  readonly key: string
  readonly value: string
  readonly encoding?: 'base64'
}

export interface Snapshot {
  readonly header: SnapshotHeader
  /** The rows, ordered by keyspace. Throws at the end if the file is truncated. */
  readonly rows: AsyncGenerator<SavedRow, void, undefined>
  /**
   * The keyspaces that may be missing rows. This set is complete only after all rows have been
   * read.
   */
  readonly incompleteKeyspaces: ReadonlySet<string>
}

/** Matches the header of a newer format. The current format is version 1. */
const newerHeaderSchema = v.looseObject({ snapshot: v.pipe(v.number(), v.minValue(2)) })

const SNAPSHOT_PREFIX = '{"snapshot":'

/** The snapshot is truncated. The rows before the truncation are valid. */
export class TruncatedSnapshot extends CommandFailure {
  constructor(file: string, rows: number) {
    super(`${file} is truncated after ${rows} rows. Use another snapshot.`)
  }
}

/** @throws {CommandFailure} if the file is unreadable or not a snapshot */
export async function openSnapshot(file: string, context: CommandContext): Promise<Snapshot> {
  const lines = readLines(file, resolve(context.cwd, file))
  const first = (await lines.next()).value ?? ''
  const json = tryParseJson(first)
  const parsedHeader = v.safeParse(snapshotLines.header, json)
  if (!parsedHeader.success) {
    await lines.return()
    if (json === undefined && SNAPSHOT_PREFIX.startsWith(first.slice(0, SNAPSHOT_PREFIX.length)))
      throw new TruncatedSnapshot(file, 0)
    throw usageError(
      v.is(newerHeaderSchema, json)
        ? `${file} was saved by a newer version of murmur. Restore it with that version.`
        : msg`${file} is not a snapshot. Create one with ${command('snapshot save')}.`,
    )
  }
  const incompleteKeyspaces = new Set(parsedHeader.output.short)
  return {
    header: parsedHeader.output,
    rows: readRows(file, lines, incompleteKeyspaces),
    incompleteKeyspaces,
  }
}

/**
 * Verifies the gzip checksum before any row is used: it is at the end of the file, and until then
 * corrupt rows look valid. Truncation is tolerated, and pipes are skipped because they can be read
 * only once.
 *
 * @throws {CommandFailure} if the file is corrupt
 */
export async function verifyChecksum(file: string, { cwd }: CommandContext): Promise<void> {
  const path = resolve(cwd, file)
  try {
    if (statSync(path).isFile())
      await pipeline(createReadStream(path), createLenientGunzip().resume())
  } catch (error) {
    throw toSnapshotFailure(file, error)
  }
}

/**
 * Ends without an error on truncated input, since an error would discard data that is decompressed
 * but not yet read.
 */
function createLenientGunzip(): Gunzip {
  return createGunzip({ finishFlush: constants.Z_SYNC_FLUSH })
}

/**
 * @param incompleteKeyspaces receives the incomplete keyspaces listed in an optional line after the
 *   trailer
 */
async function* readRows(
  file: string,
  lines: AsyncGenerator<string, void, undefined>,
  incompleteKeyspaces: Set<string>,
): AsyncGenerator<SavedRow, void, undefined> {
  let count = 0
  for await (const line of lines) {
    const json = tryParseJson(line)
    const parsedRow = v.safeParse(snapshotLines.row, json)
    if (parsedRow.success) {
      const [keyspace, key, value, encoding] = parsedRow.output
      count++
      yield { keyspace, key, value, ...(encoding && { encoding }) }
      continue
    }
    const trailer = v.safeParse(snapshotLines.trailer, json)
    if (!trailer.success || !('rows' in trailer.output) || trailer.output.rows !== count) break
    const afterTrailer = v.safeParse(
      snapshotLines.incompleteKeyspaces,
      tryParseJson((await lines.next()).value ?? ''),
    )
    if (afterTrailer.success)
      for (const name of afterTrailer.output.short) incompleteKeyspaces.add(name)
    // Read to the end of the stream, so that the gzip checksum is verified.
    await lines.next()
    return
  }
  throw new TruncatedSnapshot(file, count)
}

async function* readLines(file: string, path: string): AsyncGenerator<string, void, undefined> {
  const bytes = createReadStream(path)
  const text = createLenientGunzip()
  // `pipe` does not propagate errors, so forward file errors to the reader.
  bytes.on('error', (error) => text.destroy(error)).pipe(text)
  text.setEncoding('utf8')
  try {
    for await (const lines of splitLines(file, text))
      for (const line of lines) if (line.text !== '') yield line.text
  } catch (error) {
    throw toSnapshotFailure(file, error)
  } finally {
    bytes.destroy()
  }
}

function toSnapshotFailure(file: string, error: unknown): CommandFailure {
  const isZlibError = errorCodes(error)[0]?.startsWith('Z_') === true
  if (isZlibError) return usageError(`${file} is not a snapshot, or is corrupt.`)
  return toReadFailure(file, error)
}
