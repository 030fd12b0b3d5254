/** An incident: one thing that happened, with its time, its nodes and the evidence for its cause. */
import type { Millis } from '../../../base/machine.ts'
import type { NamedNode, Observation } from './observation.ts'

/** The API's schema describes each. */
export type IncidentKind =
  | ('down' | 'cut-off' | 'unreachable' | 'link')
  | ('wait' | 'ring' | 'finding' | 'event')

export interface LostQuorum {
  /** Null for the ring voters. */
  readonly keyspace: string | null
  readonly level: string
  /** The datacenter of a LOCAL_QUORUM; otherwise empty. */
  readonly dc: string
  readonly isAllKeys: boolean
  /** Whether only the nodes that were cut off lacked it. */
  readonly isOnlyThere: boolean
}

/** Times are epoch milliseconds. */
export interface Incident {
  readonly kind: IncidentKind
  readonly start: number
  /** Infinite while it lasts. */
  readonly end: number
  readonly nodes: readonly NamedNode[]
  /** The other side of a fault of the network. */
  readonly peers: readonly NamedNode[]
  readonly cause: string
  /** What the sentence needs besides: the text of a change, or an entry's detail. */
  readonly detail: string
  /** The length of the longest stall, or the size of a clock step. */
  readonly millis: Millis
  readonly count: number
  /** Set if no agent saw it begin, which it then did between this time and `start`. */
  readonly startsAfter?: number
  /** Set if no agent saw it end, so that it lasted at least until `end`. */
  readonly endsLater?: boolean
  readonly isTimeUncertain: boolean
  readonly quorums: readonly LostQuorum[]
}

/** @param evidence its times are uncertain if all of this is */
export function createIncident(
  fields: Pick<Incident, 'kind' | 'start' | 'end'> & Partial<Incident>,
  evidence: readonly Pick<Observation, 'isTimeUncertain'>[],
): Incident {
  const { nodes = [], peers = [] } = fields
  return {
    cause: '',
    detail: '',
    millis: 0,
    count: 1,
    quorums: [],
    isTimeUncertain:
      evidence.length > 0 && evidence.every(({ isTimeUncertain }) => isTimeUncertain),
    ...fields,
    nodes: listDistinctNodes(nodes),
    peers: listDistinctNodes(peers),
  }
}

/** A ring change knows its nodes only by name. */
export function listDistinctNodes(nodes: readonly NamedNode[]): NamedNode[] {
  const byId = new Map<string, NamedNode>()
  for (const { hostId, name } of nodes) byId.set(hostId || name, { hostId, name })
  return [...byId.values()]
}
