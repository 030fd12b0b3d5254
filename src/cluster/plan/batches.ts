/**
 * Plans several joins, or several leaves, as one range movement, so that each range is streamed
 * once, straight to its final replicas. `stages.ts` advances a batch like any other movement.
 *
 * A batch runs alone. It would overlap with most other movements anyway, and the planner can then
 * tell that a change must wait without allocating tokens or comparing ranges.
 */
import { encodeUtf8 } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { allocateBatchTokens } from '../../ring/allocate-batch.js'
import type { ChangeRequest, JoiningNode } from '../change-request.js'
import { digestHex } from '../record/digest.js'
import { getNodeName, type Move, type RingRecord } from '../record/record.js'
import type { PlanReason } from '../record/reason.js'
import {
  getAllocationReplication,
  getAllocationRules,
  getRingWithJoiners,
  toRingMember,
} from './layout.js'
import {
  checkAdmission,
  checkDatacenterName,
  checkDecommission,
  createJoiningMember,
  createMove,
} from './membership.js'
import { checkListLimits, checkTokensFit } from './record-size.js'
import { withMembers, withMemberState } from './move-effects.js'
import { beginMove, checkLastReplica, deferBatch, type MoveStart } from './stages.js'
import { acceptChange, type RequestDecision } from './step.js'

/**
 * Decisions by request ID. All accepted requests share one record. The planner decides a request
 * that is missing here by itself.
 */
export type BatchDecisions = ReadonlyMap<string, RequestDecision>

/** A request for one node to join or leave. */
interface NodeRequest {
  readonly id: string
  readonly hostId: HostId
}

interface JoinRequest extends NodeRequest {
  readonly joiner: JoiningNode
}

const NO_DECISIONS: BatchDecisions = new Map()
const BATCH_ID_DIGITS = 16

/** Whether a request may share a movement with others of its kind. */
export function isBatchable({ change }: ChangeRequest, record: RingRecord): boolean {
  // A tie-breaker joins without a movement. Without keyspaces, leaves never wait for each other.
  if (change.kind === 'join') return change.who.tokens > 0
  return change.kind === 'leave' && record.keyspaces.length > 0
}

/**
 * @param requests batchable requests of one kind, in plan order
 * @param seed the digest of the parent record
 */
export function planBatch(
  record: RingRecord,
  requests: readonly ChangeRequest[],
  seed: string,
): BatchDecisions {
  return requests[0]?.change.kind === 'join'
    ? planJoins(record, requests, seed)
    : planLeaves(record, requests)
}

function planJoins(
  record: RingRecord,
  requests: readonly ChangeRequest[],
  seed: string,
): BatchDecisions {
  const admitted = new Map<HostId, JoinRequest>()
  const datacenters = new Set(record.members.map(({ dc }) => dc))
  for (const { id, change } of requests) {
    if (change.kind !== 'join' || admitted.has(change.who.hostId)) continue
    const { who: joiner } = change
    const problem = checkAdmission(record, joiner) ?? checkDatacenterName(joiner, [...datacenters])
    if (problem !== undefined) continue
    admitted.set(joiner.hostId, { id, hostId: joiner.hostId, joiner })
    datacenters.add(joiner.dc)
  }
  return startLargestBatch(record, [...admitted.values()], (joins) =>
    startJoins(record, joins, seed),
  )
}

function startJoins(
  record: RingRecord,
  joins: readonly JoinRequest[],
  seed: string,
): BatchDecisions | undefined {
  const members = joins.map(({ joiner }) => createJoiningMember(joiner))
  const withJoiners = withMembers(record, members)
  const tokenCount = joins.reduce((sum, { joiner }) => sum + joiner.tokens, 0)
  if (checkTokensFit(withJoiners, tokenCount) !== undefined) return undefined
  const assignments = allocateBatchTokens(
    getRingWithJoiners(record),
    getAllocationReplication(withJoiners, []),
    joins.map(({ joiner }) => {
      return { joiner: toRingMember(createJoiningMember(joiner)), count: joiner.tokens }
    }),
    seed,
    getAllocationRules(record.features),
  )
  const tokens = assignments.map(({ id, tokens }) => ({ hostId: id, tokens }))
  const move = { ...createBatch(record, 'join', joins), tokens }
  return startBatch(withJoiners, move, joins, ({ joiner }, start) => {
    return { code: 'join.started', node: joiner.name, tokens: joiner.tokens, start }
  })
}

/** Checks each leave as if the earlier ones had completed, so that enough nodes and racks stay. */
function planLeaves(record: RingRecord, requests: readonly ChangeRequest[]): BatchDecisions {
  const leaves: NodeRequest[] = []
  const rejections = new Map<string, RequestDecision>()
  let remaining = record
  for (const { id, change } of requests) {
    if (change.kind !== 'leave') continue
    const { hostId, force } = change
    const problem =
      checkDecommission(remaining, id, hostId, force) ??
      (force ? checkLastReplica(remaining, createMove(record, id, 'leave', [hostId])) : undefined)
    if (problem?.kind === 'refused') rejections.set(id, problem)
    if (problem !== undefined) continue
    leaves.push({ id, hostId })
    remaining = { ...record, members: remaining.members.filter((it) => it.hostId !== hostId) }
  }
  const decisions = startLargestBatch(record, leaves, (some) => {
    const move = createBatch(record, 'leave', some)
    const leaving = withMemberState(record, move.nodes, 'leaving')
    return startBatch(leaving, move, some, ({ hostId }, start) => {
      return { code: 'leave.started', node: getNodeName(record, hostId), start }
    })
  })
  // While another movement is in progress, it is not known yet which nodes will stay.
  return record.moves.length > 0 ? decisions : new Map([...decisions, ...rejections])
}

/**
 * Starts a batch of all requests, or of their first half if the record has no space for all. A
 * single request needs no batch.
 *
 * @param start returns undefined if the batch is impossible
 */
function startLargestBatch<Request extends NodeRequest>(
  record: RingRecord,
  requests: readonly Request[],
  start: (requests: readonly Request[]) => BatchDecisions | undefined,
): BatchDecisions {
  if (requests.length < 2) return NO_DECISIONS
  const wait = deferBatch(record)
  if (wait !== undefined) return new Map(requests.map(({ id }) => [id, wait]))
  const firstHalf = requests.slice(0, Math.floor(requests.length / 2))
  return start(requests) ?? startLargestBatch(record, firstHalf, start)
}

function startBatch<Request extends NodeRequest>(
  record: RingRecord,
  move: Move,
  requests: readonly Request[],
  explain: (request: Request, start: MoveStart) => PlanReason,
): BatchDecisions | undefined {
  const started = beginMove(record, move)
  if ('kind' in started || checkListLimits(started.record) !== undefined) return undefined
  return new Map(
    requests.map((request) => [
      request.id,
      acceptChange(started.record, explain(request, started.start)),
    ]),
  )
}

/** A batch has an ID of its own, because it outlives any part that is cancelled. */
function createBatch(
  record: RingRecord,
  kind: 'join' | 'leave',
  requests: readonly NodeRequest[],
): Move {
  const parts = requests
    .map(({ id, hostId }) => ({ id, hostId, isCancelled: false }))
    .sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  const id = digestHex(encodeUtf8(parts.map((part) => part.id).join())).slice(0, BATCH_ID_DIGITS)
  const nodes = parts.map(({ hostId }) => hostId)
  return { ...createMove(record, id, kind, nodes), batch: { parts, withdrawn: [] } }
}
