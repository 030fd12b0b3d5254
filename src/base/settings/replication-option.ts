/** Parses `--replication`, for every command, the API's queries and the dashboard. */
import { splitDatacenterFactor } from './datacenter-names.ts'

/** The API's key for SimpleStrategy. In CQL, it can also mean a factor for each datacenter. */
const SIMPLE_KEY = 'replication_factor'

/** Whether the text is one factor for every datacenter, such as `3`. */
export function isBareFactor(text: string): boolean {
  return /^[\d/]+$/.test(text)
}

/**
 * Converts the text to the API's form, without checking the factors or the datacenters.
 *
 * @param text `dc1=3,dc2=2`, `simple:3`, or `3` for each of `dcs`
 * @returns the factors, or an error message
 */
export function parseReplicationOption(
  text: string,
  dcs: readonly string[],
): Readonly<Record<string, string>> | string {
  if (isBareFactor(text)) return Object.fromEntries(dcs.map((dc) => [dc, text]))
  const [, simple] = /^simple:(.+)$/i.exec(text) ?? []
  if (simple !== undefined) return { [SIMPLE_KEY]: simple }
  const factors = new Map<string, string>()
  for (const part of text.split(',')) {
    const [dc, factor] = splitDatacenterFactor(part, dcs) ?? []
    if (dc === undefined || factor === undefined) return formatReplicationError(text)
    if (dc === SIMPLE_KEY)
      return `${SIMPLE_KEY} is ambiguous: write ${factor} for that many replicas in each datacenter, or simple:${factor} to ignore racks and datacenters`
    if (factors.has(dc)) return `${dc} is named twice in the replication`
    factors.set(dc, factor)
  }
  return Object.fromEntries(factors)
}

export function formatReplicationError(text: string): string {
  return `${JSON.stringify(text)} is not a valid replication: expected a value such as 3, dc1=3,dc2=2 or simple:3`
}
