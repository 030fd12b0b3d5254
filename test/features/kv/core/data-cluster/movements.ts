/** Changes the ring of a `DataCluster` whose nodes run all row services, and streams its rows. */
import { assertDefined } from '../../../../../src/base/assert.ts'
import type { Entry } from '../../../../../src/base/storage.ts'
import type { RingChange } from '../../../../../src/cluster/change-request.ts'
import { planStreamTasks } from '../../../../../src/cluster/changes/streaming/stream-tasks.ts'
import { getReplicaPlan, includesReplica } from '../../../../../src/cluster/plan/replica-plan.ts'
import { decodeRowLocation } from '../../../../../src/features/kv/core/row.ts'
import { networkTopologyStrategy } from '../../../../../src/ring/replication.ts'
import { applyChanges, createJoiningNode, hostIdFor } from '../../../../cluster/fixture.ts'
import type { DataCluster } from './data-cluster.ts'
import { TOKENS_PER_NODE, type CountByDatacenter } from './layouts.ts'

export function changeRing(cluster: DataCluster, ...changes: RingChange[]): void {
  cluster.setRecords(...cluster.records, applyChanges(cluster.ring, changes))
}

export function alterReplication(cluster: DataCluster, factors: CountByDatacenter): void {
  changeRing(cluster, {
    kind: 'alter',
    name: 'shop',
    replication: networkTopologyStrategy(factors),
  })
}

/** Starts a movement in which all these nodes join. Each is given as in `n7@dc1/rack1`. */
export async function joinNodes(cluster: DataCluster, specs: readonly string[]): Promise<void> {
  const { features } = cluster.ring.record
  const joiners = specs.map((spec) => createJoiningNode(spec, TOKENS_PER_NODE, features))
  changeRing(cluster, ...joiners.map((who) => ({ kind: 'join', who }) as const))
  for (const node of cluster.startNewMembers()) await node.startRowServices()
}

/** Returns the nodes that must stream rows for the current movement. */
export function listStreamingTargets({ names, ring: { record } }: DataCluster): string[] {
  const move = assertDefined(record.moves[0], 'a movement')
  return names.filter((name) => planStreamTasks(record, move, hostIdFor(name)).length > 0)
}

/** Streams the current movement to the given nodes. Returns whether all of them finished. */
export function streamTo(
  cluster: DataCluster,
  names: readonly string[],
  limitMs?: number,
): Promise<boolean> {
  const { record } = cluster.ring
  const move = assertDefined(record.moves[0], 'a movement')
  const nodes = names.map((name) => cluster.getNode(name))
  for (const { hostId, services } of nodes) {
    const tasks = planStreamTasks(record, move, hostId)
    services.streamer.startMove({ move: move.id, epoch: move.since, tasks })
  }
  return cluster.runUntil(() => nodes.every(({ hasStreamed }) => hasStreamed), limitMs)
}

/** Returns the rows of which a node is a replica, before or after any current movement. */
export function filterReplicated(
  { ring }: DataCluster,
  name: string,
  rows: readonly Entry[],
): Entry[] {
  return rows.filter(({ key }) => {
    const location = assertDefined(decodeRowLocation(key), 'a row key')
    const sets = getReplicaPlan(ring.record, location)?.writes ?? []
    return sets.some((replicas) => includesReplica(replicas, hostIdFor(name)))
  })
}

/** Stores each row on those of the given nodes that replicate it. */
export async function storeRows(
  cluster: DataCluster,
  names: readonly string[],
  rows: readonly Entry[],
): Promise<void> {
  for (const name of names)
    await cluster.getNode(name).store.merge(filterReplicated(cluster, name, rows))
}
