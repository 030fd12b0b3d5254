/** The layouts of a `DataCluster` that several test files use. */
import type { Configuration } from '../../../../../src/agent/configuration/configuration.ts'
import { createFirstRecord } from '../../../../../src/cluster/plan/first-record.ts'
import type { EncodedRecord } from '../../../../../src/cluster/record/record-codec.ts'
import { networkTopologyStrategy } from '../../../../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, createJoiningNode } from '../../../../cluster/fixture.ts'
import type { Conditions } from './conditions.ts'
import { DataCluster } from './data-cluster.ts'

/** Few, so that a movement has few ranges. */
export const TOKENS_PER_NODE = 2

export type CountByDatacenter = Readonly<Record<string, number>>

export function withReplication(ring: EncodedRecord, factors: CountByDatacenter): EncodedRecord {
  const replication = networkTopologyStrategy(factors)
  return applyChanges(ring, [{ kind: 'create', name: 'shop', replication }])
}

/** By the sizes of the datacenters. Planning a ring takes longer than many tests. */
const fullyReplicatedRings = new Map<string, EncodedRecord>()

function createFullyReplicatedRing(sizes: readonly number[]): EncodedRecord {
  const specs = sizes.flatMap((size, dc) =>
    Array.from({ length: size }, (_, i) => `n${dc + 1}${i + 1}@dc${dc + 1}/rack1`),
  )
  const factors = Object.fromEntries(sizes.map((size, dc) => [`dc${dc + 1}`, size]))
  return withReplication(bootstrapRing(...specs), factors)
}

/**
 * Starts datacenters in which every node is a replica of every row, and every store knows its
 * latest timestamp. Node n23 is the third node of dc2. Requests go through n11 by default.
 * @param sizes the number of nodes in each datacenter
 */
export async function startDatacenters(sizes: readonly number[]): Promise<DataCluster> {
  const ring = fullyReplicatedRings.get(sizes.join()) ?? createFullyReplicatedRing(sizes)
  fullyReplicatedRings.set(sizes.join(), ring)
  const cluster = new DataCluster(ring)
  for (const name of cluster.names) await cluster.getNode(name).store.getLatestTimestamp()
  await cluster.advance(0)
  return cluster
}

/** Starts n1, n2 and so on with all row services. A node that is down refuses connections. */
export async function startWithRowServices(
  sizes: CountByDatacenter,
  factors: CountByDatacenter,
  settings?: Partial<Configuration>,
  conditions?: Conditions,
): Promise<DataCluster> {
  const members = Object.entries(sizes)
    .flatMap(([dc, size]) => Array.from({ length: size }, () => dc))
    .map((dc, i) => createJoiningNode(`n${i + 1}@${dc}/rack1`, TOKENS_PER_NODE))
  const cluster = new DataCluster(
    withReplication(createFirstRecord(members, 0), factors),
    conditions,
  )
  cluster.network.refuses = (_, to) => cluster.gossip.down.has(to)
  for (const name of cluster.names) await cluster.getNode(name).startRowServices(settings)
  return cluster
}
