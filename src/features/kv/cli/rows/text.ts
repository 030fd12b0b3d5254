/** Decodes an import file in chunks. */
import { TextDecoder } from 'node:util'
import { usageError } from '../../../../cli/failure.ts'
import { readByteOrderMark } from '../../../../client/text-encoding.ts'
import { InputRefusal } from './refusal.ts'
import type { ByteSource } from './source.ts'

/** Returns the text of a source's head, which may end within a line. */
export async function decodeHead(source: ByteSource, flag: string | undefined): Promise<string> {
  let text = ''
  for await (const chunk of decodeSource(source, flag, true)) text += chunk
  return text
}

/**
 * Yields the text of a source, with LF for CRLF. A lone CR is kept, as it may be data, unless the
 * head has no other line end.
 *
 * @param flag the value of `--encoding`
 * @throws {InputRefusal} naming the first line that is not text
 */
export async function* decodeSource(
  { name, head, hasMore, bytes }: ByteSource,
  flag: string | undefined,
  isHeadOnly = false,
): AsyncGenerator<string, void> {
  const decoder = createDecoder(readByteOrderMark(head) ?? flag ?? 'utf-8')
  const isKorean = decoder.encoding === 'euc-kr'
  const lineEnd = head.includes(0x0d) && !head.includes(0x0a) ? /\r\n?/g : /\r\n/g
  let line = 1
  // A line end waits for the next chunk, which may continue it.
  let held = ''
  const decode = (chunk?: Uint8Array): string => {
    const refuse = (before: string, problem: string): InputRefusal =>
      new InputRefusal(name, 'encoding', line + countLineFeeds(before), problem)
    let text = held
    try {
      text += decoder.decode(chunk, { stream: chunk !== undefined })
    } catch {
      // The chunk may begin within a character.
      const lenient = new TextDecoder(decoder.encoding).decode(chunk).replace(/^\uFFFD+/, '')
      const before = text + lenient.slice(0, Math.max(0, lenient.indexOf('\uFFFD')))
      if (isKorean) throw refuse(before, KOREAN_PROBLEM)
      throw refuse(before, `is not valid ${decoder.encoding.toUpperCase()}. ${ADVICE}`)
    }
    if (text.includes('\0'))
      throw refuse(text.slice(0, text.indexOf('\0')), `has a NUL character. ${ADVICE}`)
    const misread = isKorean ? text.search(MISREAD_KOREAN) : -1
    if (misread >= 0) throw refuse(text.slice(0, misread), KOREAN_PROBLEM)
    held = chunk === undefined ? '' : (/\r?\n?$/.exec(text.slice(-2))?.[0] ?? '')
    text = text.slice(0, text.length - held.length).replace(lineEnd, '\n')
    line += countLineFeeds(text)
    // Each of several concatenated files may have a byte-order mark.
    return text.replaceAll('\n\uFEFF', '\n')
  }
  for await (const chunk of isHeadOnly ? [head] : bytes()) yield decode(chunk)
  if (!isHeadOnly || !hasMore) yield decode()
}

const ADVICE =
  'Name the encoding, as in --encoding windows-1252 or --encoding utf-16le. ' +
  'Save a workbook as "CSV UTF-8", and decompress an archive.'

/**
 * Node.js decodes windows-949 as its subset EUC-KR. It rejects most other syllables, but reads the
 * first byte of many as one of these control characters.
 */
const MISREAD_KOREAN = /[\u0080-\u009F]/
const KOREAN_PROBLEM =
  'has text that Node.js cannot decode as Korean. Save the file as UTF-8, or convert it with ' +
  '`iconv -f cp949 -t utf-8`.'

function createDecoder(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encoding, { fatal: true })
  } catch {
    const known = 'utf-8, utf-16le, windows-1252, windows-1251, shift_jis or gbk'
    throw usageError(`--encoding ${encoding} is not supported. Examples: ${known}.`)
  }
}

function countLineFeeds(text: string): number {
  let count = 0
  for (let at = text.indexOf('\n'); at >= 0; at = text.indexOf('\n', at + 1)) count++
  return count
}
