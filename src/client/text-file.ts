/**
 * Decodes text files as editors and shells write them: UTF-8 or UTF-16, with or without a
 * byte-order mark, with any line endings, and even with lines appended in a different encoding, as
 * `>>` does in Windows PowerShell. Other encodings cannot be distinguished reliably, and a wrong
 * guess would garble names, so they are rejected with a hint at the likely one.
 */
import { createReadStream } from 'node:fs'
import { StringDecoder } from 'node:string_decoder'

export type Encoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/**
 * Detects the encoding from the byte-order mark, or from the zero bytes of UTF-16. The default is
 * UTF-8.
 */
export function encodingOf(start: Uint8Array): Encoding {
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
 * @param most the maximum size in bytes
 * @throws {TypeError} with a message that explains why the file is not valid text
 */
export function textOf(bytes: Uint8Array, most = Infinity): string {
  if (bytes.length > most) throw new TypeError(`it is larger than ${most} bytes.`)
  let text = ''
  for (const { encoding, part } of stretchesOf(bytes)) {
    try {
      text += new TextDecoder(encoding, { fatal: true }).decode(part)
    } catch {
      const above = text.split(LINE_END).length - 1
      throw new TypeError(`${notText(part, encoding, above)} Save it as UTF-8.`)
    }
  }
  // Each segment may have its own byte-order mark.
  return text.replace(/\r\n?/g, '\n').replace(/^\ufeff/gm, '')
}

/** Whether the file has lines in a different encoding from the one that it starts with. */
export function isMixed(bytes: Uint8Array): boolean {
  return stretchesOf(bytes).length > 1
}

/** Reads up to `most` bytes from the start of a file or pipe. */
export async function beginningOf(path: string, most: number): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [] // at most `most` bytes
  for await (const piece of createReadStream(path, { end: most - 1 }))
    if (piece instanceof Uint8Array) pieces.push(piece)
  return Buffer.concat(pieces)
}

/** Encodes a line for appending to a file, in the encoding of the file's last lines. */
export function lineFor(held: Uint8Array, line: string): Uint8Array {
  const gap = held.length === 0 || textOf(held).endsWith('\n') ? '' : '\n'
  const encoding = stretchesOf(held).at(-1)?.encoding ?? 'utf-8'
  const bytes = Buffer.from(`${gap}${line}\n`, encoding === 'utf-8' ? encoding : 'utf-16le')
  return encoding === 'utf-16be' ? bytes.swap16() : bytes
}

/**
 * Returns a suffix for an error message if the text has a space that is invisible in editors and
 * that parsers do not treat as whitespace.
 */
export function invisibleIn(text: string): string {
  const line =
    text.split('\n').findIndex((each) => /[\u00a0\u200b\u2028\u2029\ufeff]/.test(each)) + 1
  return line === 0
    ? ''
    : `; line ${line} contains a non-breaking or invisible space, perhaps pasted from a web page`
}

const LINE_END = /\r\n?|\n/

/** Consecutive lines in one encoding. */
interface Stretch {
  readonly encoding: Encoding
  readonly part: Uint8Array
}

function stretchesOf(bytes: Uint8Array): readonly Stretch[] {
  const found: Stretch[] = []
  for (let rest = bytes; rest.length > 0;) {
    const encoding = encodingOf(rest)
    const end = encoding === 'utf-8' ? endOfBytes(rest) : endOfPairs(rest, encoding)
    found.push({ encoding, part: rest.subarray(0, end) })
    rest = rest.subarray(end)
  }
  return found
}

/**
 * Returns the offset at which UTF-16 begins, detected by its byte-order mark or the zero bytes of
 * two characters.
 */
function endOfBytes(bytes: Uint8Array): number {
  for (let at = 1; at + 4 <= bytes.length; at++)
    if (isForeign(bytes, at) && encodingOf(bytes.subarray(at)) !== 'utf-8') return at
  return bytes.length
}

/** Returns the offset of the first line that is not UTF-16. */
function endOfPairs(bytes: Uint8Array, encoding: Encoding): number {
  const [first, second] = encoding === 'utf-16le' ? [NEW_LINE, 0] : [0, NEW_LINE]
  for (let at = 0; at + 2 < bytes.length; at += 2)
    if (bytes[at] === first && bytes[at + 1] === second && beginsWithBytes(bytes.subarray(at + 2)))
      return at + 2
  return bytes.length
}

const NEW_LINE = 0x0a

/**
 * Whether the bytes start with complete UTF-8 lines, up to their end or the next UTF-16 segment. A
 * UTF-16 line is hardly ever mistaken for one, because its own terminator contains a zero byte.
 */
function beginsWithBytes(bytes: Uint8Array): boolean {
  const end = bytes.findIndex((_, at) => isForeign(bytes, at))
  const lines = end < 0 ? bytes : bytes.subarray(0, end)
  if (lines.length === 0 || (end >= 0 && lines.at(-1) !== NEW_LINE)) return false
  try {
    const text = new TextDecoder('utf-8', { fatal: true }).decode(lines)
    return !/[^\P{Cc}\t\r\n]/u.test(text)
  } catch {
    return false
  }
}

/**
 * Whether the bytes at `at` cannot be UTF-8 text: a zero, or a byte of a UTF-16 byte-order mark.
 */
function isForeign(bytes: Uint8Array, at: number): boolean {
  return bytes[at] === 0 || bytes[at + 1] === 0 || (bytes[at] ?? 0) >= 0xfe
}

/** @param above the number of lines before these bytes */
function notText(bytes: Uint8Array, encoding: Encoding, above: number): string {
  if (encoding !== 'utf-8') return 'it starts as UTF-16 but is not valid UTF-16.'
  if (bytes.subarray(0, 1024).includes(0)) return 'it is not a text file.'
  const line = above + firstStrangeLine(bytes)
  return `line ${line} is not valid UTF-8; it is probably ${likelyEncoding(bytes)}.`
}

/** Western text has isolated non-ASCII bytes; runs of them indicate another script. */
function likelyEncoding(bytes: Uint8Array): string {
  if (/[\x80-\xff]{3}/.test(Buffer.from(bytes).toString('latin1')))
    return 'a legacy encoding such as Windows-1251, GBK or Shift JIS'
  // Windows-1252 has quotes, dashes and the euro sign in the range where ISO 8859-1 has control
  // characters.
  const isWindows = bytes.some((byte) => byte >= 0x80 && byte < 0xa0)
  return isWindows ? 'Windows-1252' : 'ISO 8859-1'
}

/** Returns the number of the first line that does not survive a round trip through UTF-8. */
function firstStrangeLine(bytes: Uint8Array): number {
  const lines = Buffer.from(bytes).toString('latin1').split(LINE_END)
  const isWhole = (line: string): boolean => {
    const raw = Buffer.from(line, 'latin1')
    return Buffer.from(new StringDecoder('utf8').end(raw)).equals(raw)
  }
  return lines.findIndex((line) => !isWhole(line)) + 1
}
