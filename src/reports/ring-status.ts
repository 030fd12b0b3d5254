/**
 * The response to `GET /v1/ring`: every node with its tokens and ownership, which is enough for an
 * application to build the same ring.
 */
import type { GossipView } from '../gossip/view.ts'
import { describeReplication } from '../ring/replication.ts'
import { formatToken } from '../ring/token.ts'
import type { HostId } from '../gossip/identity.ts'
import type { Keyspace } from '../cluster/keyspace.ts'
import type { OwnershipBasis } from '../cluster/plan/balanced-ownership.ts'
import { describeNodes, type NodeStatus } from './status.ts'
import type { Waiting } from './waiting.ts'
import { resolveKnownRing, type KnownRing } from './known-ring.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import { getClusterId } from '../cluster/record/record.ts'

/** Which node owns which tokens. */
export interface RingStatus {
  readonly cluster: string
  /** Null, like `epoch` and `digest`, until a ring record exists: see `known-ring.ts`. */
  readonly clusterId: string | null
  readonly epoch: number | null
  readonly digest: string | null
  readonly keyspace: string | null
  readonly replication: string | null
  /** Nodes whose tokens the responding agent has not received yet. */
  readonly waitingFor: readonly Waiting[]
  /**
   * All nodes that may own tokens, sorted by host ID: the members that have not left, including
   * those that are down.
   */
  readonly nodes: readonly RingNode[]
  /** The replication that each node's `ownership` assumes. */
  readonly ownershipBasis?: OwnershipBasis | undefined
  /** As in `ClusterStatus`. */
  readonly rebalanceThreshold?: number | null | undefined
  /**
   * Tokens that two nodes published before a ring record existed. The node with the lower host ID
   * wins.
   */
  readonly clashes: readonly RingClash[]
}

/** A node of the ring with its tokens. */
export type RingNode = Omit<NodeStatus, 'tokens'> & {
  /** The tokens that the node owns, ascending, as decimal strings. */
  readonly tokens: readonly string[]
}

/** Two members that claimed one token. */
export interface RingClash {
  readonly token: string
  readonly winner: HostId
  readonly loser: HostId
}

/** @param awaitsRecord whether this node has no record, but knows that a ring exists */
export function createRingStatus(
  view: GossipView,
  keyspace?: Keyspace,
  current?: EncodedRecord,
  awaitsRecord = false,
): RingStatus {
  const known = resolveKnownRing(view, current)
  const { ring } = known
  const tokens = formatTokensByHost(known)
  const { nodes, ownershipBasis, rebalanceThreshold } = describeNodes(
    view,
    known,
    keyspace,
    awaitsRecord,
  )
  const present = nodes.filter(({ state }) => state !== 'left')
  return {
    cluster: view.cluster,
    clusterId: current === undefined ? null : getClusterId(current.record, current.digest),
    epoch: current?.record.epoch ?? null,
    digest: current?.digest ?? null,
    keyspace: keyspace?.name ?? null,
    replication: keyspace === undefined ? null : describeReplication(keyspace.replication),
    waitingFor: listNodesMissingTokens(view, known),
    nodes: present.map((node) => ({ ...node, tokens: tokens.get(node.hostId) ?? [] })),
    ownershipBasis,
    rebalanceThreshold,
    clashes: ring.collisions.map(({ token, winner, loser }) => ({
      token: formatToken(token),
      winner: winner.id,
      loser: loser.id,
    })),
  }
}

export function listNodesMissingTokens(
  { members }: GossipView,
  { missingTokens }: KnownRing,
): Waiting[] {
  const missing = new Set(missingTokens)
  return members
    .filter(({ hostId }) => missing.has(hostId))
    .map(({ name, hostId }) => ({ name, hostId, for: 'its tokens' }))
}

/** Returns the tokens of every member as strings, ascending. */
function formatTokensByHost({ ring }: KnownRing): Map<HostId, string[]> {
  const lists = ring.members.map((): string[] => [])
  ring.tokens.owners.forEach((owner, i) => lists[owner]?.push(formatToken(ring.tokenAt(i))))
  return new Map(ring.members.map(({ id }, i) => [id, lists[i] ?? []]))
}
