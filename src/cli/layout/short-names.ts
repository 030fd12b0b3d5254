/** Abbreviates node names to fit a picture of the ring, or a table of the dashboard. */

const MAX_NAME_CHARS = 7
const MAX_TABLE_NAME_CHARS = 16

/**
 * Maps each name to its abbreviation. If any name is too long, all lose their common leading and
 * trailing words, such as a Helm release or a domain. A name that is still too long loses its
 * middle.
 */
export function abbreviateNames(
  names: readonly string[],
  maxChars = MAX_NAME_CHARS,
): ReadonlyMap<string, string> {
  const isLong = names.some((name) => name.length > maxChars)
  const stripped = isLong && names.length > 1 ? stripSharedAffixes(names) : names
  return new Map(names.map((name, i) => [name, elideMiddle(stripped[i] ?? name, maxChars)]))
}

/**
 * Maps each name to its form in a table. If any name is long, an ellipsis replaces the words that all
 * share at either end, so that different names stay different.
 */
export function elideSharedAffixes(names: readonly string[]): ReadonlyMap<string, string> {
  const isLong = names.some((name) => name.length > MAX_TABLE_NAME_CHARS)
  const stripped = isLong && new Set(names).size > 1 ? stripSharedAffixes(names, '…') : names
  return new Map(names.map((name, i) => [name, stripped[i] ?? name]))
}

/** Removes the words that all names share at either end. Each name keeps at least one word. */
function stripSharedAffixes(names: readonly string[], ellipsis = ''): readonly string[] {
  let words = names.map((name) => name.split(/([-._])/).filter((word) => word !== ''))
  const isShared = (end: 0 | -1): boolean =>
    words.every((nameWords) => nameWords.length > 1 && nameWords.at(end) === words[0]?.at(end))
  const start = isShared(0) ? ellipsis : ''
  while (isShared(0)) words = words.map((nameWords) => nameWords.slice(1))
  const end = isShared(-1) ? ellipsis : ''
  while (isShared(-1)) words = words.map((nameWords) => nameWords.slice(0, -1))
  return words.map((nameWords) => start + nameWords.join('') + end)
}

function elideMiddle(name: string, maxChars: number): string {
  // Split by code points, so that an emoji is not cut in half.
  const letters = Array.from(name)
  if (letters.length <= maxChars) return name
  return `${letters.slice(0, 2).join('')}…${letters.slice(3 - maxChars).join('')}`
}
