/**
 * Reads a snapshot file, which is gzipped JSON lines: a header that describes the cluster, one line
 * per row, and a trailer with the row count. A file without the trailer is truncated.
 *
 * A file that consists of blocks (`blocks.ts`) yields only verified rows. One that an older version
 * or another program compressed has a single checksum, which follows its last row.
 */
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { constants, createGunzip, type Gunzip } from 'node:zlib'
import * as v from 'valibot'
import { errorCodes } from '../../../../base/text/error-details.ts'
import { escapeText } from '../../../../base/text/escape-text.ts'
import { command, msg } from '../../../../base/text/message.ts'
import { tryParseJson } from '../../../../base/wire/json.ts'
import { snapshotLines } from '../../../../client/api/snapshot-lines.ts'
import type { CommandContext } from '../../../../cli/command-context.ts'
import { CommandFailure, usageError } from '../../../../cli/failure.ts'
import { openSource, toReadFailure, type ByteSource } from '../rows/source.ts'
import { CORRUPT, decodeBlocks, startsWithBlock } from './blocks.ts'
import { GapTracker } from './gap-tracker.ts'
import { splitLines } from './lines.ts'

export type SnapshotHeader = v.InferOutput<typeof snapshotLines.header>

export interface SavedRow {
  readonly keyspace: string
  readonly key: string
  readonly value: string
  readonly encoding?: 'base64'
}

export interface Snapshot {
  readonly header: SnapshotHeader
  /** The rows, ordered by keyspace. Throws `IncompleteSnapshot` at the end if some are missing. */
  readonly rows: AsyncGenerator<SavedRow, void, undefined>
  /**
   * The keyspaces that may be missing rows. This set is complete only after all rows have been
   * read.
   */
  readonly incompleteKeyspaces: ReadonlySet<string>
  /** The nodes that went on with their current rows. It too is known only after all rows. */
  readonly yieldedNodes: ReadonlySet<string>
}

/** Matches the header of a newer format. The current format is version 1. */
const newerHeaderSchema = v.looseObject({ snapshot: v.pipe(v.number(), v.minValue(2)) })

const SNAPSHOT_PREFIX = '{"snapshot":'
/** How gzip's magic and compression method read as UTF-8, in which the second byte is invalid. */
const GZIP_PREFIX = '\x1f\ufffd\x08'

/** What a truncated or corrupt file lacks. --json prints this, so the field names are frozen. */
export interface MissingRows {
  /** Null if the row count is lost too. */
  readonly rows: number | null
  /** The keyspaces to which those rows may belong. */
  readonly keyspaces: readonly string[]
}

/** Some rows could not be read from the file. Those that were read are valid. */
export class IncompleteSnapshot extends CommandFailure {
  readonly missing: MissingRows

  /** @param problem what is wrong with the file, as a sentence without its full stop */
  constructor(problem: string, missing: MissingRows) {
    const names = escapeText(missing.keyspaces.join(', '))
    const amount = missing.rows ?? 'An unknown number of'
    const loss = names === '' ? '' : ` ${amount} rows are missing, from ${names} at most.`
    super(`${problem}.${loss} Use another snapshot.`)
    this.missing = missing
  }
}

type Lines = AsyncGenerator<string | typeof CORRUPT, void, undefined>

/**
 * @param file `-` for standard input
 * @throws {CommandFailure} if the file is unreadable
 */
export async function openSnapshotSource(
  file: string,
  context: CommandContext,
): Promise<ByteSource> {
  if (file === '-' && context.isInputTerminal)
    throw usageError('A snapshot is binary. Redirect standard input from a file or a pipe.')
  return openSource(file, context, file)
}

/**
 * @param skipsCorruptBlocks whether the rows continue after a corrupt block
 * @throws {CommandFailure} if the file is unreadable or not a snapshot
 */
export async function openSnapshot(
  source: ByteSource,
  skipsCorruptBlocks = false,
): Promise<Snapshot> {
  const { name } = source
  const lines = startsWithBlock(source.head)
    ? readVerifiedLines(source)
    : readUnverifiedLines(source)
  const first = (await lines.next()).value ?? ''
  const json = first === CORRUPT ? undefined : tryParseJson(first)
  const parsedHeader = v.safeParse(snapshotLines.header, json)
  if (!parsedHeader.success) {
    await lines.return()
    if (first === CORRUPT) throw corruptionError(name, 'Its header is lost. Use another snapshot.')
    if (json === undefined && SNAPSHOT_PREFIX.startsWith(first.slice(0, SNAPSHOT_PREFIX.length)))
      throw new IncompleteSnapshot(describeTruncation(name, 0), { rows: null, keyspaces: [] })
    if (first.startsWith(GZIP_PREFIX))
      throw usageError(
        msg`${name} is compressed twice. If it holds a snapshot, pipe it through zcat into
          ${command('snapshot list -')} or ${command('snapshot restore -')}.`,
      )
    throw usageError(
      v.is(newerHeaderSchema, json)
        ? `${name} was saved by a newer version of murmur. Restore it with that version.`
        : msg`${name} is not a snapshot. Create one with ${command('snapshot save')}.`,
    )
  }
  const header = parsedHeader.output
  const notes = { incompleteKeyspaces: new Set(header.short), yieldedNodes: new Set<string>() }
  return { header, rows: readRows(name, header, lines, { skipsCorruptBlocks, ...notes }), ...notes }
}

/**
 * Verifies a whole file, so that a restore of a corrupt one changes nothing. Truncation is
 * tolerated, and pipes are skipped because they can be read only once.
 *
 * @param skipsCorruptBlocks whether a file that consists of blocks may have corrupt ones
 * @throws {CommandFailure} if the file is corrupt
 */
export async function verifyChecksums(
  source: ByteSource,
  skipsCorruptBlocks: boolean,
): Promise<void> {
  const { name, head, isPipe, bytes } = source
  if (isPipe) return
  if (!startsWithBlock(head))
    return pipeline(bytes(), createLenientGunzip().resume()).catch((error: unknown) => {
      throw toSnapshotFailure(name, error)
    })
  if (skipsCorruptBlocks) return
  for await (const block of decodeBlocks(bytes()))
    if (block === CORRUPT) throw corruptionError(name)
}

/**
 * Ends without an error on truncated input, since an error would discard data that is decompressed
 * but not yet read.
 */
function createLenientGunzip(): Gunzip {
  return createGunzip({ finishFlush: constants.Z_SYNC_FLUSH })
}

interface RowOptions {
  readonly skipsCorruptBlocks: boolean
  /** These two receive what the optional lines after the trailer list. */
  readonly incompleteKeyspaces: Set<string>
  readonly yieldedNodes: Set<string>
}

async function* readRows(
  name: string,
  header: SnapshotHeader,
  lines: Lines,
  { skipsCorruptBlocks, incompleteKeyspaces, yieldedNodes }: RowOptions,
): AsyncGenerator<SavedRow, void, undefined> {
  const gaps = new GapTracker(header.keyspaces.map((keyspace) => keyspace.name))
  let count = 0
  let savedCount: number | undefined
  for await (const line of lines) {
    if (line === CORRUPT) {
      if (!skipsCorruptBlocks) throw corruptionError(name)
      gaps.addGap()
      continue
    }
    const json = tryParseJson(line)
    const parsedRow = v.safeParse(snapshotLines.row, json)
    if (parsedRow.success) {
      const [keyspace, key, value, encoding] = parsedRow.output
      count++
      gaps.addRow(keyspace)
      yield { keyspace, key, value, ...(encoding && { encoding }) }
      continue
    }
    const trailer = v.safeParse(snapshotLines.trailer, json)
    if (!trailer.success || !('rows' in trailer.output)) break
    savedCount = trailer.output.rows
    // Reading to the end also verifies a checksum there.
    for await (const next of lines) {
      const note = next === CORRUPT ? undefined : tryParseJson(next)
      if (v.is(snapshotLines.incompleteKeyspaces, note))
        for (const keyspace of note.short) incompleteKeyspaces.add(keyspace)
      if (!v.is(snapshotLines.yieldedNodes, note)) continue
      for (const node of note.yielded) yieldedNodes.add(node)
      for (const keyspace of header.keyspaces) incompleteKeyspaces.add(keyspace.name)
    }
    break
  }
  if (savedCount === count) return
  const isCorrupt = gaps.hasGaps
  if (savedCount === undefined) gaps.addGap()
  const rows = savedCount !== undefined && savedCount > count ? savedCount - count : null
  const problem = isCorrupt ? `${name} is corrupt` : describeTruncation(name, count)
  throw new IncompleteSnapshot(problem, { rows, keyspaces: gaps.listAffectedKeyspaces() })
}

async function* readVerifiedLines({ bytes }: ByteSource): Lines {
  for await (const block of decodeBlocks(bytes()))
    if (block === CORRUPT) yield CORRUPT
    else for (const line of block.toString().split('\n')) if (line !== '') yield line
}

async function* readUnverifiedLines(source: ByteSource): Lines {
  const bytes = Readable.from(source.bytes(), { objectMode: false })
  const text = createLenientGunzip()
  // `pipe` does not propagate errors, so forward file errors to the reader.
  bytes.on('error', (error) => text.destroy(error)).pipe(text)
  text.setEncoding('utf8')
  try {
    for await (const lines of splitLines(source.name, text))
      for (const line of lines) if (line.text !== '') yield line.text
  } catch (error) {
    throw toSnapshotFailure(source.name, error)
  } finally {
    bytes.destroy()
  }
}

function describeTruncation(name: string, rows: number): string {
  return `${name} is truncated after ${rows} rows`
}

function corruptionError(
  name: string,
  advice = 'Use another snapshot, or restore the intact part with --partial.',
): CommandFailure {
  return usageError(`${name} is corrupt. ${advice}`)
}

function toSnapshotFailure(file: string, error: unknown): CommandFailure {
  const isZlibError = errorCodes(error)[0]?.startsWith('Z_') === true
  if (isZlibError) return usageError(`${file} is not a snapshot, or is corrupt.`)
  return toReadFailure(file, error)
}
