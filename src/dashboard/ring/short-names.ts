/** Abbreviates node names to fit around the ring diagram. */

const MOST = 7

/**
 * Maps each name to its abbreviation. If any name is too long, all lose their common leading and
 * trailing words, such as a Helm release or a domain. A name that is still too long loses its
 * middle.
 */
export function shortNames(names: readonly string[]): ReadonlyMap<string, string> {
  const isLong = names.some((name) => name.length > MOST)
  const own = isLong && names.length > 1 ? withoutShared(names) : names
  return new Map(names.map((name, i) => [name, shortened(own[i] ?? name)]))
}

/** Removes the words that all names share at either end. Each name keeps at least one word. */
function withoutShared(names: readonly string[]): readonly string[] {
  let words = names.map((name) => name.split(/([-._])/).filter((word) => word !== ''))
  const isShared = (end: 0 | -1): boolean =>
    words.every((own) => own.length > 1 && own.at(end) === words[0]?.at(end))
  while (isShared(0)) words = words.map((own) => own.slice(1))
  while (isShared(-1)) words = words.map((own) => own.slice(0, -1))
  return words.map((own) => own.join(''))
}

function shortened(name: string): string {
  // Split by code points, so that an emoji is not cut in half.
  const letters = Array.from(name)
  if (letters.length <= MOST) return name
  return `${letters.slice(0, 2).join('')}…${letters.slice(3 - MOST).join('')}`
}
