/**
 * Datacenter names are case-sensitive, as in Cassandra. Two names that differ only in case are
 * almost always a typing error, which makes a second datacenter that no keyspace uses.
 */

/** Returns each group of distinct names that differ only in case, sorted. */
export function findCaseVariants(names: readonly string[]): string[][] {
  const groups = Map.groupBy([...new Set(names)].sort(), (name) => name.toLowerCase())
  return [...groups.values()].filter((group) => group.length > 1)
}

/** Returns the existing name that differs from `name` only in case, unless `name` exists itself. */
export function findIntendedName(name: string, existing: readonly string[]): string | undefined {
  if (existing.includes(name)) return undefined
  return existing.find((other) => other.toLowerCase() === name.toLowerCase())
}

/**
 * Splits `dc1=3`, or returns undefined. A second `=` is a missing comma, unless it is in the name
 * of one of `dcs`.
 */
export function splitDatacenterFactor(
  text: string,
  dcs: readonly string[],
): readonly [dc: string, factor: string] | undefined {
  const [, dc, factor] = /^(.+)=([^=]+)$/s.exec(text.trim()) ?? []
  if (dc === undefined || factor === undefined) return undefined
  return dc.includes('=') && !dcs.includes(dc) ? undefined : [dc, factor]
}
