/**
 * The number of copies of each row: in all with SimpleStrategy, and for each datacenter with NetworkTopologyStrategy. The
 * options and their checks are those of Cassandra (org.apache.cassandra.locator.ReplicationFactor,
 * *Strategy.validateOptions).
 */

/** The number of copies. The last `transient` of them have data only until the others are repaired. */
export interface Factor {
  readonly all: number
  readonly transient: number
}

/** How many copies there are of each row, in all or in each datacenter. */
export type Replication =
  | { readonly kind: 'simple'; readonly factor: Factor }
  | { readonly kind: 'network'; readonly factors: ReadonlyMap<string, Factor> }

export type Strategy = 'SimpleStrategy' | 'NetworkTopologyStrategy'

/** The replication, or all problems of the options. */
export type ReplicationRead =
  | { readonly kind: 'replication'; readonly replication: Replication }
  | { readonly kind: 'refused'; readonly problems: readonly OptionProblem[] }

export interface OptionProblem {
  /** The name of the option; '' for a problem of all options together. */
  readonly option: string
  readonly says: string
}

/** SimpleStrategy with so many copies. */
export function simple(all: number): Replication {
  return { kind: 'simple', factor: { all, transient: 0 } }
}

/** NetworkTopologyStrategy with so many copies in each datacenter: `network({ dc1: 3, dc2: 2 })`. */
export function network(factors: Readonly<Record<string, number>>): Replication {
  const entries = Object.entries(factors)
  return {
    kind: 'network',
    factors: new Map(entries.map(([dc, all]) => [dc, { all, transient: 0 }])),
  }
}

/**
 * The copies in each datacenter, in order of name; '' stands for the whole ring, where a replication knows no datacenters.
 * Equal replications are told in equal words, whatever the order in which they were asked for.
 */
export function factorsOf(replication: Replication): (readonly [dc: string, factor: Factor])[] {
  if (replication.kind === 'simple') return [['', replication.factor]]
  return [...replication.factors].sort(([a], [b]) => (a < b ? -1 : 1))
}

/** Reads `3`, `"3"` or `"3/1"`, which is three copies of which one is transient. @returns undefined for other values */
export function parseFactor(given: unknown): Factor | undefined {
  const text = typeof given === 'number' ? String(given) : given
  const match = typeof text === 'string' ? /^(\d{1,6})(?:\/(\d{1,6}))?$/.exec(text) : null
  if (match === null) return undefined
  const factor = { all: Number(match[1]), transient: Number(match[2] ?? 0) }
  return factor.transient > 0 && factor.transient >= factor.all ? undefined : factor
}

/** Reads the options of a keyspace: `{ replication_factor: 3 }` or `{ dc1: 3, dc2: "3/1" }`. */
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

/** Such as `SimpleStrategy {3}` or `NetworkTopologyStrategy {dc1=3, dc2=2}`. */
export function describeReplication(replication: Replication): string {
  if (replication.kind === 'simple') return `SimpleStrategy {${factorText(replication.factor)}}`
  return `NetworkTopologyStrategy {${byDatacenter(replication).join(', ')}}`
}

/** As commands take it: `dc1=3,dc2=2`, or `simple:3`. */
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
