/** Lexicographic comparison of byte strings. */

/**
 * @returns a negative number if `a` sorts before `b`, 0 if they are equal, and a positive number
 *   otherwise
 */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length)
  for (let i = 0; i < shared; i++) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0)
    if (difference !== 0) return difference
  }
  return a.length - b.length
}
