/** Suggests a correction for a mistyped name, using edit distance (Levenshtein 1966). */

/**
 * Returns the closest of `names`, or undefined if more than about a third of the characters would
 * have to change.
 */
export function findClosestName(input: string, names: readonly string[]): string | undefined {
  let best: string | undefined
  let bestDistance = Math.floor(Math.max(input.length, 3) / 3) + 1
  for (const name of names) {
    // The distance is at least the difference in length.
    if (Math.abs(input.length - name.length) >= bestDistance) continue
    const distance = editDistance(input.toLowerCase(), name.toLowerCase())
    if (distance < bestDistance) {
      bestDistance = distance
      best = name
    }
  }
  return best
}

function editDistance(a: string, b: string): number {
  let previousRow = Array.from({ length: b.length + 1 }, (_, column) => column)
  for (let row = 1; row <= a.length; row++) {
    const current = [row]
    for (let column = 1; column <= b.length; column++) {
      const substitution = (previousRow[column - 1] ?? 0) + (a[row - 1] === b[column - 1] ? 0 : 1)
      const deletion = (previousRow[column] ?? 0) + 1
      const insertion = (current[column - 1] ?? 0) + 1
      current.push(Math.min(substitution, deletion, insertion))
    }
    previousRow = current
  }
  return previousRow[b.length] ?? 0
}
