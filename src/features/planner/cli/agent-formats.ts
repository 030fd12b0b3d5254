/** Reads a ring from the agents' description of their cluster: `GET /v1/ring` and `/v1/cluster`. */
import * as v from 'valibot'
import type { ClusterResponse } from '../../../client/api/change-schemas.ts'
import { responseSchemas } from '../../../client/api/response-schemas.ts'
import { getInitialWeight } from '../core/node-size.ts'
import {
  parseReplicationDescription,
  type ImportedRing,
  type ImportedCluster,
  type ReplicationOptions,
} from './imported-ring.ts'

const ringFields = responseSchemas.ring.entries
const nodeFields = ringFields.nodes.item.entries

/** What the planner needs of `GET /v1/ring`, which `murmur ring --json` prints. */
export const RingJson = v.object({
  epoch: v.optional(ringFields.epoch),
  replication: v.optional(ringFields.replication),
  ownershipBasis: ringFields.ownershipBasis,
  nodes: v.array(
    v.object({
      hostId: nodeFields.hostId,
      name: nodeFields.name,
      dc: nodeFields.dc,
      rack: nodeFields.rack,
      tokens: nodeFields.tokens,
      weight: nodeFields.weight,
      ownsEffective: nodeFields.ownsEffective,
      liveness: v.optional(nodeFields.liveness),
      state: v.optional(nodeFields.state),
      store: nodeFields.store,
      load: v.optional(nodeFields.load),
    }),
  ),
})
type RingJson = v.InferOutput<typeof RingJson>
type RingNode = RingJson['nodes'][number]

/** Without a keyspace, the replication is the one by which `status` counts ownership. */
export function importRingJson(json: RingJson): ImportedRing {
  const members = listMembers(json).map(({ name, dc, rack, tokens, weight, liveness, state }) => {
    return {
      name,
      dc,
      rack,
      tokens,
      liveness,
      state,
      weight: weight ?? getInitialWeight(tokens.length),
    }
  })
  return {
    members,
    joining: json.nodes.filter(isJoining),
    isProvisional: json.epoch === null,
    // An agent without any store reports no load.
    assumesBuiltInStore: json.nodes.some(
      ({ store, load }) => store === undefined && typeof load === 'number',
    ),
    replication: getReplication(json),
    replicationBasis: getReplicationBasis(json),
  }
}

export function importCluster(ring: RingJson, cluster: ClusterResponse): ImportedCluster {
  const members = listMembers(ring)
  const names = new Map(members.map(({ hostId, name }) => [hostId, name]))
  const toNames = (hostIds: readonly string[]) => hostIds.flatMap((each) => names.get(each) ?? [])
  const { features, keyspaces, quorums } = cluster
  return {
    featureLevel: features,
    keyspaces: keyspaces.map(({ name, factors, replication }) => ({
      name,
      replication: factors ?? parseReplicationDescription(replication) ?? {},
    })),
    balanceKeyspace: cluster.balanceKeyspace ?? undefined,
    changingKeyspaces: keyspaces.filter(({ changing }) => changing).map(({ name }) => name),
    hostIds: members.map(({ name, hostId }) => [name, hostId]),
    quorums: quorums
      ? {
          ringVoters: toNames(quorums.ringVoters),
          lockVoters: toNames(quorums.lockVoters),
          absentVoters: toNames(quorums.absentVoters),
          absentReplicas: toNames(quorums.absentReplicas),
        }
      : undefined,
  }
}

/** In a provisional ring, a joining node has tokens like any other. */
function isJoining({ state, tokens }: RingNode): boolean {
  return state === 'joining' && tokens.length === 0
}

/** Members that share a name are identified by their host IDs. */
function listMembers({ nodes }: RingJson): RingNode[] {
  const members = nodes.filter((node) => !isJoining(node))
  const byName = Map.groupBy(members, ({ name }) => name)
  return members.map((node) =>
    byName.get(node.name)?.length === 1 ? node : { ...node, name: node.hostId },
  )
}

function getReplication({ ownershipBasis, replication }: RingJson): ReplicationOptions | undefined {
  if (ownershipBasis === undefined) return parseReplicationDescription(replication ?? '')
  return Object.fromEntries(
    ownershipBasis.factors.map(({ dc, replicas }) => [dc ?? 'replication_factor', `${replicas}`]),
  )
}

function getReplicationBasis({
  ownershipBasis,
  nodes,
}: RingJson): ImportedRing['replicationBasis'] {
  if (ownershipBasis?.factors.some(({ assumed }) => assumed)) return 'replication.assumed'
  if (ownershipBasis?.balancedFor !== undefined) return undefined
  const keyspacesDiffer = nodes.some(({ ownsEffective }) => ownsEffective === null)
  return ownershipBasis !== undefined && keyspacesDiffer ? 'replication.highest' : undefined
}
