/** What the benchmark needs from each of the two systems. */
import type { Servers } from '../requests/comparison.ts'
import type { VoterName } from '../requests/voters.ts'

export type NodeName = VoterName

/** The nodes that form the cluster. They are the seeds. */
export const SEEDS: readonly NodeName[] = ['n1', 'n2', 'n3']
export const REPLICATION_FACTOR = 3

/** Avoids 127.0.0.1, on which Cassandra skips its waits for gossip. */
export function getHost(node: NodeName): string {
  return `127.0.1.${node.slice(1)}`
}

/** `changing` is any state between the other two, such as joining, leaving or suspected. */
export type MemberState = 'up' | 'down' | 'changing'

/** The members of the ring according to one node, by host. */
export type View = ReadonlyMap<string, MemberState>

export interface System {
  /** Creates the node's configuration in the directory of its name, and returns its command. */
  prepareNode(node: NodeName): readonly [string, ...string[]]
  readVersion(): Promise<string>
  /** Returns undefined, or rejects, while the node does not serve clients. */
  readView(node: NodeName): Promise<View | undefined>
  createKeyspace(): Promise<void>
  /** Returns the load generator's target: the seeds. */
  describeServers(getPid: (node: NodeName) => number): Servers
  /** Resolves when the node may be switched off. */
  decommission(node: NodeName, exit: Promise<unknown>): Promise<void>
}
