/** The response to `GET /v1/endpoints`: the replicas of one key, with the state of each. */
import type { HostId } from '../gossip/identity.ts'
import type { GossipView } from '../gossip/view.ts'
import { describeReplication } from '../ring/replication.ts'
import { formatToken, tokenOf } from '../ring/token.ts'
import { findKeyspaceLabel, getKeyspacePlacement, type Keyspace } from '../cluster/keyspace.ts'
import { getTokenRing } from '../cluster/plan/layout.ts'
import type { RingRecord } from '../cluster/record/record.ts'
import { listNodesMissingTokens } from './ring-status.ts'
import { computeKeyReplicaSets, type ReplicaSets } from './served-ranges.ts'
import { listNodeStatuses, type NodeDescription } from './cluster-description.ts'
import type { Waiting } from './waiting.ts'
import { resolveKnownRing } from './known-ring.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'

/** The keyspace and the ring record from which a report on replicas was computed. */
export interface ReplicaReportHeader {
  readonly keyspace: string
  readonly replication: string
  /** Where the replication setting comes from: the ring record, the caller, or the default. */
  readonly replicationFrom: Keyspace['from']
  readonly epoch: number | null
  readonly digest: string | null
  readonly waitingFor: readonly Waiting[]
  /**
   * `NAME@EPOCH`, which distinguishes the keyspace from a dropped one of the same name. Null if the
   * ring record has no such keyspace.
   */
  readonly label: string | null
}

/** The replicas of a key in a keyspace, primary first. */
export interface Endpoints extends ReplicaReportHeader {
  readonly token: string
  readonly endpoints: readonly Endpoint[]
  /**
   * `writes`, `reads` and `since` are as in `ReplicaSets`. They are empty or null if the ring
   * record has no such keyspace.
   */
  readonly writes: ReplicaSets['writes']
  readonly reads: ReplicaSets['reads']
  readonly since: number | null
  /** All nodes in `writes`, sorted by host ID. */
  readonly writers: readonly Endpoint[]
}

/** A replica of a key, and its state. */
export type Endpoint = Pick<
  NodeDescription,
  'hostId' | 'name' | 'address' | 'dc' | 'rack' | 'liveness' | 'state' | 'services' | 'store'
>

/** Returns the hosts that the report on a key describes. */
export function listKeyReplicas(
  keyspace: Keyspace,
  key: Uint8Array,
  current: EncodedRecord,
): HostId[] {
  const token = tokenOf(key)
  const label = findKeyspaceLabel(keyspace, current)
  const sets = label === null ? undefined : computeKeyReplicaSets([current.record], label, token)
  const replicas = getKeyspacePlacement(getTokenRing(current.record), keyspace).replicasOf(token)
  return [...new Set([...replicas.map(({ id }) => id), ...(sets?.writes.flat() ?? [])])]
}

/** @param view if there is a record, it needs only the members of `listKeyReplicas` */
export function createEndpointsReport(
  view: GossipView,
  keyspace: Keyspace,
  key: Uint8Array,
  current?: EncodedRecord,
  history: readonly EncodedRecord[] = [],
): Endpoints {
  const known = resolveKnownRing(view, current)
  const only = current && listKeyReplicas(keyspace, key, current)
  const nodes = new Map(
    listNodeStatuses(view, current?.record, false, only).map((node) => [node.hostId, node]),
  )
  const token = tokenOf(key)
  const label = findKeyspaceLabel(keyspace, current)
  const replicaSets =
    label === null
      ? undefined
      : computeKeyReplicaSets(listRecordsUpTo(history, current), label, token)
  const replicas = getKeyspacePlacement(known.ring, keyspace).replicasOf(token)
  return {
    keyspace: keyspace.name,
    replication: describeReplication(keyspace.replication),
    replicationFrom: keyspace.from,
    token: formatToken(token),
    epoch: current?.record.epoch ?? null,
    digest: current?.digest ?? null,
    waitingFor: listNodesMissingTokens(view, known),
    endpoints: replicas.flatMap(({ id }) => {
      const node = nodes.get(id)
      return node === undefined ? [] : [toEndpoint(node)]
    }),
    label,
    writes: replicaSets?.writes ?? [],
    reads: replicaSets?.reads ?? [],
    since: replicaSets?.since ?? null,
    writers: findWriteReplicas(replicaSets === undefined ? [] : [replicaSets], [...nodes.values()]),
  }
}

/**
 * Returns the ring records up to the current one. The earlier ones show how long a replica set has
 * been unchanged.
 */
export function listRecordsUpTo(
  history: readonly EncodedRecord[],
  current: EncodedRecord | undefined,
): readonly RingRecord[] {
  if (current === undefined) return []
  const { epoch } = current.record
  const before = history.map(({ record }) => record).filter((record) => record.epoch < epoch)
  return [...before, current.record]
}

/** Returns the nodes that receive writes for these ranges, in the order of `nodes`. */
export function findWriteReplicas(
  replicaSets: readonly ReplicaSets[],
  nodes: readonly NodeDescription[],
): readonly Endpoint[] {
  const writing = new Set<HostId>()
  for (const { writes } of replicaSets)
    for (const set of writes) for (const id of set) writing.add(id)
  return nodes.filter(({ hostId }) => writing.has(hostId)).map(toEndpoint)
}

/** Picks the fields of a node's status that an endpoint shows. */
export function toEndpoint(node: NodeDescription): Endpoint {
  const { hostId, name, address, dc, rack, liveness, state, services, store } = node
  return {
    hostId,
    name,
    address,
    dc,
    rack,
    liveness,
    state,
    ...(services && { services }),
    ...(store && { store }),
  }
}
