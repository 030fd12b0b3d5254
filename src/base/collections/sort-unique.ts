/** Sorts strings by code unit and removes duplicates, so that every node gets the same list. */
export function sortUnique(items: readonly string[]): string[] {
  return [...new Set(items)].sort()
}
