/**
 * Plans several joins, or several leaves, as one range movement, so that each range is streamed
 * once, straight to its final replicas. `stages.ts` advances a batch like any other movement.
 *
 * A batch runs alone. It would overlap with most other movements anyway, and the planner can then
 * tell that a change must wait without allocating tokens or comparing ranges.
 */
import { BoundedMap } from '../../base/bounded-map.js'
import { getOrCompute } from '../../base/cache.js'
import { encodeUtf8 } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { BatchAllocation } from '../../ring/allocate-batch.js'
import type { ChangeRequest, JoiningNode } from '../change-request.js'
import { digestHex } from '../record/digest.js'
import type { EncodedRecord } from '../record/record-codec.js'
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
/** A batch takes a few tens of milliseconds at most if its tokens times the ring's are within this. */
const MAX_CHEAP_BATCH_COST = 32 * 1024
/** Limit per record. Voters that know of different requests propose different batches. */
export const MAX_CACHED_ALLOCATIONS = 16

/** By record, then by the IDs of the joins. A record has only one parent, and so only one seed. */
const allocationCache = new WeakMap<RingRecord, BoundedMap<string, BatchAllocation>>()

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
    ? startLargestBatch(record, admitJoins(record, requests), (joins) =>
        startJoins(record, joins, seed),
      )
    : planLeaves(record, requests)
}

/** Returns the joins among the requests if their batch takes long to plan, and otherwise none. */
export function findCostlyJoins(
  { members }: RingRecord,
  requests: readonly ChangeRequest[],
): readonly ChangeRequest[] {
  const countTokens = ({ change }: ChangeRequest): number =>
    change.kind === 'join' ? change.who.tokens : 0
  const joins = requests.filter((request) => countTokens(request) > 0)
  if (joins.length < 2) return []
  const newTokens = joins.reduce((sum, join) => sum + countTokens(join), 0)
  const ringTokens = members.reduce((sum, { tokens }) => sum + tokens.length, newTokens)
  return newTokens * ringTokens > MAX_CHEAP_BATCH_COST ? joins : []
}

/**
 * Allocates the tokens for the first nodes of a batch, so that its plan finds them in the cache.
 * @param requests batchable joins, in plan order
 */
export function allocateAhead(
  { record, digest }: EncodedRecord,
  requests: readonly ChangeRequest[],
  nodes: number,
): void {
  const joins = admitJoins(record, requests)
  if (joins.length > 1) getAllocation(record, joins, digest).advanceTo(nodes)
}

function getAllocation(
  record: RingRecord,
  joins: readonly JoinRequest[],
  seed: string,
): BatchAllocation {
  const byJoins = getOrCompute(
    allocationCache,
    record,
    () => new BoundedMap(MAX_CACHED_ALLOCATIONS),
  )
  return getOrCompute(byJoins, joins.map(({ id }) => id).join(), () => {
    const members = joins.map(({ joiner }) => createJoiningMember(joiner))
    return new BatchAllocation(
      getRingWithJoiners(record),
      getAllocationReplication(withMembers(record, members), []),
      joins.map(({ joiner }) => {
        return { joiner: toRingMember(createJoiningMember(joiner)), count: joiner.tokens }
      }),
      seed,
      getAllocationRules(record.features),
    )
  })
}

function admitJoins(
  record: RingRecord,
  requests: readonly ChangeRequest[],
): readonly JoinRequest[] {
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
  return [...admitted.values()]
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
  const assignments = getAllocation(record, joins, seed).finish()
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
