/** Splits the body of `POST /v1/changes` into what was requested before, and what is still needed. */
import type { RingChange } from '../cluster/change-request.ts'
import {
  findJoinerReplacement,
  findRepetition,
  type Repetition,
} from '../cluster/changes/requests/repeated-change.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import { findRingMember, type BannedNode } from '../cluster/record/record.ts'
import type { HostId } from '../gossip/identity.ts'
import { findMatchingNodes } from '../gossip/member-status.ts'
import { findPresentOrDeparted } from '../reports/departed-nodes.ts'
import { getDepartureState, type DepartureState } from '../reports/departure-state.ts'
import { toRingChange, type ParsedChangeBody } from './change-input.ts'
import { errorResponse } from '../agent/api/error-response.ts'
import { HttpResponse } from '../agent/api/http-response.ts'
import {
  AMBIGUOUS_CHANGE_STATUS,
  listKnownNodes,
  resolveRingMember,
  selectOnlyMatch,
} from './resolve-node.ts'
import type { ApiSources } from '../agent/api/sources.ts'

export type RepeatableBody = Exclude<ParsedChangeBody, { kind: 'found' | 'forget' | 'cancel' }>
type BodyOf<Kind> = Extract<RepeatableBody, { kind: Kind }>

export interface ChangeNeed {
  /** One entry for the change, or for each of its nodes, that is not part of `needed`. */
  readonly repeated: readonly Exclude<Repetition, { kind: 'new' }>[]
  /** What remains to be requested. */
  readonly needed?: RepeatableBody
}

export function assessNeed(
  body: RepeatableBody,
  current: EncodedRecord,
  sources: ApiSources,
): ChangeNeed | HttpResponse {
  if (body.kind === 'remove' || (body.kind === 'leave' && body.to === undefined))
    return assessDepartures(body, current, sources)
  const repetition =
    body.kind === 'replace' || body.kind === 'leave'
      ? assessSuccession(body, current, sources)
      : assessChange(body, current, sources)
  if (repetition instanceof HttpResponse) return repetition
  return repetition.kind === 'new' ? { repeated: [], needed: body } : { repeated: [repetition] }
}

function assessChange(
  body: RepeatableBody,
  current: EncodedRecord,
  sources: ApiSources,
): Repetition | HttpResponse {
  const change = toRingChange(body, sources, current.record)
  if (change instanceof HttpResponse) return change
  return findRepetition(change, current, sources.ring().pendingRequests)
}

/** Judges each node by itself, because some may have left while others have not begun to. */
function assessDepartures(
  body: BodyOf<'leave' | 'remove'>,
  current: EncodedRecord,
  sources: ApiSources,
): ChangeNeed | HttpResponse {
  const references = body.kind === 'leave' ? listLeavers(body) : body.nodes
  if (references instanceof HttpResponse) return references
  const { pendingRequests, history } = sources.ring()
  const toChange = (hostId: HostId): RingChange =>
    body.kind === 'leave'
      ? { kind: 'leave', hostId, force: body.force }
      : { kind: 'remove', hostIds: [hostId], loseData: body.acceptDataLoss }
  const byReference = new Map<string, Repetition>()
  for (const reference of references) {
    const target = resolveMemberOrBan(reference, current, sources)
    if (target instanceof HttpResponse) return target
    byReference.set(
      reference,
      typeof target === 'string'
        ? findRepetition(toChange(target), current, pendingRequests)
        : toRepetition(getDepartureState(body.kind, target, history)),
    )
  }
  const repeated = [...byReference.values()].filter((each) => each.kind !== 'new')
  if (repeated.length === byReference.size) return { repeated }
  if (repeated.length === 0) return { repeated, needed: body }
  // A waiting removal may be blocked by the other dead nodes, so all are requested together.
  const isNeeded = ({ kind }: Repetition): boolean =>
    kind === 'new' || (kind === 'waiting' && body.kind === 'remove')
  const nodes = [...byReference].flatMap(([reference, each]) => (isNeeded(each) ? reference : []))
  return { repeated: repeated.filter((each) => !isNeeded(each)), needed: { ...body, nodes } }
}

/** The node must be named: behind a load balancer, each repeat would retire another agent. */
function listLeavers({ node, nodes }: BodyOf<'leave'>): readonly string[] | HttpResponse {
  if (node !== undefined && nodes === undefined) return [node]
  if (node === undefined && nodes !== undefined) return nodes
  const message = 'With ifNeeded, a decommission must name its nodes.'
  return errorResponse(400, 'change.malformed', message, 'Set either node or nodes.')
}

/** Assesses a replacement, or a decommission that names its successor. */
function assessSuccession(
  body: BodyOf<'replace' | 'leave'>,
  current: EncodedRecord,
  sources: ApiSources,
): Repetition | HttpResponse {
  if (body.node === undefined || 'nodes' in body)
    return errorResponse(
      400,
      'change.malformed',
      'With ifNeeded, to needs the field node.',
      'Set only node.',
    )
  const target = resolveMemberOrBan(body.node, current, sources)
  if (target instanceof HttpResponse) return target
  const reference = body.kind === 'replace' ? body.by : (body.to ?? '')
  const { pendingRequests, history } = sources.ring()
  const old = typeof target === 'string' ? target : target.hostId
  const named = findMatchingNodes(listKnownNodes(sources), reference).filter(
    ({ hostId }) => hostId !== old,
  )
  if (body.kind === 'replace') {
    const isNamed = (hostId: HostId): boolean => named.some((node) => node.hostId === hostId)
    const repetition = findJoinerReplacement(old, isNamed, current.record, pendingRequests)
    if (repetition !== undefined) return repetition
  }
  const [successor] = named.flatMap(({ hostId, address }) => {
    const member = findRingMember(current.record, hostId)
    return member === undefined ? [] : { ...member, address, tokens: member.tokens.length }
  })
  if (typeof target !== 'string') {
    const node = { name: reference, hostId: successor?.hostId }
    return toRepetition(getDepartureState(body.kind, target, history, node))
  }
  // The successor becomes a member when the movement starts, and `toRingChange` then rejects it.
  if (successor === undefined) return assessChange(body, current, sources)
  const change: RingChange =
    body.kind === 'replace'
      ? { kind: 'replace', hostId: target, by: successor, loseData: body.acceptDataLoss }
      : { kind: 'leave', hostId: target, to: successor, force: body.force }
  return findRepetition(change, current, pendingRequests)
}

function toRepetition({ state, why }: DepartureState): Repetition {
  return { kind: state === 'done' ? 'holds' : 'conflict', why }
}

/** Returns the host ID of a member, or the ban of a node that has departed. */
function resolveMemberOrBan(
  reference: string,
  { record }: EncodedRecord,
  sources: ApiSources,
): HostId | BannedNode | HttpResponse {
  const matches = findPresentOrDeparted(listKnownNodes(sources), record.banned, reference)
  const ban = matches.find((node) => 'as' in node)
  if (ban === undefined) return resolveRingMember(reference, sources)
  const only = selectOnlyMatch(matches, reference, AMBIGUOUS_CHANGE_STATUS)
  return only instanceof HttpResponse ? only : ban
}
