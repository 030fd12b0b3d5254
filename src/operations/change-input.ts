/** Turns a request into a ring change, resolving names to host IDs. */
import { type JoiningNode, type RingChange } from '../cluster/change-request.ts'
import { removeDurationUnit } from '../cluster/cluster-settings.ts'
import { normalizeReplication } from '../cluster/keyspace.ts'
import { getPlannedLevel, MAX_FEATURE_LEVEL } from '../cluster/record/features.ts'
import { findRingMember, type RingRecord } from '../cluster/record/record.ts'
import { createReplaceStep } from '../cluster/recovery-advice.ts'
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import type { HostId } from '../gossip/identity.ts'
import { findMatchingNodes, isLiveMember } from '../gossip/member-status.ts'
import type { MemberView } from '../gossip/view.ts'
import { findBuild } from '../reports/build-info.ts'
import { addClusterFlags } from '../reports/start-flags.ts'
import { parseReplication, type Replication } from '../ring/replication.ts'
import { isRefusal, refuse, type OperatorRefusal } from './decision.ts'
import { START_STANDBY_STEP } from './guards/node-guards.ts'
import type { NamedChange, StateInRing } from './request.ts'
import { resolveRingMember, resolveRingMembers, selectOnlyMatch } from './resolve-node.ts'

export function toRingChange(
  change: NamedChange,
  state: StateInRing,
): RingChange | OperatorRefusal {
  switch (change.kind) {
    case 'leave': {
      const hostId = resolveRingMember(change.node ?? state.view.self, state)
      if (isRefusal(hostId)) return hostId
      const leave = { kind: 'leave', hostId, force: change.force } as const
      if (change.to === undefined) return leave
      const to = resolveSuccessor(change.to, hostId, state)
      return isRefusal(to) ? to : { ...leave, to }
    }
    case 'remove': {
      const hostIds = resolveRingMembers(change.nodes, state)
      if (isRefusal(hostIds)) return hostIds
      return { kind: 'remove', hostIds, loseData: change.acceptDataLoss }
    }
    case 'replace': {
      const hostId = resolveRingMember(change.node, state)
      if (isRefusal(hostId)) return hostId
      const by = resolveReplacementNode(change.by, hostId, state)
      if (isRefusal(by)) return by
      return { kind: 'replace', hostId, by, loseData: change.acceptDataLoss }
    }
    case 'rebalance':
      return { kind: 'rebalance', bar: Math.round(change.bar * 1000) }
    case 'reweight': {
      const hostId = resolveRingMember(change.node, state)
      if (isRefusal(hostId)) return hostId
      return { kind: 'reweight', hostId, weight: Math.round(change.weight * 1000) }
    }
    case 'cancel':
      return { kind: 'cancel', move: change.id }
    case 'create':
    case 'alter':
      return toKeyspaceChange(change.kind, change.keyspace, change.replication)
    case 'drop':
      return { kind: 'drop', name: change.keyspace }
    case 'configure':
      return {
        kind: 'configure',
        name: change.name,
        value: removeDurationUnit(change.name, change.value),
      }
    case 'upgrade':
      return { kind: 'upgrade', features: change.features ?? getSupportedLevel(state) }
  }
}

/** Returns a change as it is submitted: without the factors of 0, which only the guards need. */
export function normalizeChange(change: RingChange, record: RingRecord): RingChange {
  if (change.kind !== 'create' && change.kind !== 'alter') return change
  return { ...change, replication: normalizeReplication(record, change.name, change.replication) }
}

function toKeyspaceChange(
  kind: 'create' | 'alter',
  name: string,
  options: Readonly<Record<string, unknown>>,
): RingChange | OperatorRefusal {
  const isSimple = Object.hasOwn(options, 'replication_factor')
  const parsed = parseReplication(isSimple ? 'SimpleStrategy' : 'NetworkTopologyStrategy', options)
  if (parsed.kind === 'replication' && !hasTransient(parsed.replication))
    return { kind, name, replication: parsed.replication }
  const problem =
    parsed.kind === 'replication'
      ? 'Transient replication (such as 3/1) is not supported'
      : parsed.problems.map(({ option, says }) => `${option} ${says}`.trim()).join('; ')
  return refuse(
    'change.malformed',
    `${problem}.`,
    'Specify the replication factor per datacenter, such as dc1=3.',
  )
}

/**
 * Whether the replication includes transient replicas. Existing ring records may have some, which
 * are treated as full replicas.
 */
function hasTransient(replication: Replication): boolean {
  const factors =
    replication.kind === 'simple' ? [replication.factor] : [...replication.factors.values()]
  return factors.some(({ transient }) => transient > 0)
}

function findLiveNode(
  reference: string,
  { view, current }: StateInRing,
): MemberView | OperatorRefusal | undefined {
  const live = findMatchingNodes(withoutGossipOnly(view).members, reference).filter(isLiveMember)
  // Prefer non-members: a replacement on the same host has the name and address of the member that
  // it replaces.
  const nonMembers = live.filter(({ hostId }) => !findRingMember(current.record, hostId))
  return selectOnlyMatch(nonMembers.length > 0 ? nonMembers : live, reference)
}

function toJoiningNode(node: MemberView, features: number): JoiningNode {
  const { hostId, name, address, dc, rack, tokenCount: tokens } = node
  return { hostId, name, address, dc, rack, tokens, features }
}

/** Finds the agent that is to take over from a member. A repeat describes it as the first request did. */
function resolveSuccessor(
  reference: string,
  leaver: HostId,
  state: StateInRing,
): JoiningNode | OperatorRefusal {
  const node = findLiveNode(reference, state)
  if (isRefusal(node)) return node
  if (node === undefined)
    return refuse('node.unknown', `No live node matches ${reference}`, START_STANDBY_STEP)
  const requested = state.ring.pendingRequests
    .map(({ change }) =>
      change.kind === 'leave' && change.hostId === leaver ? change.to : undefined,
    )
    .find((to) => to?.hostId === node.hostId)
  const level = findBuild(node)?.featureLevel ?? getPlannedLevel(state.current.record.features)
  return requested ?? toJoiningNode(node, level)
}

/** Finds the node that is to replace a dead member. */
function resolveReplacementNode(
  reference: string,
  replacedHostId: HostId,
  state: StateInRing,
): JoiningNode | OperatorRefusal {
  const { record } = state.current
  const node = findLiveNode(reference, state)
  if (isRefusal(node)) return node
  // Once it is a member, the node announces any higher level itself.
  if (node !== undefined) return toJoiningNode(node, getPlannedLevel(record.features))
  const replaced = findRingMember(record, replacedHostId)
  const steps = replaced ? addClusterFlags([createReplaceStep(record, replaced)], state.view) : []
  return refuse('node.unknown', `No live node matches ${reference}`, ...steps)
}

/** Returns the highest feature level of the agent that handles the request. */
function getSupportedLevel({ view }: StateInRing): number {
  const self = view.members.find(({ hostId }) => hostId === view.self)
  return (self && findBuild(self))?.featureLevel ?? MAX_FEATURE_LEVEL
}
