/** Splits a request into what was requested before, and what is still needed. */
import type { RingChange } from '../cluster/change-request.ts'
import {
  findJoinerReplacement,
  findRepetition,
  type Repetition,
} from '../cluster/changes/requests/repeated-change.ts'
import { findRingMember, type BannedNode } from '../cluster/record/record.ts'
import type { HostId } from '../gossip/identity.ts'
import { findMatchingNodes } from '../gossip/member-status.ts'
import { findPresentOrDeparted } from '../reports/departed-nodes.ts'
import { getDepartureState, type DepartureState } from '../reports/departure-state.ts'
import { normalizeChange, toRingChange } from './change-input.ts'
import { listKnownNodes, resolveRingMember, selectOnlyMatch } from './resolve-node.ts'
import { isRefusal, refuse, type OperatorRefusal } from './decision.ts'
import type { NamedChange, StateInRing } from './request.ts'

export type RepeatableChange = Exclude<NamedChange, { kind: 'cancel' }>
type ChangeOf<Kind> = Extract<RepeatableChange, { kind: Kind }>

export interface ChangeNeed {
  /** One entry for the change, or for each of its nodes, that is not part of `needed`. */
  readonly repeated: readonly Exclude<Repetition, { kind: 'new' }>[]
  /** What remains to be requested. */
  readonly needed?: RepeatableChange
}

export function assessNeed(
  request: RepeatableChange,
  state: StateInRing,
): ChangeNeed | OperatorRefusal {
  if (request.kind === 'remove' || (request.kind === 'leave' && request.to === undefined))
    return assessDepartures(request, state)
  const repetition =
    request.kind === 'replace' || request.kind === 'leave'
      ? assessSuccession(request, state)
      : assessChange(request, state)
  if (isRefusal(repetition)) return repetition
  return repetition.kind === 'new' ? { repeated: [], needed: request } : { repeated: [repetition] }
}

function assessChange(request: RepeatableChange, state: StateInRing): Repetition | OperatorRefusal {
  const change = toRingChange(request, state)
  if (isRefusal(change)) return change
  return findRepetition(
    normalizeChange(change, state.current.record),
    state.current,
    state.ring.pendingRequests,
  )
}

/** Judges each node by itself, because some may have left while others have not begun to. */
function assessDepartures(
  request: ChangeOf<'leave' | 'remove'>,
  state: StateInRing,
): ChangeNeed | OperatorRefusal {
  const references = request.kind === 'leave' ? listLeavers(request) : request.nodes
  if (isRefusal(references)) return references
  const { pendingRequests, history } = state.ring
  const toChange = (hostId: HostId): RingChange =>
    request.kind === 'leave'
      ? { kind: 'leave', hostId, force: request.force }
      : { kind: 'remove', hostIds: [hostId], loseData: request.acceptDataLoss }
  const byReference = new Map<string, Repetition>()
  for (const reference of references) {
    const target = resolveMemberOrBan(reference, state)
    if (isRefusal(target)) return target
    byReference.set(
      reference,
      typeof target === 'string'
        ? findRepetition(toChange(target), state.current, pendingRequests)
        : toRepetition(getDepartureState(request.kind, target, history)),
    )
  }
  const repeated = [...byReference.values()].filter((each) => each.kind !== 'new')
  if (repeated.length === byReference.size) return { repeated }
  if (repeated.length === 0) return { repeated, needed: request }
  // A waiting removal may be blocked by the other dead nodes, so all are requested together.
  const isNeeded = ({ kind }: Repetition): boolean =>
    kind === 'new' || (kind === 'waiting' && request.kind === 'remove')
  const nodes = [...byReference].flatMap(([reference, each]) => (isNeeded(each) ? reference : []))
  return { repeated: repeated.filter((each) => !isNeeded(each)), needed: { ...request, nodes } }
}

/** The node must be named: behind a load balancer, each repeat would retire another agent. */
function listLeavers({ node, nodes }: ChangeOf<'leave'>): readonly string[] | OperatorRefusal {
  if (node !== undefined && nodes === undefined) return [node]
  if (node === undefined && nodes !== undefined) return nodes
  const message = 'With ifNeeded, a decommission must name its nodes.'
  return refuse('change.malformed', message, 'Set either node or nodes.')
}

/** Assesses a replacement, or a decommission that names its successor. */
function assessSuccession(
  request: ChangeOf<'replace' | 'leave'>,
  state: StateInRing,
): Repetition | OperatorRefusal {
  if (request.node === undefined || 'nodes' in request)
    return refuse('change.malformed', 'With ifNeeded, to needs the field node.', 'Set only node.')
  const target = resolveMemberOrBan(request.node, state)
  if (isRefusal(target)) return target
  const reference = request.kind === 'replace' ? request.by : (request.to ?? '')
  const { pendingRequests, history } = state.ring
  const old = typeof target === 'string' ? target : target.hostId
  const named = findMatchingNodes(listKnownNodes(state), reference).filter(
    ({ hostId }) => hostId !== old,
  )
  if (request.kind === 'replace') {
    const isNamed = (hostId: HostId): boolean => named.some((node) => node.hostId === hostId)
    const repetition = findJoinerReplacement(old, isNamed, state.current.record, pendingRequests)
    if (repetition !== undefined) return repetition
  }
  const [successor] = named.flatMap(({ hostId, address }) => {
    const member = findRingMember(state.current.record, hostId)
    return member === undefined ? [] : { ...member, address, tokens: member.tokens.length }
  })
  if (typeof target !== 'string') {
    const node = { name: reference, hostId: successor?.hostId }
    return toRepetition(getDepartureState(request.kind, target, history, node))
  }
  // The successor becomes a member when the movement starts, and `toRingChange` then rejects it.
  if (successor === undefined) return assessChange(request, state)
  const change: RingChange =
    request.kind === 'replace'
      ? { kind: 'replace', hostId: target, by: successor, loseData: request.acceptDataLoss }
      : { kind: 'leave', hostId: target, to: successor, force: request.force }
  return findRepetition(change, state.current, pendingRequests)
}

function toRepetition({ state, why }: DepartureState): Repetition {
  return { kind: state === 'done' ? 'holds' : 'conflict', why }
}

/** Returns the host ID of a member, or the ban of a node that has departed. */
function resolveMemberOrBan(
  reference: string,
  state: StateInRing,
): HostId | BannedNode | OperatorRefusal {
  const matches = findPresentOrDeparted(
    listKnownNodes(state),
    state.current.record.banned,
    reference,
  )
  const ban = matches.find((node) => 'as' in node)
  if (ban === undefined) return resolveRingMember(reference, state)
  const only = selectOnlyMatch(matches, reference)
  return isRefusal(only) ? only : ban
}
