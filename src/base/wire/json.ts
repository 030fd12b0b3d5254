/** Helpers for parsing untrusted JSON. */

/** Parses JSON, or returns undefined if the text is invalid. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** Maximum nesting of objects and arrays in a file. Valid files have fewer than ten levels. */
export const MAX_NESTING_DEPTH = 100
export const TOO_DEEP_MESSAGE = `it is nested more than ${MAX_NESTING_DEPTH} levels deep`

/**
 * Whether a value is nested deeper than `MAX_NESTING_DEPTH`, so that a recursive walk could
 * overflow the stack.
 */
export function isTooDeep(value: unknown): boolean {
  // The set removes duplicates at each level: through aliases, a YAML list can contain itself
  // several times.
  let level = new Set([value])
  for (let remaining = MAX_NESTING_DEPTH; remaining >= 0 && level.size > 0; remaining--)
    level = new Set([...level].flatMap(getChildren))
  return level.size > 0
}

function getChildren(value: unknown): readonly unknown[] {
  return typeof value === 'object' && value !== null ? Object.values(value) : []
}
