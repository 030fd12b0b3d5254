/**
 * Makes untrusted text from other nodes and from files safe to print. Such text may contain
 * terminal escape codes, line breaks that forge a table row, or bidirectional control characters.
 */

/** Control and format characters, line and paragraph separators, and lone surrogates. */
const UNSEEN = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu

/** Replaces invisible characters with escapes such as `\u001b`. */
export function shown(text: string): string {
  return text.replace(UNSEEN, (character) => {
    const code = character.codePointAt(0) ?? 0
    return code > 0xffff ? `\\u{${code.toString(16)}}` : `\\u${code.toString(16).padStart(4, '0')}`
  })
}

/** Truncates text to a maximum number of UTF-16 code units without splitting a surrogate pair. */
export function beginningOf(text: string, most: number): string {
  return text.slice(0, most).replace(/[\ud800-\udbff]$/, '')
}

/** Applies `shown` to every string in a nested value, including object keys. */
export function allShown<T>(value: T): T
export function allShown(value: unknown): unknown {
  if (typeof value === 'string') return shown(value)
  if (Array.isArray(value)) return value.map((each: unknown) => allShown(each))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, each]) => [shown(key), allShown(each)]),
  )
}
