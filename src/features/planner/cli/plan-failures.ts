/** The result of `murmur plan failures`: the doctor's analysis of single failures, for any source. */
import { withVerb } from '../../../reports/findings/definition.ts'
import { getPlacement } from '../../../ring/placement.ts'
import { Ring } from '../../../ring/ring.ts'
import {
  analyzeFailures,
  describeEffect,
  describeFailures,
  stopsAnything,
  type FailureAnalysis,
} from '../../common/core/diagnosis/single-failures.ts'
import { assumeOfNodes, type Assumption } from '../core/assumptions.ts'
import { predictVoters } from '../core/predicted-voters.ts'
import type { PlanInput } from './plan-input.ts'

export interface FailurePlan extends FailureAnalysis {
  readonly down: readonly string[]
  /** The running members that do not count as voters or replicas. */
  readonly impaired: readonly string[]
  readonly assumptions: readonly Assumption[]
}

export function createFailurePlan(input: PlanInput): FailurePlan {
  const { topology, members } = input
  const ring = Ring.of(topology.nodes)
  const down = members.filter(({ liveness }) => liveness === 'down').map(({ name }) => name)
  const quorums = input.quorums ?? {
    ...predictVoters(
      members.map(({ name: id, dc, rack }) => {
        return { id, dc, rack, tokens: ring.has(id) ? ring.tokensOf(id) : [] }
      }),
    ),
    absentVoters: down,
    absentReplicas: down,
  }
  const knowsKeyspaces = input.keyspaces.length > 0
  const keyspaces = knowsKeyspaces
    ? input.keyspaces
    : [{ name: 'the keyspace', replication: topology.replication }]
  const analysis = analyzeFailures({
    ...quorums,
    members: members.map(({ name, dc, rack }) => ({ id: name, name, dc, rack })),
    keyspaces: keyspaces.map(({ name, replication }) => ({
      name,
      placement: getPlacement(ring, replication),
    })),
  })
  const suspected = members.filter(({ liveness }) => liveness === 'suspect')
  const assumptions: Assumption[] = [
    // Weights affect no failure, and each known keyspace is analyzed with its own replication.
    ...input.assumptions.filter(
      ({ code }) =>
        code !== 'weights.inferred' && !(knowsKeyspaces && code.startsWith('replication.')),
    ),
    ...(input.quorums === undefined
      ? ([{ code: 'nodes.healthy' }, { code: 'voters.predicted' }] as const)
      : assumeOfNodes('nodes.suspected', suspected)),
  ]
  const impaired = quorums.absentReplicas.filter((name) => !down.includes(name))
  return { ...analysis, down, impaired, assumptions }
}

export function formatFailurePlan({ down, impaired, stopped, failures }: FailurePlan): string[] {
  const absences = [
    ...(down.length === 0 ? [] : [`${withVerb(down)} down.`]),
    ...(impaired.length === 0 ? [] : [`${withVerb(impaired, 'counts', 'count')} in no quorum.`]),
  ]
  if (stopsAnything(stopped)) absences.push(`That has already stopped ${describeEffect(stopped)}.`)
  const remaining = failures.filter(({ kind, name }) => kind !== 'node' || !down.includes(name))
  if (remaining.length > 0 || stopsAnything(stopped))
    return [...absences, ...describeFailures(remaining)]
  const further = absences.length === 0 ? '' : 'further '
  return [...absences, `No ${further}single failure stops ring changes, locks or QUORUM requests.`]
}
