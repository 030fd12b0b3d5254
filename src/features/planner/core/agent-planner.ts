/** Chooses tokens for a plan of a running cluster as its agents would. */
import {
  getBalancedReplication,
  selectBalancedReplications,
} from '../../../cluster/plan/balanced-ownership.js'
import { getAllocationRules } from '../../../cluster/plan/layout.js'
import { getBalanceRules } from '../../../cluster/plan/rebalancing.js'
import { FEATURE_LEVELS, hasFeature } from '../../../cluster/record/features.js'
import { allocateTokens } from '../../../ring/allocate.js'
import type { Member } from '../../../ring/member.js'
import { DEFAULT_MAX_IMBALANCE, rebalanceToward } from '../../../ring/rebalance.js'
import type { Replication } from '../../../ring/replication.js'
import { Ring } from '../../../ring/ring.js'
import type { TokenPlanner, TopologyState } from '../../../ring/what-if.js'

/** What the agents' choice of tokens depends on, beyond a topology. */
export interface ClusterContext {
  readonly featureLevel: number
  /** Those of the keyspaces that the topology does not describe. */
  readonly otherReplications: readonly Replication[]
  /** The replication of the `balanceKeyspace`, if that is set. It may be the topology's own. */
  readonly balanceFor?: Replication | 'topology' | undefined
  /** By node name. A rebalance breaks ties by host ID. */
  readonly hostIds: ReadonlyMap<string, string>
}

export function createAgentPlanner(cluster: ClusterContext): TokenPlanner {
  const { featureLevel, otherReplications, balanceFor, hostIds } = cluster
  const names = new Map([...hostIds].map(([name, hostId]) => [hostId, name]))
  const getReplication = (own: Replication, members: readonly Member[]): Replication => {
    const dcs = members.map(({ dc }) => dc)
    const chosen = balanceFor === 'topology' ? own : balanceFor
    return getBalancedReplication(
      selectBalancedReplications([own, ...otherReplications], chosen, dcs),
      dcs,
    )
  }
  const rebalanceAt = (level: number) => (state: TopologyState) => {
    const replication = getReplication(state.replication, state.ring.members)
    const goal = { maxImbalance: DEFAULT_MAX_IMBALANCE, rules: getBalanceRules(level) }
    return rename(rebalanceToward(rename(state.ring, hostIds), replication, goal).ring, names)
  }
  return {
    allocate({ ring, replication: own }, request, seed) {
      const replication = getReplication(own, [...ring.members, request.joiner])
      return allocateTokens(
        ring,
        replication,
        request,
        seed,
        true,
        getAllocationRules(featureLevel),
      )
    },
    rebalance: rebalanceAt(featureLevel),
    rebalanceAfterUpgrade: hasFeature(featureLevel, 'fairShares')
      ? undefined
      : rebalanceAt(FEATURE_LEVELS.fairShares),
  }
}

function rename(ring: Ring, newIds: ReadonlyMap<string, string>): Ring {
  return Ring.of(ring.claims().map((node) => ({ ...node, id: newIds.get(node.id) ?? node.id })))
}
