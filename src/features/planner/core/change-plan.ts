/** Plans a sequence of changes as the sum of the range movements that a cluster runs for it. */
import { at } from '../../../base/assert.ts'
import { Placement } from '../../../ring/placement.ts'
import { createPlacement, sumMovements, type Plan } from '../../../ring/plan.ts'
import type { StreamTask } from '../../../ring/streaming-work.ts'
import type { Topology } from '../../../ring/topology.ts'
import {
  applyChange,
  OFFLINE_PLANNER,
  type TokenPlanner,
  type TopologyState,
  type WhatIf,
} from '../../../ring/what-if.ts'
import {
  createAgentPlanner,
  predictJoinsAndLeaves,
  type ClusterContext,
  type JoinOrLeave,
} from './agent-planner.ts'

export interface ChangePlan {
  readonly plan: Plan
  /** The streams of each movement. They run one after another. */
  readonly movements: readonly (readonly StreamTask[])[]
  /** Whether the agents' planner got several changes at once. */
  readonly isBatched: boolean
  /** Whether several nodes join and several leave among such changes. */
  readonly hasSeveralExchanges: boolean
}

/** @param cluster undefined unless the topology comes from running agents */
export function getPlanner(cluster: ClusterContext | undefined): TokenPlanner {
  return cluster === undefined ? OFFLINE_PLANNER : createAgentPlanner(cluster)
}

/**
 * Consecutive joins and decommissions are requested together. Any other change is a movement of its
 * own, and so is each of those that agents would refuse to run with the others.
 *
 * @returns the reason if a change is impossible
 */
export function planMovements(
  topology: Topology,
  changes: readonly WhatIf[],
  cluster: ClusterContext | undefined,
): ChangePlan | { readonly reason: string } {
  const planner = getPlanner(cluster)
  const placements = [createPlacement(topology)]
  const groups = groupJoinsAndLeaves(changes)
  let isBatched = false
  let hasSeveralExchanges = false
  for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
    const { ring, replication } = at(placements, placements.length - 1)
    const state: TopologyState = { ring, replication }
    const predicted = group.every(isJoinOrLeave)
      ? predictJoinsAndLeaves(state, group, cluster)
      : undefined
    if (Array.isArray(predicted)) {
      placements.push(...predicted.map((each) => new Placement(each, replication)))
      isBatched ||= group.length > 1
      hasSeveralExchanges ||= countExchanges(group) > 1
    } else if (group.length > 1) groups.unshift(...splitGroup(group, predicted))
    else {
      const result = applyChange(state, at(group, 0), '', planner)
      if (result.kind === 'refused') return result
      placements.push(new Placement(result.state.ring, result.state.replication))
    }
  }
  const sum = sumMovements(placements, planner, changes.at(-1)?.kind === 'rebalance')
  return { ...sum, isBatched, hasSeveralExchanges }
}

function countExchanges(joinsAndLeaves: readonly WhatIf[]): number {
  const joins = joinsAndLeaves.filter(({ kind }) => kind === 'add').length
  return Math.min(joins, joinsAndLeaves.length - joins)
}

/**
 * Plans a refused join before the other changes, and a refused decommission after them. All changes
 * run one by one if none is refused, or if their order matters because they name a node twice.
 */
function splitGroup(group: readonly WhatIf[], refused: JoinOrLeave | undefined): WhatIf[][] {
  const names = group
    .filter(isJoinOrLeave)
    .map((change) => (change.kind === 'add' ? change.member.id : change.name))
  if (refused === undefined || new Set(names).size < group.length)
    return group.map((change) => [change])
  const others = group.filter((change) => change !== refused)
  return refused.kind === 'add' ? [[refused], others] : [others, [refused]]
}

function groupJoinsAndLeaves(changes: readonly WhatIf[]): WhatIf[][] {
  const groups: WhatIf[][] = []
  for (const change of changes) {
    const last = groups.at(-1)
    if (isJoinOrLeave(change) && last?.every(isJoinOrLeave) === true) last.push(change)
    else groups.push([change])
  }
  return groups
}

function isJoinOrLeave(change: WhatIf): change is JoinOrLeave {
  return change.kind === 'add' || change.kind === 'remove'
}
