/** Helpers for parsing untrusted JSON. */

/** Parses JSON, or returns undefined if the text is invalid. */
export function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Maximum nesting of objects and arrays in a file. Valid files have fewer than ten levels. */
export const DEEPEST = 100
export const TOO_DEEP = `it is nested more than ${DEEPEST} levels deep`

/**
 * Whether a value is nested deeper than `DEEPEST`, so that a recursive walk could overflow the
 * stack.
 */
export function isTooDeep(value: unknown): boolean {
  // The set removes duplicates at each level: through aliases, a YAML list can contain itself
  // several times.
  let level = new Set([value])
  for (let left = DEEPEST; left >= 0 && level.size > 0; left--)
    level = new Set([...level].flatMap(partsOf))
  return level.size > 0
}

function partsOf(value: unknown): readonly unknown[] {
  return typeof value === 'object' && value !== null ? Object.values(value) : []
}
