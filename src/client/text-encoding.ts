/**
 * Decodes text files as editors and shells write them: UTF-8 or UTF-16, with or without a
 * byte-order mark, with any line endings, and even with lines appended in a different encoding, as
 * `>>` does in Windows PowerShell. Other encodings cannot be distinguished reliably, and a wrong
 * guess would garble names, so they are rejected with a hint at the likely one.
 */
import { isUtf8 } from 'node:buffer'
import { createReadStream } from 'node:fs'

export type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/**
 * Detects the encoding from the byte-order mark, or from the zero bytes of UTF-16. The default is
 * UTF-8.
 */
export function detectEncoding(start: Uint8Array): Encoding {
  const [a, b, c, d] = start
  if (a === 0xff && b === 0xfe) return 'utf-16le'
  if (a === 0xfe && b === 0xff) return 'utf-16be'
  if (a !== 0 && b === 0 && (start.length < 4 || (c !== 0 && d === 0))) return 'utf-16le'
  if (a === 0 && b !== 0 && (start.length < 4 || (c === 0 && d !== 0))) return 'utf-16be'
  return 'utf-8'
}

/**
 * Decodes a file and normalizes its line endings to line feeds.
 *
 * @param maxBytes the maximum size in bytes
 * @throws {TypeError} with a message that explains why the file is not valid text
 */
export function decodeTextFile(bytes: Uint8Array, maxBytes = Infinity): string {
  if (bytes.length > maxBytes) throw new TypeError(`it is larger than ${maxBytes} bytes.`)
  let text = ''
  for (const { encoding, bytes: part } of splitByEncoding(bytes)) {
    try {
      text += new TextDecoder(encoding, { fatal: true }).decode(part)
    } catch {
      const precedingLines = text.split(LINE_END).length - 1
      throw new TypeError(
        `${describeInvalidText(part, encoding, precedingLines)} Save it as UTF-8.`,
      )
    }
  }
  // Each segment may have its own byte-order mark.
  return text.replace(/\r\n?/g, '\n').replace(/^\ufeff/gm, '')
}

/** Whether the file has lines in a different encoding from the one that it starts with. */
export function hasMixedEncodings(bytes: Uint8Array): boolean {
  return splitByEncoding(bytes).length > 1
}

/** Reads up to `maxBytes` bytes from the start of a file or pipe. */
export async function readFilePrefix(path: string, maxBytes: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [] // at most `maxBytes` bytes
  for await (const chunk of createReadStream(path, { end: maxBytes - 1 }))
    if (chunk instanceof Uint8Array) chunks.push(chunk)
  return Buffer.concat(chunks)
}

/** Encodes a line for appending to a file, in the encoding of the file's last lines. */
export function encodeAppendedLine(existing: Uint8Array, line: string): Uint8Array {
  const gap = existing.length === 0 || decodeTextFile(existing).endsWith('\n') ? '' : '\n'
  const encoding = splitByEncoding(existing).at(-1)?.encoding ?? 'utf-8'
  const bytes = Buffer.from(`${gap}${line}\n`, encoding === 'utf-8' ? encoding : 'utf-16le')
  return encoding === 'utf-16be' ? bytes.swap16() : bytes
}

/**
 * Returns a suffix for an error message if the text has a space that is invisible in editors and
 * that parsers do not treat as whitespace.
 */
export function describeInvisibleSpace(text: string): string {
  const line =
    text.split('\n').findIndex((each) => /[\u00a0\u200b\u2028\u2029\ufeff]/.test(each)) + 1
  return line === 0
    ? ''
    : `; line ${line} contains a non-breaking or invisible space, perhaps pasted from a web page`
}

const LINE_END = /\r\n?|\n/

/** Consecutive lines in one encoding. */
interface Segment {
  readonly encoding: Encoding
  readonly bytes: Uint8Array
}

function splitByEncoding(bytes: Uint8Array): readonly Segment[] {
  const segments: Segment[] = []
  for (let rest = bytes; rest.length > 0;) {
    const encoding = detectEncoding(rest)
    const end = encoding === 'utf-8' ? findUtf8End(rest) : findUtf16End(rest, encoding)
    segments.push({ encoding, bytes: rest.subarray(0, end) })
    rest = rest.subarray(end)
  }
  return segments
}

/**
 * Returns the offset at which UTF-16 begins, detected by its byte-order mark or the zero bytes of
 * two characters.
 */
function findUtf8End(bytes: Uint8Array): number {
  for (let at = 1; at + 4 <= bytes.length; at++)
    if (isNonUtf8At(bytes, at) && detectEncoding(bytes.subarray(at)) !== 'utf-8') return at
  return bytes.length
}

/** Returns the offset of the first line that is not UTF-16. */
function findUtf16End(bytes: Uint8Array, encoding: Encoding): number {
  const [first, second] = encoding === 'utf-16le' ? [NEW_LINE, 0] : [0, NEW_LINE]
  for (let at = 0; at + 2 < bytes.length; at += 2)
    if (
      bytes[at] === first &&
      bytes[at + 1] === second &&
      startsWithUtf8Lines(bytes.subarray(at + 2))
    )
      return at + 2
  return bytes.length
}

const NEW_LINE = 0x0a

/**
 * Whether the bytes start with complete UTF-8 lines, up to their end or the next UTF-16 segment. A
 * UTF-16 line is hardly ever mistaken for one, because its own terminator contains a zero byte.
 */
function startsWithUtf8Lines(bytes: Uint8Array): boolean {
  const end = bytes.findIndex((_, at) => isNonUtf8At(bytes, at))
  const lines = end < 0 ? bytes : bytes.subarray(0, end)
  if (lines.length === 0 || (end >= 0 && lines.at(-1) !== NEW_LINE)) return false
  return isUtf8(lines) && !/[^\P{Cc}\t\r\n]/u.test(Buffer.from(lines).toString())
}

/**
 * Whether UTF-16 may start at `at`: this byte or the next is zero, or this one may belong to a
 * byte-order mark.
 */
function isNonUtf8At(bytes: Uint8Array, at: number): boolean {
  return bytes[at] === 0 || bytes[at + 1] === 0 || (bytes[at] ?? 0) >= 0xfe
}

/** @param precedingLines the number of lines before these bytes */
function describeInvalidText(
  bytes: Uint8Array,
  encoding: Encoding,
  precedingLines: number,
): string {
  if (encoding !== 'utf-8') return 'it starts as UTF-16 but is not valid UTF-16.'
  if (bytes.subarray(0, 1024).includes(0)) return 'it is not a text file.'
  const line = precedingLines + findFirstInvalidLine(bytes)
  return `line ${line} is not valid UTF-8; it is probably ${guessLegacyEncoding(bytes)}.`
}

/** Western text has isolated non-ASCII bytes; runs of them indicate another script. */
function guessLegacyEncoding(bytes: Uint8Array): string {
  if (/[\x80-\xff]{3}/.test(Buffer.from(bytes).toString('latin1')))
    return 'a legacy encoding such as Windows-1251, GBK or Shift JIS'
  // Windows-1252 has quotes, dashes and the euro sign in the range where ISO 8859-1 has control
  // characters.
  const isWindows = bytes.some((byte) => byte >= 0x80 && byte < 0xa0)
  return isWindows ? 'Windows-1252' : 'ISO 8859-1'
}

/** Returns the number of the first line that is not valid UTF-8. */
function findFirstInvalidLine(bytes: Uint8Array): number {
  const lines = Buffer.from(bytes).toString('latin1').split(LINE_END)
  return lines.findIndex((line) => !isUtf8(Buffer.from(line, 'latin1'))) + 1
}
