/** Reads JSON that may be bad input. */

/** The value of a JSON text; undefined where the text is not JSON. */
export function parsedJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

/** The levels of nested objects and lists that a file may have. No valid file has ten. */
export const DEEPEST = 100
export const TOO_DEEP = `it is nested more than ${DEEPEST} levels deep`

/** Whether a value nests more than DEEPEST levels: a recursive walk might then run out of stack. */
export function isTooDeep(value: unknown): boolean {
  // Each part once: in YAML a list may hold itself, also twice.
  let level = new Set([value])
  for (let left = DEEPEST; left >= 0 && level.size > 0; left--)
    level = new Set([...level].flatMap(partsOf))
  return level.size > 0
}

function partsOf(value: unknown): readonly unknown[] {
  return typeof value === 'object' && value !== null ? Object.values(value) : []
}
