/** Groups items by key, in the order of the first item of each group. */
export function groupBy<T, Key = string>(
  items: readonly T[],
  getKey: (item: T) => Key,
): Map<Key, T[]> {
  const groups = new Map<Key, T[]>()
  for (const item of items) {
    const group = groups.get(getKey(item))
    if (group === undefined) groups.set(getKey(item), [item])
    else group.push(item)
  }
  return groups
}
