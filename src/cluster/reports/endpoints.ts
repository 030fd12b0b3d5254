/** The response to `GET /v1/endpoints`: the replicas of one key, with the state of each. */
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

/** The replicas of a key in a keyspace, primary first. */
export interface Endpoints {
  readonly keyspace: string
  readonly replication: string
  /** Where the replication setting comes from: the ring record, the caller, or the default. */
  readonly replicationFrom: Keyspace['from']
  readonly token: string
  readonly epoch: number | null
  readonly digest: string | null
  readonly waitingFor: readonly Waiting[]
  readonly endpoints: readonly Endpoint[]
  /**
   * `NAME@EPOCH`, which distinguishes the keyspace from a dropped one of the same name. Null if the
   * ring record has no such keyspace.
   */
  readonly label: string | null
  /**
   * `writes`, `reads` and `since` are as in `Served`. They are empty or null if the ring record has
   * no such keyspace.
   */
  readonly writes: Served['writes']
  readonly reads: Served['reads']
  readonly since: number | null
  /** All nodes in `writes`, sorted by host ID. */
  readonly writers: readonly Endpoint[]
}

/** A replica of a key, and its state. */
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

/**
 * Returns the ring records up to the current one. The earlier ones show how long a replica set has
 * been unchanged.
 */
export function recordsOf(
  history: readonly EncodedRecord[],
  held: EncodedRecord | undefined,
): readonly RingRecord[] {
  if (held === undefined) return []
  const { epoch } = held.record
  const before = history.map(({ record }) => record).filter((record) => record.epoch < epoch)
  return [...before, held.record]
}

/** Returns the nodes that receive writes for these ranges, in the order of `nodes`. */
export function writersIn(
  served: readonly Served[],
  nodes: readonly NodeStatus[],
): readonly Endpoint[] {
  const writing = new Set(served.flatMap(({ writes }) => writes.flat()))
  return nodes.filter(({ hostId }) => writing.has(hostId)).map(endpointOf)
}

/** Picks the fields of a node's status that an endpoint shows. */
export function endpointOf(node: NodeStatus): Endpoint {
  const { hostId, name, address, dc, rack, liveness, state, services } = node
  return { hostId, name, address, dc, rack, liveness, state, ...(services && { services }) }
}
