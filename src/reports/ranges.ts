/** The response to `GET /v1/ranges`: every range of a keyspace with its replicas, primary first. */
import type { HostId } from '../gossip/identity.ts'
import type { GossipView } from '../gossip/view.ts'
import { describeReplication } from '../ring/replication.ts'
import { formatToken } from '../ring/token.ts'
import { findKeyspaceLabel, getKeyspacePlacement, type Keyspace } from '../cluster/keyspace.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import {
  type ReplicaReportHeader,
  toEndpoint,
  listRecordsUpTo,
  findWriteReplicas,
  type Endpoint,
} from './endpoints.ts'
import { resolveKnownRing } from './known-ring.ts'
import { listNodesMissingTokens } from './ring-status.ts'
import { computeServedRanges, type ServedRange } from './served-ranges.ts'
import { listNodeStatuses } from './cluster-description.ts'

export interface KeyspaceRanges extends ReplicaReportHeader {
  /** All nodes that are replicas of a range, sorted by host ID. */
  readonly nodes: readonly Endpoint[]
  /** All ranges in token order, one per token. */
  readonly ranges: readonly KeyspaceRange[]
  /**
   * All nodes that receive writes, sorted by host ID: `nodes`, and the targets of range movements.
   */
  readonly writers: readonly Endpoint[]
  /** The write and read replicas of each range. Empty if the ring record has no such keyspace. */
  readonly served: readonly ServedRange[]
}

export interface KeyspaceRange {
  /**
   * The left token is excluded and the right one included. The first range wraps around the end of
   * the ring.
   */
  readonly range: readonly [left: string, right: string]
  readonly replicas: readonly HostId[]
}

export function createRangesReport(
  view: GossipView,
  keyspace: Keyspace,
  current?: EncodedRecord,
  history: readonly EncodedRecord[] = [],
): KeyspaceRanges {
  const known = resolveKnownRing(view, current)
  const { ring } = known
  const placement = getKeyspacePlacement(ring, keyspace)
  const tokens = Array.from({ length: ring.size }, (_, i) => formatToken(ring.tokenAt(i)))
  const ranges = tokens.map((right, i): KeyspaceRange => ({
    range: [tokens.at(i - 1) ?? right, right],
    replicas: placement.replicasAt(i).map(({ id }) => id),
  }))
  const label = findKeyspaceLabel(keyspace, current)
  const served = label === null ? [] : computeServedRanges(listRecordsUpTo(history, current), label)
  const nodes = listNodeStatuses(view, known.current?.record)
  const replicaIds = new Set(ranges.flatMap(({ replicas }) => replicas))
  return {
    keyspace: keyspace.name,
    replication: describeReplication(keyspace.replication),
    replicationFrom: keyspace.from,
    epoch: current?.record.epoch ?? null,
    digest: current?.digest ?? null,
    waitingFor: listNodesMissingTokens(view, known),
    nodes: nodes.filter(({ hostId }) => replicaIds.has(hostId)).map(toEndpoint),
    ranges,
    label,
    writers: findWriteReplicas(served, nodes),
    served,
  }
}
