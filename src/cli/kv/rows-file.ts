/**
 * Streams the rows of an import file. The file is either a table, with the key in the first column
 * and the value in the rest, or a list of keys whose values are their line numbers. Only a few rows
 * are in memory at a time.
 */
import { Readable } from 'node:stream'
import { TextDecoder } from 'node:util'
import { encodingOf, isMixed, textOf as wholeText } from '../../client/text-file.js'
import type { CommandContext } from '../command-context.js'
import { cellsOf, Records } from './cells.js'
import { formatOf, isBlank, recordsIn, type Format } from './format.js'
import { linesOf, type Line } from './lines.js'
import type { FileOptions } from './options.js'
import { openSource, type Source } from './source.js'
import { Survey } from './survey.js'
import { wrongUse } from '../failure.js'

export interface FileRow {
  readonly key: string
  readonly value: string
  /** Set if the value is not valid text and is therefore base64-encoded. */
  readonly encoding?: 'base64'
  /** Parses the same line as version 0.1.0 did. See `earlierRow`. */
  readonly earlier: () => readonly [key: string, value: string]
}

export interface RowsFile {
  /** The name to use in messages. */
  readonly name: string
  /** The number of rows. Undefined for a pipe, which can be read only once. */
  readonly size: number | undefined
  /** One sentence for each assumption about the format, with the flag that overrides it. */
  readonly notices: readonly string[]
  /** The rows, grouped by the chunks in which the file is read. */
  readonly rows: AsyncIterable<readonly FileRow[]>
}

const FIRST_TWO = [0, 1] as const

/**
 * Opens an import file. A regular file is scanned completely before its first row is yielded; of a
 * pipe, only the beginning is scanned.
 *
 * @throws {CommandFailure} if the file cannot be read
 */
export async function openRows(
  file: string,
  options: FileOptions,
  context: CommandContext,
): Promise<RowsFile> {
  const given = await openSource(file, context)
  const source = options.encoding === undefined ? unmixed(given) : given
  const encoding = (options.encoding ?? encodingOf(source.head)).toLowerCase()
  const sample = await sampleOf(source, encoding)
  const survey = async (how: FileOptions): Promise<readonly [Format, Survey]> => {
    const format = formatOf(file, sample, how)
    const found = new Survey(format)
    const seen = source.again ? recordsOf(source, encoding, format) : [recordsIn(sample, format)]
    for await (const records of seen) for (const record of records) found.add(record)
    return [format, found]
  }
  const first = await survey(options)
  const isEscaping = options.escapes === undefined && first[1].hasEscapes
  const [format, found] = isEscaping ? await survey({ ...options, escapes: true }) : first
  const { name, again } = source
  const columns = format.columns ?? (again && found.isPadded ? FIRST_TWO : undefined)
  return {
    name,
    size: again ? found.rows : undefined,
    notices: found.notices(sample, { ...format, columns }, options),
    rows: rowsIn(source, encoding, { ...format, columns }, file),
  }
}

/**
 * Converts a source whose lines have different encodings to UTF-8. This happens when a shell
 * appends to a file. Such files are short and handwritten, so a source longer than its head is left
 * unchanged.
 */
function unmixed(source: Source): Source {
  if (source.goesOn || !isMixed(source.head)) return source
  try {
    const head = Buffer.from(wholeText(source.head))
    return { ...source, head, bytes: () => Readable.from([head]) }
  } catch {
    // `textOf` will report the invalid line.
    return source
  }
}

/** Returns the complete lines in the head of a source. */
async function sampleOf(
  { name, head, goesOn }: Source,
  encoding: string,
): Promise<readonly Line[]> {
  // Decode in streaming mode, like the rows. Otherwise some Node versions treat Windows-1252 as
  // Latin-1, which has no €.
  const text = decoderFor(encoding, false).decode(head, { stream: true })
  const lines: Line[] = []
  for await (const some of linesOf(name, Readable.from([text]))) lines.push(...some)
  return goesOn && lines.length > 1 ? lines.slice(0, -1) : lines
}

/** Yields all records of a source, chunk by chunk. */
async function* recordsOf(
  source: Source,
  encoding: string,
  { delimiter, hasEscapes }: Format,
): AsyncGenerator<readonly Line[], void> {
  const lines = linesOf(source.name, textOf(source, encoding))
  if (delimiter === undefined) {
    yield* lines
    return
  }
  const records = new Records({ delimiter, hasEscapes })
  for await (const some of lines) yield some.flatMap((line) => records.take(line))
  yield records.end()
}

async function* rowsIn(
  source: Source,
  encoding: string,
  format: Format,
  file: string,
): AsyncGenerator<readonly FileRow[], void> {
  const marked = hasUtf8Mark(source.head)
  for await (const records of recordsOf(source, encoding, format)) {
    const rows: FileRow[] = []
    for (const record of records) {
      if (record.number <= format.above || isBlank(record, format)) continue
      const [key, value] = rowOf(record, format)
      if (key !== '') rows.push({ key, value, earlier: () => earlierRow(file, record, marked) })
    }
    yield rows
  }
}

function rowOf(
  { text, number }: Line,
  { delimiter, hasEscapes, columns }: Format,
): readonly [string, string] {
  if (delimiter === undefined) return [text.trim(), String(number)]
  const cells = cellsOf(text, { delimiter, hasEscapes })
  if (columns !== undefined) {
    const [key, value] = columns.map((at) => (at === undefined ? '' : (cells[at]?.text ?? '')))
    return [key ?? '', value ?? '']
  }
  const [key, value] = cells
  // A value of several cells stays as it is written, because its quotes tell the cells apart.
  return [key?.text ?? '', cells.length > 2 ? text.slice(value?.from) : (value?.text ?? '')]
}

/**
 * How release 0.1.0 read a line, so that `kv verify` recognizes the rows that it imported. It left quotes
 * around values, knew no delimiter but the comma, and read a .tsv as a list of words.
 *
 * @param marked whether the file begins with a byte-order mark, which became part of the first key
 */
function earlierRow(
  path: string,
  { text, number }: Line,
  marked: boolean,
): readonly [key: string, value: string] {
  const [first = ''] = text.split('\n', 1)
  if (!/\.csv$/i.test(path)) return [first.trim(), String(number)]
  const line = marked && number === 1 ? `\uFEFF${first}` : first
  const quoted = /^"((?:[^"]|"")*)"(?:,(.*))?$/.exec(line)
  if (quoted !== null) return [(quoted[1] ?? '').replaceAll('""', '"'), quoted[2] ?? '']
  const comma = line.indexOf(',')
  return comma < 0 ? [line, ''] : [line.slice(0, comma), line.slice(comma + 1)]
}

function hasUtf8Mark([first, second, third]: Uint8Array): boolean {
  return first === 0xef && second === 0xbb && third === 0xbf
}

/**
 * @param fatal whether the decoder throws on invalid bytes instead of replacing them
 * @throws {CommandFailure} if the encoding is unknown
 */
function decoderFor(encoding: string, fatal: boolean): TextDecoder {
  try {
    return new TextDecoder(encoding, { fatal })
  } catch {
    const known = 'utf-8, utf-16le, windows-1252, windows-1251, shift_jis or gbk'
    throw wrongUse(`--encoding ${encoding} is not supported. Examples: ${known}.`)
  }
}

/**
 * Yields the text of a source.
 * @throws {CommandFailure} naming the first line that cannot be decoded
 */
async function* textOf(
  { name, head, bytes }: Source,
  encoding: string,
): AsyncGenerator<string, void> {
  const decoder = decoderFor(encoding, true)
  let lines = 1
  for await (const piece of bytes()) {
    const text = decoded(decoder, piece)
    if (text === undefined) {
      const line = lines + linesIn(soundPart(piece, encoding))
      throw wrongUse(notText(name, head, line, encoding))
    }
    yield text
    lines += linesIn(text)
  }
  const last = decoded(decoder)
  if (last === undefined) throw wrongUse(notText(name, head, lines, encoding))
  yield last
}

function decoded(decoder: TextDecoder, piece?: Uint8Array): string | undefined {
  try {
    return decoder.decode(piece, { stream: piece !== undefined })
  } catch {
    return undefined
  }
}

function linesIn(text: string): number {
  let lines = 0
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) lines++
  return lines
}

/**
 * Returns the text before the first invalid byte of a chunk. The chunk may begin in the middle of a
 * character.
 */
function soundPart(piece: Uint8Array, encoding: string): string {
  const first = encoding === 'utf-8' ? piece.findIndex((byte) => byte >> 6 !== 0b10) : 0
  const text = decoderFor(encoding, false).decode(piece.subarray(Math.min(first, 3)))
  return text.slice(0, Math.max(0, text.indexOf('\uFFFD')))
}

function notText(name: string, head: Uint8Array, line: number, encoding: string): string {
  if (head[0] === 0x50 && head[1] === 0x4b)
    return `${name} is a workbook or an archive, not a text file. Save the table as "CSV UTF-8".`
  // Zero bytes occur in text only in UTF-16, which would have been detected by its byte-order mark
  // or its zeros.
  if (encoding === 'utf-8' && head.includes(0))
    return `${name} is not a text file. Decompress it if necessary. Expected a CSV file or one key per line.`
  const where = `${name} is not valid ${encoding.toUpperCase()} (line ${line})`
  if (encoding !== 'utf-8') return `${where}. Try another --encoding.`
  const likely = 'It is probably Windows-1252, which Excel uses for "CSV (comma delimited)"'
  return `${where}. ${likely}: add --encoding windows-1252, or save it as "CSV UTF-8".`
}
