/** The answer to `GET /v1/endpoints`: the replicas of one key, with the state of each. */
import type { GossipView } from '../../gossip/view.js'
import { describeReplication } from '../../ring/replication.js'
import { formatToken, tokenOf } from '../../ring/token.js'
import { labelIn, placementIn, type Keyspace } from '../keyspace.js'
import type { RingRecord } from '../record/record.js'
import { unheardOf } from './ring-status.js'
import { servedKey, type Served } from './served-ranges.js'
import { nodesOf, type NodeStatus } from './status.js'
import type { Waiting } from './waiting.js'
import { knownRing } from './known-ring.js'
import type { EncodedRecord } from '../record/record-bytes.js'

/** Who keeps a key of a keyspace, the primary first. */
export interface Endpoints {
  readonly keyspace: string
  readonly replication: string
  /** Who named the replication: the ring's record, the caller, or nobody. */
  readonly replicationFrom: Keyspace['from']
  readonly token: string
  readonly epoch: number | null
  readonly digest: string | null
  readonly waitingFor: readonly Waiting[]
  readonly endpoints: readonly Endpoint[]
  /** `NAME@EPOCH` tells the keyspace from a dropped one of the same name; null: no record has it. */
  readonly label: string | null
  /** As in `Served`; empty, and null, where no record has the keyspace. */
  readonly writes: Served['writes']
  readonly reads: Served['reads']
  readonly since: number | null
  /** All nodes in `writes`, in order of host id. */
  readonly writers: readonly Endpoint[]
}

/** A node that keeps a key, and how it is. */
export type Endpoint = Pick<
  NodeStatus,
  'hostId' | 'name' | 'address' | 'dc' | 'rack' | 'liveness' | 'state' | 'services'
>

export function endpointsOf(
  view: GossipView,
  keyspace: Keyspace,
  key: Uint8Array,
  held?: EncodedRecord,
  history: readonly EncodedRecord[] = [],
): Endpoints {
  const known = knownRing(view, held)
  const nodes = new Map(nodesOf(view, known).map((node) => [node.hostId, node]))
  const token = tokenOf(key)
  const label = labelIn(keyspace, held)
  const served = label === null ? undefined : servedKey(recordsOf(history, held), label, token)
  const replicas = placementIn(known.ring, keyspace).replicasOf(token)
  return {
    keyspace: keyspace.name,
    replication: describeReplication(keyspace.replication),
    replicationFrom: keyspace.from,
    token: formatToken(token),
    epoch: held?.record.epoch ?? null,
    digest: held?.digest ?? null,
    waitingFor: unheardOf(view, known),
    endpoints: replicas.flatMap(({ id }) => {
      const node = nodes.get(id)
      return node === undefined ? [] : [endpointOf(node)]
    }),
    label,
    writes: served?.writes ?? [],
    reads: served?.reads ?? [],
    since: served?.since ?? null,
    writers: writersIn(served === undefined ? [] : [served], [...nodes.values()]),
  }
}

/** The records up to the current one: the earlier ones show since when its replicas have been the same. */
export function recordsOf(
  history: readonly EncodedRecord[],
  held: EncodedRecord | undefined,
): readonly RingRecord[] {
  if (held === undefined) return []
  const { epoch } = held.record
  const before = history.map(({ record }) => record).filter((record) => record.epoch < epoch)
  return [...before, held.record]
}

/** The nodes that take writes of these ranges, in the order of `nodes`. */
export function writersIn(
  served: readonly Served[],
  nodes: readonly NodeStatus[],
): readonly Endpoint[] {
  const writing = new Set(served.flatMap(({ writes }) => writes.flat()))
  return nodes.filter(({ hostId }) => writing.has(hostId)).map(endpointOf)
}

/** The part of a node's status that these answers show. */
export function endpointOf(node: NodeStatus): Endpoint {
  const { hostId, name, address, dc, rack, liveness, state, services } = node
  return { hostId, name, address, dc, rack, liveness, state, ...(services && { services }) }
}
