/**
 * What a table or an agent says about a ring. It is plain data, so that the names in it can be
 * escaped for text output.
 */
import type { Quorums } from '../../../reports/cluster-description.ts'
import type { NodeState } from '../../../base/node-counts.ts'
import type { Liveness } from '../../../gossip/view.ts'
import type { Assumption } from '../core/assumptions.ts'

/** A replication factor for each datacenter, or `replication_factor` for SimpleStrategy. */
export type ReplicationOptions = Readonly<Record<string, string>>

export interface ImportedNode {
  /** Unique among the members of the ring. */
  readonly name: string
  readonly dc: string
  readonly rack: string
  /** The tokens, their number, or undefined if the source has neither. A tie-breaker has none. */
  readonly tokens: readonly string[] | number | undefined
  /** Each is undefined if the source does not have it. */
  readonly weight?: number | undefined
  readonly liveness?: Liveness | undefined
  readonly state?: NodeState | undefined
  /** The share of all keys that it stores according to a table's column Owns, from 0 to 1. */
  readonly owns?: number | undefined
}

export interface ImportedRing {
  /** The members of the ring, without the nodes that are still joining it. */
  readonly members: readonly ImportedNode[]
  readonly joining: readonly ImportedNode[]
  readonly isProvisional?: boolean
  /** Whether agents describe the ring, and one has the built-in store. A table may be Cassandra's. */
  readonly assumesBuiltInStore?: boolean
  readonly replication?: ReplicationOptions | undefined
  /** Present unless `replication` is that of a keyspace. */
  readonly replicationBasis?: Extract<Assumption['code'], `replication.${string}`> | undefined
}

/** What only a running agent knows. Nodes are identified by their names in the `ImportedRing`. */
export interface ImportedCluster {
  readonly featureLevel: number
  readonly keyspaces: readonly { readonly name: string; readonly replication: ReplicationOptions }[]
  readonly balanceKeyspace: string | undefined
  /** Those whose replication is being altered. `keyspaces` has the one from before. */
  readonly changingKeyspaces: readonly string[]
  readonly hostIds: readonly (readonly [name: string, hostId: string])[]
  /** Undefined without a ring. */
  readonly quorums: Quorums | undefined
}

/**
 * Reads a description such as `NetworkTopologyStrategy {dc1=3, dc2=2}` or `SimpleStrategy {3}`, for
 * the sources that have nothing else, such as the text of `murmur ring`.
 */
export function parseReplicationDescription(text: string): ReplicationOptions | undefined {
  const [, strategy, factors] = /^(\w+) \{(.*)\}$/s.exec(text) ?? []
  if (factors === undefined) return undefined
  if (strategy === 'SimpleStrategy') return { replication_factor: factors }
  const entries = [...factors.matchAll(/(.+?)=([\d/]+)(?:, |$)/gs)]
  return Object.fromEntries(entries.map(([, dc = '', factor = '']) => [dc, factor]))
}
