/** Decodes text files: UTF-8, or UTF-16 with a byte-order mark. No other encoding is guessed. */
import { createReadStream } from 'node:fs'

/** Returns the encoding that a byte-order mark declares. `TextDecoder` only strips the mark. */
export function readByteOrderMark([a, b, c]: Uint8Array): string | undefined {
  if (a === 0xff && b === 0xfe) return 'utf-16le'
  if (a === 0xfe && b === 0xff) return 'utf-16be'
  return a === 0xef && b === 0xbb && c === 0xbf ? 'utf-8' : undefined
}

/**
 * Decodes a file and normalizes its line endings to line feeds.
 *
 * @param maxBytes the maximum size in bytes
 * @throws {TypeError} with a message that explains why the file is not valid text
 */
export function decodeTextFile(bytes: Uint8Array, maxBytes = Infinity): string {
  if (bytes.length > maxBytes) throw new TypeError(`it is larger than ${maxBytes} bytes.`)
  const encoding = readByteOrderMark(bytes) ?? 'utf-8'
  const refuse = (before: string, problem: string): TypeError =>
    new TypeError(`line ${before.split(/\r\n?|\n/).length} ${problem}. Save it as UTF-8.`)
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    const [before = ''] = new TextDecoder(encoding).decode(bytes).split('\ufffd', 1)
    throw refuse(before, `is not valid ${encoding.toUpperCase()}`)
  }
  if (text.includes('\0'))
    throw refuse(
      text.slice(0, text.indexOf('\0')),
      'has a NUL character, as in UTF-16 or binary data',
    )
  // Each of several concatenated files may have a byte-order mark.
  return text.replace(/\r\n?/g, '\n').replace(/^\ufeff/gm, '')
}

/** Reads up to `maxBytes` bytes from the start of a file or pipe. */
export async function readFilePrefix(path: string, maxBytes: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [] // at most `maxBytes` bytes
  for await (const chunk of createReadStream(path, { end: maxBytes - 1 }))
    if (chunk instanceof Uint8Array) chunks.push(chunk)
  return Buffer.concat(chunks)
}

/** Encodes a line for appending to a file, in that file's encoding. */
export function encodeAppendedLine(existing: Uint8Array, line: string): Uint8Array {
  const gap = existing.length === 0 || decodeTextFile(existing).endsWith('\n') ? '' : '\n'
  const encoding = readByteOrderMark(existing) ?? 'utf-8'
  const bytes = Buffer.from(`${gap}${line}\n`, encoding === 'utf-8' ? encoding : 'utf-16le')
  return encoding === 'utf-16be' ? bytes.swap16() : bytes
}

/**
 * Returns a suffix for a parser's error if the text has a trace of being pasted: a Markdown fence, or
 * a space that is invisible in editors and that parsers do not treat as whitespace.
 */
export function describePastedText(text: string): string {
  const findLine = (pattern: RegExp): number =>
    text.split('\n').findIndex((each) => pattern.test(each)) + 1
  const fence = findLine(/^```/)
  if (fence > 0) return `; line ${fence} is a Markdown fence, which must be deleted`
  const line = findLine(/[\u00a0\u200b\u2028\u2029\ufeff]/)
  return line === 0
    ? ''
    : `; line ${line} contains a non-breaking or invisible space, perhaps pasted from a web page`
}
