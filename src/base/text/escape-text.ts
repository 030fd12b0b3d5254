/**
 * Makes untrusted text from other nodes and from files safe to print. Such text may contain
 * terminal escape codes, line breaks that forge a table row, or bidirectional control characters.
 */

/** Control and format characters, line and paragraph separators, and lone surrogates. */
const INVISIBLE_CHARACTERS = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu

/** Replaces invisible characters with escapes such as `\u001b`. */
export function escapeText(text: string): string {
  return text.replace(INVISIBLE_CHARACTERS, (character) => {
    const code = character.codePointAt(0) ?? 0
    return code > 0xffff ? `\\u{${code.toString(16)}}` : `\\u${code.toString(16).padStart(4, '0')}`
  })
}

/** Truncates text to a maximum number of UTF-16 code units without splitting a surrogate pair. */
export function truncateText(text: string, maxLength: number): string {
  return text.slice(0, maxLength).replace(/[\ud800-\udbff]$/, '')
}

/** Applies `escapeText` to every string in a nested value, including object keys. */
export function escapeDeep<T>(value: T): T
export function escapeDeep(value: unknown): unknown {
  if (typeof value === 'string') return escapeText(value)
  if (Array.isArray(value)) return value.map((each: unknown) => escapeDeep(each))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [escapeText(key), escapeDeep(each)]),
  )
}
