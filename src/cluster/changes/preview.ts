/**
 * Evaluates a change against the current record without submitting it, for early rejections and dry
 * runs. Computes the outcome, what the change would wait for, the resulting ownership, and the data
 * to be streamed.
 */
import { advise, type Advice, type AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import { ownershipOf } from '../../ring/ownership.js'
import { placed, type Placement } from '../../ring/placement.js'
import { flowsOf, nodesOf, type Flow } from '../../ring/plan.js'
import { simple } from '../../ring/replication.js'
import type { Ring } from '../../ring/ring.js'
import { transfer } from '../../ring/transfer.js'
import { intentOf, type RingChange } from '../intent.js'
import { ALL_VOTE } from '../plan/committee.js'
import { refillsOf } from '../plan/footprint.js'
import { changesOf, replicationAfter, ringAfter, ringAfterMove, ringOf } from '../plan/layout.js'
import { acksOf, NO_INPUTS, planned, type Blocked, type Planned } from '../plan/plan.js'
import { newcomersOf, missingFor, isIrrevocable } from '../plan/stages.js'
import { command, type RequestVerdict } from '../plan/step.js'
import { hasFeature } from '../record/features.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import {
  hasVote,
  majority,
  memberOf,
  listNames,
  nameIn,
  type Move,
  type RecordKeyspace,
  type RecordMember,
  type RingRecord,
  votersOf,
} from '../record/record.js'
import { recoverySteps } from '../recovery-advice.js'
import type { PlanReason } from '../record/reason.js'
import { describeWait } from '../plan/waiting.js'

type IsAway = (hostId: HostId) => boolean

export type Preview =
  /** The change would be applied, resulting in `record`. */
  | {
      readonly kind: 'done'
      readonly record: RingRecord
      readonly why: string
      readonly reason: PlanReason
    }
  /**
   * The change would wait. Advice lists what an operator can do; without it, the change eventually
   * starts by itself.
   */
  | (Partial<Advice> & {
      readonly kind: 'waits'
      readonly why: string
      readonly reason?: Blocked['reason']
    })
  | Exclude<RequestVerdict, { kind: 'done' | 'waits' }>

/**
 * Runs the planner on a single change and returns the outcome.
 * @param isAway whether a member is down or gone; by default all members count as up
 * @param isMute whether a member has stopped voting; see `missingFor`
 */
export function preview(
  current: EncodedRecord,
  wish: RingChange,
  author: HostId,
  isAway: IsAway = () => false,
  isMute?: IsAway,
): Preview {
  const { epoch } = current.record
  const asked = meaningOf(wish, current.record).map((each) => intentOf(author, epoch, 0, each))
  const intents = [...asked].sort((a, b) => (a.id < b.id ? -1 : 1))
  const next = planned(current, { ...NO_INPUTS, intents })
  const [stranded] = strandedIn(current.record, next, isAway, isMute)
  if (stranded !== undefined) return waiting(stranded)
  const taken = next.kind === 'next' ? next.taken : []
  const verdicts: Extract<RequestVerdict, { kind: 'done' }>[] = []
  for (const { id } of asked) {
    const verdict = taken.find(({ intent }) => intent.id === id)?.verdict
    if (verdict !== undefined && verdict.kind !== 'done') return verdict
    if (verdict !== undefined) verdicts.push(verdict)
  }
  const last = verdicts.at(-1)
  if (next.kind === 'nothing' || last === undefined)
    return waiting(next.blocked.find(({ id }) => asked.some((intent) => intent.id === id)))
  const why = verdicts.map((each) => each.why).join('; ')
  return { kind: 'done', record: next.record, why, reason: last.reason }
}

function waiting(blocked: Blocked | undefined): Preview {
  const { why = 'other changes are queued before it', reason, steps = [] } = blocked ?? {}
  return { kind: 'waits', why, reason, ...(steps.length > 0 && advise(...steps)) }
}

/**
 * Rewrites a change that targets a joining node, which holds no data yet. Removing such a node
 * means cancelling its join. Replacing it means cancelling its join and letting the new node take
 * over its goal: to join, or to replace a third node.
 *
 * @returns the changes to request, in order; just the original change if it targets no joining node
 */
export function meaningOf(wish: RingChange, record: RingRecord): readonly RingChange[] {
  switch (wish.kind) {
    case 'remove': {
      const moves = new Set(wish.hostIds.flatMap((hostId) => joinOf(record, hostId) ?? []))
      if (moves.size === 0) return [wish]
      // After `prepare`, a rollback has a barrier that waits for the joining node, unless that node
      // is removed too.
      const isLosing = wish.loseData && hasFeature(record.features, 'removalDuringMovement')
      const hostIds = wish.hostIds.filter((hostId) => {
        const stage = joinOf(record, hostId)?.stage
        return stage === undefined || (isLosing && stage !== 'prepare')
      })
      const cancels = [...moves]
        .filter(({ stage }) => stage !== 'back' || !isLosing)
        .map(({ id }) => ({ kind: 'cancel', move: id }) as const)
      return hostIds.length === 0 ? cancels : [...cancels, { ...wish, hostIds }]
    }
    case 'replace': {
      const move = joinOf(record, wish.hostId)
      if (move === undefined) return [wish]
      const [old = ''] = move.by === '' ? [] : move.nodes
      const comes: RingChange =
        old === '' ? { kind: 'join', who: wish.by } : { ...wish, hostId: old }
      return [{ kind: 'cancel', move: move.id }, comes]
    }
    default:
      return [wish]
  }
}

/**
 * Returns the movement that brings a joining member into the ring, or undefined if the member is
 * not joining.
 */
export function joinOf(record: RingRecord, hostId: HostId): Move | undefined {
  if (memberOf(record, hostId)?.state !== 'joining') return undefined
  return record.moves.find((move) => newcomersOf(move).includes(hostId))
}

// ---- What a change would wait for ----

type NextRecord = Extract<Planned, { kind: 'next' }>

/**
 * Returns the changes in a plan that must wait for absent nodes, with advice. The planner ignores
 * liveness, so proposers and voters also run this check and start none of these changes.
 *
 * @param isMute whether a member has stopped voting; see `missingFor`
 */
export function strandedIn(
  record: RingRecord,
  planned: Planned,
  isAway: IsAway,
  isMute: IsAway = () => false,
): Blocked[] {
  if (planned.kind === 'nothing') return []
  const unending = movesThatCannotEnd(record, planned, isAway, isMute)
  return unending.length > 0 ? unending : changesThatFreeze(record, planned, isAway, isMute)
}

/**
 * Returns the changes after which fewer than a majority of the voters would be up. The ring could
 * then not even remove its dead members.
 */
function changesThatFreeze(
  record: RingRecord,
  planned: NextRecord,
  isAway: IsAway,
  isMute: IsAway,
): Blocked[] {
  const lacking = (voters: readonly RecordMember[]): HostId[] => {
    const unable = voters.map(({ hostId }) => hostId).filter((id) => isAway(id) || isMute(id))
    return voters.length - unable.length < majority(voters.length) ? unable : []
  }
  return planned.taken.flatMap(({ intent: { id, wish }, verdict }): Blocked[] => {
    if (verdict.kind !== 'done') return []
    const missing = lacking(votersAfter(wish, record, planned.record, isAway))
    // A ring that has already lost its quorum reports that separately.
    if (missing.length === 0 || lacking(votersOf(record)).length > 0) return []
    const down = missing.filter(isAway)
    const nodes = listNames(planned.record, missing)
    const reason = {
      code: 'wait.voter-quorum',
      nodes,
      areDown: down.length === missing.length,
    } as const
    const advice = down.length === 0 ? SEE_DISK : whatToDo(record, down, planned.record)
    return [{ id, why: describeWait(reason), reason, missing, ...advice }]
  })
}

/**
 * Returns the voters after a change has completed, or none if the change cannot cost the majority.
 * Those that can are a leave, the join of a node that is down, and a switch between a voter
 * committee and all members voting.
 */
function votersAfter(
  wish: RingChange,
  before: RingRecord,
  after: RingRecord,
  isAway: IsAway,
): readonly RecordMember[] {
  const hadCommittee = before.committee.length > 0
  const seatsCommittee = !hadCommittee && after.committee.length > 0
  if (wish.kind === 'join') return seatsCommittee || isAway(wish.who.hostId) ? votersOf(after) : []
  const { kind } = wish
  if (kind !== 'leave' && !(kind === 'remove' && hadCommittee)) return []
  const going = new Set(
    after.moves.flatMap((move) => (['leave', 'remove'].includes(move.kind) ? move.nodes : [])),
  )
  const able = after.members.filter(hasVote)
  if (able.filter(({ hostId }) => !going.has(hostId)).length > ALL_VOTE) return votersOf(after)
  // A leave may complete before the removal of dead members does.
  return able.filter(({ hostId }) => !going.has(hostId) || (kind === 'leave' && isAway(hostId)))
}

/** Returns the movements that a plan starts but that could not complete because of absent nodes. */
function movesThatCannotEnd(
  record: RingRecord,
  planned: NextRecord,
  isAway: IsAway,
  isMute: IsAway,
): Blocked[] {
  const known = new Set(record.moves.map(({ id }) => id))
  return planned.record.moves.flatMap((move): Blocked[] => {
    if (known.has(move.id)) return []
    const missing = missingFor(planned.record, move, isAway, acksOf(NO_INPUTS), isMute)
    if (missing.length === 0) return []
    const mute = missing.filter((hostId) => !isAway(hostId))
    const isMuted = mute.length > 0
    const reason = {
      code: isMuted ? 'wait.unusable-disks' : 'wait.nodes-down',
      nodes: listNames(planned.record, isMuted ? mute : missing),
    } as const
    const advice = isMuted ? SEE_DISK : whatToDo(record, missing, planned.record)
    return [{ id: move.id, why: describeWait(reason), reason, missing, ...advice }]
  })
}

/** Adds advice to a blocked change that waits for absent nodes. */
export function withAdvice(hold: Blocked, record: RingRecord, isAway: IsAway): Blocked {
  const missing = hold.missing.filter(isAway)
  if (missing.length === 0 || hold.steps !== undefined) return hold
  const isFinal = record.moves.some((move) => move.id === hold.id && isIrrevocable(record, move))
  return { ...hold, ...advise(...recoverySteps(record, missing, isFinal ? 'majority' : 'nothing')) }
}

/** Refers to `doctor`, because a full disk and a stale disk need different fixes. */
const SEE_DISK = advise(command('for the cause and the fix', 'doctor'))

/**
 * Returns advice about absent nodes. A node that the change itself adds is not a member yet, so the
 * only advice is to start it.
 */
function whatToDo(record: RingRecord, missing: readonly HostId[], by: RingRecord): Advice {
  const steps = recoverySteps(record, missing)
  const start: AdvisedStep = { do: 'start', nodes: missing.map((hostId) => nameIn(by, hostId)) }
  return advise(...(steps.length === 0 ? [start] : steps))
}

// ---- Dry-run figures ----

export interface ChangePreview {
  readonly epoch: number
  /** How many records the change takes: one, or three if data moves. */
  readonly commits: number
  readonly nodes: readonly {
    readonly name: string
    readonly hostId: string
    /** Primary ownership of the ring, 0..1; null if the node is not in the ring. */
    readonly before: number | null
    readonly after: number | null
  }[]
  readonly copies: readonly {
    readonly keyspace: string
    /** Data streamed, as a fraction of the keyspace: 1 is one full replica. */
    readonly moved: number
    readonly flows: readonly CopyFlow[]
  }[]
  /** Total bytes streamed, estimated from the nodes' loads; null if a node publishes no load. */
  readonly bytes: number | null
}

export interface CopyFlow {
  /**
   * The source node's name; `nobody` if no replica is left; `replicas` for a refill, which merges
   * several.
   */
  readonly from: string
  readonly to: string
  readonly share: number
  readonly bytes: number | null
}

type Copied = Omit<CopyFlow, 'bytes'>

/**
 * Computes the ownership and streaming figures for a dry run.
 * @param loads the data size in bytes that each node publishes
 */
export function changePreview(
  before: RingRecord,
  after: RingRecord,
  loads: ReadonlyMap<HostId, number>,
): ChangePreview {
  const fresh = after.moves.filter(({ id }) => before.moves.every((move) => move.id !== id))
  const ring = ringAfterAll(after, fresh)
  const name = (hostId: string): string => nameIn(after, hostId)
  const nodes = nodesOf(placed(ringOf(before), simple(1)), placed(ring, simple(1)))
  const plans = after.keyspaces.map((keyspace) => {
    const replication = fresh.reduce(
      (held, move) => replicationAfter(move, { ...keyspace, replication: held }),
      keyspace.replication,
    )
    const old = placed(ringOf(before), keyspace.replication)
    return { keyspace, old, flows: flowsOf(transfer(old, placed(ring, replication))) }
  })
  const weight = weightOf(plans, loads)
  const bytesOf = (share: number): number | null => weight && Math.round(share * weight)
  const copies = plans.map(({ keyspace, flows: direct }) => {
    const copied = [
      ...direct.map((flow) => named(flow, name)),
      ...refillFlows(after, fresh, keyspace, name),
    ]
    const moved = copied.reduce((sum, { share }) => sum + share, 0)
    const flows = copied.map((flow) => ({ ...flow, bytes: bytesOf(flow.share) }))
    return { keyspace: keyspace.name, moved, flows }
  })
  return {
    epoch: after.epoch,
    commits: fresh.length > 0 ? 3 : 1,
    nodes: nodes.map(({ member, before: old, after: next }) => ({
      name: name(member.id),
      hostId: member.id,
      before: old?.primary ?? null,
      after: next?.primary ?? null,
    })),
    copies,
    bytes: bytesOf(copies.reduce((sum, { moved }) => sum + moved, 0)),
  }
}

function ringAfterAll(record: RingRecord, moves: readonly Move[]): Ring {
  const [first, ...others] = moves
  if (first === undefined) return ringOf(record)
  const ring = ringAfterMove(record, first)
  return others.reduce((held, move) => ringAfter(held, changesOf(record, move)), ring)
}

function named({ from, to, share }: Flow, name: (hostId: HostId) => string): Copied {
  return { from: from === undefined ? 'nobody' : name(from.id), to: name(to.id), share }
}

/**
 * Returns one flow per replica that keeps its range but streams the writes that it may have missed.
 */
function refillFlows(
  after: RingRecord,
  fresh: readonly Move[],
  keyspace: RecordKeyspace,
  name: (hostId: HostId) => string,
): Copied[] {
  const shares = new Map<HostId, number>()
  for (const move of fresh)
    for (const { target, share } of refillsOf(after, move, keyspace))
      shares.set(target.id, (shares.get(target.id) ?? 0) + share)
  return [...shares].map(([to, share]) => ({ from: 'replicas', to: name(to), share }))
}

/**
 * Estimates the bytes in one full replica of a keyspace. Assumes that all keyspaces have the same
 * size, since nodes publish only a total load. Null if no node owns data, or an owner publishes no
 * load.
 */
function weightOf(
  plans: readonly { readonly old: Placement }[],
  loads: ReadonlyMap<HostId, number>,
): number | null {
  const held = new Map<HostId, number>()
  for (const { old } of plans) {
    const { effective } = ownershipOf(old)
    old.ring.members.forEach(({ id }, i) => {
      held.set(id, (held.get(id) ?? 0) + (effective[i] ?? 0))
    })
  }
  let [copies, bytes] = [0, 0]
  for (const [hostId, share] of held) {
    const load = loads.get(hostId)
    if (share > 0 && load === undefined) return null
    copies += share
    bytes += load ?? 0
  }
  return copies === 0 ? null : bytes / copies
}
