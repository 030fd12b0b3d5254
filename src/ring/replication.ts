/**
 * Replication settings: one factor for the entire ring with SimpleStrategy, or one per datacenter
 * with NetworkTopologyStrategy. The options and their validation follow Cassandra
 * (org.apache.cassandra.locator.ReplicationFactor, *Strategy.validateOptions).
 */

/**
 * A replication factor. Of `all` replicas, the last `transient` keep data only until the full
 * replicas are repaired.
 */
export interface Factor {
  readonly all: number
  readonly transient: number
}

/** A replication strategy with its replication factors. */
export type Replication =
  | { readonly kind: 'simple'; readonly factor: Factor }
  | { readonly kind: 'network'; readonly factors: ReadonlyMap<string, Factor> }

export type Strategy = 'SimpleStrategy' | 'NetworkTopologyStrategy'

/** The parsed replication, or every problem found in the options. */
export type ReplicationRead =
  | { readonly kind: 'replication'; readonly replication: Replication }
  | { readonly kind: 'refused'; readonly problems: readonly OptionProblem[] }

export interface OptionProblem {
  /** The option's name, or '' if the problem concerns the options as a whole. */
  readonly option: string
  readonly says: string
}

/** Creates a SimpleStrategy replication with the given factor. */
export function simple(all: number): Replication {
  return { kind: 'simple', factor: { all, transient: 0 } }
}

/**
 * Creates a NetworkTopologyStrategy replication from per-datacenter factors, such as
 * `{ dc1: 3, dc2: 2 }`.
 */
export function network(factors: Readonly<Record<string, number>>): Replication {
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
export function factorsOf(replication: Replication): (readonly [dc: string, factor: Factor])[] {
  if (replication.kind === 'simple') return [['', replication.factor]]
  return [...replication.factors].sort(([a], [b]) => (a < b ? -1 : 1))
}

/**
 * Parses `3`, `"3"` or `"3/1"` (three replicas, one of them transient).
 * @returns undefined for an invalid value
 */
export function parseFactor(given: unknown): Factor | undefined {
  const text = typeof given === 'number' ? String(given) : given
  const match = typeof text === 'string' ? /^(\d{1,6})(?:\/(\d{1,6}))?$/.exec(text) : null
  if (match === null) return undefined
  const factor = { all: Number(match[1]), transient: Number(match[2] ?? 0) }
  return factor.transient > 0 && factor.transient >= factor.all ? undefined : factor
}

/**
 * Parses a keyspace's replication options, such as `{ replication_factor: 3 }` or
 * `{ dc1: 3, dc2: "3/1" }`.
 */
export function readReplication(
  strategy: Strategy,
  options: Readonly<Record<string, unknown>>,
): ReplicationRead {
  return strategy === 'SimpleStrategy' ? readSimple(options) : readNetwork(options)
}

function readSimple(options: Readonly<Record<string, unknown>>): ReplicationRead {
  const problems: OptionProblem[] = Object.keys(options)
    .filter((option) => option !== 'replication_factor')
    .map((option) => ({ option, says: 'SimpleStrategy accepts only replication_factor' }))
  if (options['replication_factor'] === undefined) {
    const says = 'SimpleStrategy requires a replication_factor strategy option.'
    return { kind: 'refused', problems: [...problems, { option: '', says }] }
  }
  const factor = parseFactor(options['replication_factor'])
  if (factor === undefined)
    problems.push({ option: 'replication_factor', says: notAFactor(options['replication_factor']) })
  return factor === undefined || problems.length > 0
    ? { kind: 'refused', problems }
    : { kind: 'replication', replication: { kind: 'simple', factor } }
}

function readNetwork(options: Readonly<Record<string, unknown>>): ReplicationRead {
  const problems: OptionProblem[] = []
  const factors = new Map<string, Factor>()
  for (const [option, given] of Object.entries(options)) {
    const factor = parseFactor(given)
    if (option === 'replication_factor') {
      const says = 'replication_factor should not appear in the options of NetworkTopologyStrategy'
      problems.push({ option, says: `${says}: set a factor per datacenter` })
    } else if (factor === undefined) problems.push({ option, says: notAFactor(given) })
    else factors.set(option, factor)
  }
  return problems.length > 0
    ? { kind: 'refused', problems }
    : { kind: 'replication', replication: { kind: 'network', factors } }
}

function notAFactor(given: unknown): string {
  return (
    `${JSON.stringify(given)} is not a valid replication factor; expected a number such as ` +
    '3, or 3/1'
  )
}

/**
 * Formats a replication for display, such as `SimpleStrategy {3}` or
 * `NetworkTopologyStrategy {dc1=3, dc2=2}`.
 */
export function describeReplication(replication: Replication): string {
  if (replication.kind === 'simple') return `SimpleStrategy {${factorText(replication.factor)}}`
  return `NetworkTopologyStrategy {${byDatacenter(replication).join(', ')}}`
}

/** Formats a replication in CLI syntax, such as `dc1=3,dc2=2` or `simple:3`. */
export function replicationOption(replication: Replication): string {
  if (replication.kind === 'simple') return `simple:${factorText(replication.factor)}`
  return byDatacenter(replication).join()
}

function byDatacenter(replication: Replication): string[] {
  return factorsOf(replication).map(([dc, factor]) => `${dc}=${factorText(factor)}`)
}

export function factorText({ all, transient }: Factor): string {
  return transient === 0 ? String(all) : `${all}/${transient}`
}
