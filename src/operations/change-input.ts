/** Turns the body of `POST /v1/changes` into a ring change, resolving names to host IDs. */
import type * as v from 'valibot'
import { normalizeReplication } from '../cluster/keyspace.ts'
import { findMatchingNodes, isLiveMember } from '../gossip/member-status.ts'
import { manualStep, type AdvisedStep } from '../base/advice.ts'
import type { requestSchemas } from '../client/request-schemas.ts'
import {
  adviseStoreChange,
  describeStoreKind,
  getStoreKinds,
} from '../cluster/changes/wire/streaming-metadata.ts'
import { createReplaceStep } from '../cluster/recovery-advice.ts'
import {
  describeChange,
  getJoiningNode,
  type JoiningNode,
  type RingChange,
} from '../cluster/change-request.ts'
import { getPlannedLevel, MAX_FEATURE_LEVEL } from '../cluster/record/features.ts'
import { addClusterFlags } from '../reports/start-flags.ts'
import { findNamedNode, findRingMember, type RingRecord } from '../cluster/record/record.ts'
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import type { HostId } from '../gossip/identity.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { parseReplication, type Replication } from '../ring/replication.ts'
import {
  AMBIGUOUS_CHANGE_STATUS,
  resolveRingMember,
  resolveRingMembers,
  selectOnlyMatch,
} from './resolve-node.ts'
import { errorResponse } from '../agent/api/error-response.ts'
import type { ApiSources } from '../agent/api/sources.ts'
import { HttpResponse } from '../agent/api/http-response.ts'
import { isStandby } from '../cluster/changes/wire/standby-metadata.ts'
import { findBuild } from '../reports/build-info.ts'
import { msg, setting } from '../base/message.ts'
import { createCommandStep } from '../cluster/plan/step.ts'

export type ParsedChangeBody = v.InferOutput<typeof requestSchemas.change>

/** Why this agent does not submit a change that the planner would accept. */
export interface Refusal {
  readonly why: string
  readonly reason: { readonly code: string }
  readonly steps: readonly AdvisedStep[]
}

export function rejectChange(message: string, next: string | readonly AdvisedStep[]): HttpResponse {
  return errorResponse(409, 'change.refused', message, next)
}

export function toRingChange(
  change: Exclude<ParsedChangeBody, { kind: 'found' | 'forget' }>,
  sources: ApiSources,
  record: RingRecord,
): RingChange | HttpResponse {
  switch (change.kind) {
    case 'leave': {
      const hostId = resolveRingMember(change.node ?? sources.view().self, sources)
      if (hostId instanceof HttpResponse) return hostId
      const leave = { kind: 'leave', hostId, force: change.force } as const
      if (change.to === undefined) return leave
      const to = resolveSuccessor(change.to, hostId, sources, record)
      return to instanceof HttpResponse ? to : { ...leave, to }
    }
    case 'remove': {
      const hostIds = resolveRingMembers(change.nodes, sources)
      if (hostIds instanceof HttpResponse) return hostIds
      return { kind: 'remove', hostIds, loseData: change.acceptDataLoss }
    }
    case 'replace': {
      const hostId = resolveRingMember(change.node, sources)
      if (hostId instanceof HttpResponse) return hostId
      const by = resolveReplacementNode(change.by, hostId, sources, record)
      if (by instanceof HttpResponse) return by
      return { kind: 'replace', hostId, by, loseData: change.acceptDataLoss }
    }
    case 'rebalance':
      return { kind: 'rebalance', bar: Math.round(change.bar * 1000) }
    case 'reweight': {
      const hostId = resolveRingMember(change.node, sources)
      if (hostId instanceof HttpResponse) return hostId
      return { kind: 'reweight', hostId, weight: Math.round(change.weight * 1000) }
    }
    case 'cancel':
      return { kind: 'cancel', move: change.id }
    case 'create':
    case 'alter':
      return toKeyspaceChange(change.kind, change.keyspace, change.replication, record)
    case 'drop':
      return { kind: 'drop', name: change.keyspace }
    case 'configure':
      return {
        kind: 'configure',
        name: change.name,
        value: removeDurationUnit(change.name, change.value),
      }
    case 'upgrade':
      return { kind: 'upgrade', features: change.features ?? MAX_FEATURE_LEVEL }
  }
}

function toKeyspaceChange(
  kind: 'create' | 'alter',
  name: string,
  options: Readonly<Record<string, unknown>>,
  record: RingRecord,
): RingChange | HttpResponse {
  const isSimple = Object.hasOwn(options, 'replication_factor')
  const parsed = parseReplication(isSimple ? 'SimpleStrategy' : 'NetworkTopologyStrategy', options)
  if (parsed.kind === 'replication' && !hasTransient(parsed.replication))
    return { kind, name, replication: normalizeReplication(record, name, parsed.replication) }
  const problem =
    parsed.kind === 'replication'
      ? 'Transient replication (such as 3/1) is not supported'
      : parsed.problems.map(({ option, says }) => `${option} ${says}`.trim()).join('; ')
  return errorResponse(
    400,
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
  sources: ApiSources,
  record: RingRecord,
): MemberView | HttpResponse | undefined {
  const liveMatches = findMatchingNodes(
    withoutGossipOnly(sources.view()).members,
    reference,
  ).filter(isLiveMember)
  // Prefer non-members: a replacement on the same host has the name and address of the member that
  // it replaces.
  const nonMembers = liveMatches.filter(
    ({ hostId }) => findRingMember(record, hostId) === undefined,
  )
  const candidates = nonMembers.length > 0 ? nonMembers : liveMatches
  return selectOnlyMatch(candidates, reference, AMBIGUOUS_CHANGE_STATUS)
}

/** Finds the standby agent that is to take over from a member. Each may be in only one request. */
function resolveSuccessor(
  reference: string,
  leaver: HostId,
  sources: ApiSources,
  record: RingRecord,
): JoiningNode | HttpResponse {
  const node = findLiveNode(reference, sources, record)
  if (node instanceof HttpResponse) return node
  const start = [
    manualStep(msg`Start a new agent with ${setting('standby')}, and wait until it is healthy`),
  ]
  if (node === undefined)
    return errorResponse(404, 'node.unknown', `No live node matches ${reference}.`, start)
  for (const { id, change } of sources.ring().pendingRequests) {
    const joiner = change.kind === 'join' ? undefined : getJoiningNode(change)
    const hasLeaver = change.kind === 'leave' && change.hostId === leaver
    if (hasLeaver && joiner?.hostId === node.hostId) return joiner
    if (hasLeaver || joiner?.hostId === node.hostId)
      return rejectChange(
        `This conflicts with ${describeChange(change, record)}, which is pending.`,
        [createCommandStep('to withdraw that request', 'cancel', id)],
      )
  }
  const { hostId, name, address, dc, rack, tokenCount: tokens } = node
  // The planner has the more precise reason for a member or a banned node.
  if (findNamedNode(record, hostId) === undefined && !isStandby(node, record))
    return rejectChange(`${name} is not a standby agent.`, start)
  const features = findBuild(node)?.featureLevel ?? getPlannedLevel(record.features)
  return (
    rejectStorageMismatch(node, sources.view(), record) ?? {
      hostId,
      name,
      address,
      dc,
      rack,
      tokens,
      features,
    }
  )
}

/** Finds the node that is to replace a dead member. It must be live and not yet in the ring. */
function resolveReplacementNode(
  reference: string,
  replacedHostId: HostId,
  sources: ApiSources,
  record: RingRecord,
): JoiningNode | HttpResponse {
  const replacement = findLiveNode(reference, sources, record)
  if (replacement instanceof HttpResponse) return replacement
  if (replacement === undefined) {
    const message = `No live node matches ${reference}.`
    const replaced = findRingMember(record, replacedHostId)
    const steps = replaced
      ? addClusterFlags([createReplaceStep(record, replaced)], sources.view())
      : []
    return errorResponse(404, 'node.unknown', message, steps)
  }
  if (findRingMember(record, replacement.hostId) !== undefined) {
    const message = `${replacement.name} cannot replace another node: it is already a member of the ring.`
    return rejectChange(message, 'Choose a node that has not joined the ring.')
  }
  const mismatch = rejectStorageMismatch(replacement, sources.view(), record)
  if (mismatch !== undefined) return mismatch
  const { hostId, name, address, dc, rack, tokenCount } = replacement
  // Once it is a member, the node announces any higher level itself.
  const features = getPlannedLevel(record.features)
  return { hostId, name, address, dc, rack, tokens: tokenCount, features }
}

/**
 * Rejects a node whose storage mode differs from the members'. Such a node would be
 * a replica without rows.
 */
function rejectStorageMismatch(
  { hostId, name }: MemberView,
  view: GossipView,
  { members }: RingRecord,
): HttpResponse | undefined {
  const storageModes = getStoreKinds(view)
  const nodeMode = storageModes.get(hostId) ?? ''
  const otherMember = members.find(
    (member) => (storageModes.get(member.hostId) ?? nodeMode) !== nodeMode,
  )
  if (otherMember === undefined) return undefined
  const otherMode = storageModes.get(otherMember.hostId) ?? ''
  return rejectChange(
    `${name} and ${otherMember.name} have different storage modes: ${describeStoreKind(nodeMode)} and ${describeStoreKind(otherMode)}.`,
    [manualStep(adviseStoreChange(nodeMode, otherMode))],
  )
}
