/** The result of `murmur plan failures`: the doctor's analysis of single failures, for any source. */
import { formatList } from '../../../base/text/format-list.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { usageError } from '../../../cli/failure.ts'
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
import type { PlanFailureOptions } from './plan-options.ts'

export interface FailurePlan extends FailureAnalysis {
  readonly down: readonly string[]
  /** The running members that do not count as voters or replicas. */
  readonly impaired: readonly string[]
  /** The nodes that are assumed to be lost. Absent if there are none. */
  readonly lost?: readonly string[]
  readonly assumptions: readonly Assumption[]
}

export function createFailurePlan(input: PlanInput, losses: Losses = {}): FailurePlan {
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
  const lost = listLostNodes(members, losses)
  const analysis = analyzeFailures({
    ...quorums,
    absentVoters: [...quorums.absentVoters, ...lost],
    absentReplicas: [...quorums.absentReplicas, ...lost],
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
  return { ...analysis, down, impaired, ...(lost.length > 0 && { lost }), assumptions }
}

type Losses = Pick<PlanFailureOptions, 'node' | 'rack'>

/** @throws {CommandFailure} if a node or a rack is unknown, or several datacenters have the rack */
function listLostNodes(members: PlanInput['members'], { node = [], rack = [] }: Losses): string[] {
  const unknown = node.find((given) => !members.some(({ name }) => name === given))
  if (unknown !== undefined) throw usageError(`--node ${unknown}: the ring has no such node.`)
  const inRacks = rack.flatMap((given) => {
    const found = members.filter((it) => given === it.rack || given === `${it.dc}/${it.rack}`)
    const racks = [...new Set(found.map((it) => `${it.dc}/${it.rack}`))]
    if (racks.length === 0) throw usageError(`--rack ${given}: the ring has no such rack.`)
    if (racks.length > 1)
      throw usageError(`--rack ${given} is ambiguous. Write ${formatList(racks, 'or')}.`)
    return found.map(({ name }) => name)
  })
  return [...new Set([...node, ...inRacks])].sort(compareNatural)
}

export function formatFailurePlan(plan: FailurePlan): string[] {
  const { down, impaired, lost = [], stopped, failures } = plan
  const absences = [
    ...(down.length === 0 ? [] : [`${withVerb(down)} down.`]),
    ...(impaired.length === 0 ? [] : [`${withVerb(impaired, 'counts', 'count')} in no quorum.`]),
  ]
  if (lost.length > 0) {
    const losing = `${absences.length === 0 ? 'Losing' : 'Also losing'} ${formatList(lost)} would`
    if (stopsAnything(stopped)) return [...absences, `${losing} stop ${describeEffect(stopped)}.`]
    absences.push(`${losing} not stop ring changes, locks or QUORUM requests.`)
  } else if (stopsAnything(stopped))
    absences.push(`That has already stopped ${describeEffect(stopped)}.`)
  const absent = [...down, ...lost]
  const remaining = failures.filter(({ kind, name }) => kind !== 'node' || !absent.includes(name))
  if (remaining.length > 0 || stopsAnything(stopped))
    return [
      ...absences,
      ...(lost.length > 0 ? ['After that loss:'] : []),
      ...describeFailures(remaining),
    ]
  const further = absences.length === 0 ? '' : 'further '
  return [...absences, `No ${further}single failure stops ring changes, locks or QUORUM requests.`]
}
