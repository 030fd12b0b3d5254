/** Groups items by key, in the order of the first item of each group. */
export function groupBy<T>(items: readonly T[], getKey: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>()
  for (const item of items) {
    const group = groups.get(getKey(item))
    if (group === undefined) groups.set(getKey(item), [item])
    else group.push(item)
  }
  return groups
}
