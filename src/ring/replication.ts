/**
 * Replication settings: one factor for the entire ring with SimpleStrategy, or one per datacenter
 * with NetworkTopologyStrategy. The options and their validation follow Cassandra
 * (org.apache.cassandra.locator.ReplicationFactor, *Strategy.validateOptions).
 */

/**
 * A replication factor. Of `all` replicas, the last `transient` keep data only until the full
 * replicas are repaired.
 */
export interface ReplicationFactor {
  readonly all: number
  readonly transient: number
}

/** A replication strategy with its replication factors. */
export type Replication =
  | { readonly kind: 'simple'; readonly factor: ReplicationFactor }
  | { readonly kind: 'network'; readonly factors: ReadonlyMap<string, ReplicationFactor> }

export type Strategy = 'SimpleStrategy' | 'NetworkTopologyStrategy'

/** The parsed replication, or every problem found in the options. */
export type ReplicationParseResult =
  | { readonly kind: 'replication'; readonly replication: Replication }
  | { readonly kind: 'refused'; readonly problems: readonly OptionProblem[] }

export interface OptionProblem {
  /** The option's name, or '' if the problem concerns the options as a whole. */
  readonly option: string
  /** The error message. The name is public, and so frozen. */
  readonly says: string
}

/** Creates a SimpleStrategy replication with the given factor. */
export function simpleStrategy(all: number): Replication {
  return { kind: 'simple', factor: { all, transient: 0 } }
}

/**
 * Creates a NetworkTopologyStrategy replication from per-datacenter factors, such as
 * `{ dc1: 3, dc2: 2 }`.
 */
export function networkTopologyStrategy(factors: Readonly<Record<string, number>>): Replication {
  const entries = Object.entries(factors)
  return {
    kind: 'network',
    factors: new Map(entries.map(([dc, all]) => [dc, { all, transient: 0 }])),
  }
}

/**
 * Returns the factor of each datacenter, sorted by name so that equal replications format
 * identically. SimpleStrategy has one entry, with the name ''.
 */
export function listReplicationFactors(
  replication: Replication,
): (readonly [dc: string, factor: ReplicationFactor])[] {
  if (replication.kind === 'simple') return [['', replication.factor]]
  return [...replication.factors].sort(([a], [b]) => (a < b ? -1 : 1))
}

/**
 * Drops the datacenters with a factor of 0, which means the same as omitting them. Such an entry
 * would outlive its datacenter, and be rejected wherever the replication is used again.
 */
export function withoutZeroFactors(replication: Replication): Replication {
  if (replication.kind === 'simple') return replication
  const factors = new Map([...replication.factors].filter(([, { all }]) => all > 0))
  return factors.size === 0 ? replication : { kind: 'network', factors }
}

/**
 * Parses `3`, `"3"` or `"3/1"` (three replicas, one of them transient).
 * @returns undefined for an invalid value
 */
export function parseFactor(value: unknown): ReplicationFactor | undefined {
  const text = typeof value === 'number' ? String(value) : value
  const match = typeof text === 'string' ? /^(\d{1,6})(?:\/(\d{1,6}))?$/.exec(text) : null
  if (match === null) return undefined
  const factor = { all: Number(match[1]), transient: Number(match[2] ?? 0) }
  return factor.transient > 0 && factor.transient >= factor.all ? undefined : factor
}

/**
 * Parses a keyspace's replication options, such as `{ replication_factor: 3 }` or
 * `{ dc1: 3, dc2: "3/1" }`.
 */
export function parseReplication(
  strategy: Strategy,
  options: Readonly<Record<string, unknown>>,
): ReplicationParseResult {
  return strategy === 'SimpleStrategy' ? parseSimpleOptions(options) : parseNetworkOptions(options)
}

/** Returns the options from which `parseReplication` builds this replication. */
export function toReplicationOptions(replication: Replication): Record<string, string> {
  if (replication.kind === 'simple') return { replication_factor: formatFactor(replication.factor) }
  const factors = listReplicationFactors(replication)
  return Object.fromEntries(factors.map(([dc, factor]) => [dc, formatFactor(factor)]))
}

function parseSimpleOptions(options: Readonly<Record<string, unknown>>): ReplicationParseResult {
  const problems: OptionProblem[] = Object.keys(options)
    .filter((option) => option !== 'replication_factor')
    .map((option) => ({ option, says: 'SimpleStrategy accepts only replication_factor' }))
  if (options['replication_factor'] === undefined) {
    const message = 'SimpleStrategy requires a replication_factor strategy option.'
    return { kind: 'refused', problems: [...problems, { option: '', says: message }] }
  }
  const factor = parseFactor(options['replication_factor'])
  if (factor === undefined)
    problems.push({
      option: 'replication_factor',
      says: invalidFactorMessage(options['replication_factor']),
    })
  return factor === undefined || problems.length > 0
    ? { kind: 'refused', problems }
    : { kind: 'replication', replication: { kind: 'simple', factor } }
}

function parseNetworkOptions(options: Readonly<Record<string, unknown>>): ReplicationParseResult {
  const problems: OptionProblem[] = []
  const factors = new Map<string, ReplicationFactor>()
  for (const [option, value] of Object.entries(options)) {
    const factor = parseFactor(value)
    if (option === 'replication_factor') {
      const message =
        'replication_factor should not appear in the options of NetworkTopologyStrategy'
      problems.push({ option, says: `${message}: set a factor per datacenter` })
    } else if (factor === undefined) problems.push({ option, says: invalidFactorMessage(value) })
    else factors.set(option, factor)
  }
  return problems.length > 0
    ? { kind: 'refused', problems }
    : { kind: 'replication', replication: { kind: 'network', factors } }
}

function invalidFactorMessage(value: unknown): string {
  return (
    `${JSON.stringify(value)} is not a valid replication factor; expected a number such as ` +
    '3, or 3/1'
  )
}

/**
 * Formats a replication for display, such as `SimpleStrategy {3}` or
 * `NetworkTopologyStrategy {dc1=3, dc2=2}`.
 */
export function describeReplication(replication: Replication): string {
  if (replication.kind === 'simple') return `SimpleStrategy {${formatFactor(replication.factor)}}`
  return `NetworkTopologyStrategy {${formatFactorsByDatacenter(replication).join(', ')}}`
}

/** Formats a replication in CLI syntax, such as `dc1=3,dc2=2` or `simple:3`. */
export function formatReplicationOption(replication: Replication): string {
  if (replication.kind === 'simple') return `simple:${formatFactor(replication.factor)}`
  return formatFactorsByDatacenter(replication).join()
}

function formatFactorsByDatacenter(replication: Replication): string[] {
  return listReplicationFactors(replication).map(([dc, factor]) => `${dc}=${formatFactor(factor)}`)
}

export function formatFactor({ all, transient }: ReplicationFactor): string {
  return transient === 0 ? String(all) : `${all}/${transient}`
}
