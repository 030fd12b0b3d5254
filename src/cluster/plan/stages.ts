/**
 * The stages of a range movement, from its start to its completion or rollback.
 *
 * A movement that affects no data completes immediately. One that shares a range with a running
 * movement waits for that to end. If some parts of a batch are cancelled, the batch rolls back like
 * any other movement, and at once starts again without them. Its targets keep what they have
 * streamed (see `changes/batch-streams.ts`).
 *
 * Nodes in adjacent stages can safely serve side by side; nodes two stages apart cannot. Each step
 * therefore waits at a barrier until majorities of the old and the new replicas have applied the
 * current stage. At most two stages can then complete a request at any moment (as in F1's schema
 * change, VLDB 2013; a model in the test suite shows what breaks without this barrier).
 */
import type { Token } from '../../ring/token.js'
import { getLastStreamId, splitMove } from '../record/batch.js'
import {
  listNodeNames,
  majority,
  findRingMember,
  getNodeName,
  formatNodeNames,
  type BannedNode,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import {
  getAffectedReplicas,
  losesLastReplica,
  type ReplicaGroup,
  findConflictingMoves,
} from './affected-ranges.js'
import { getLockHandoverId } from './lock-voter-reports.js'
import { isNeededForLocks } from './lock-voters.js'
import {
  getRingChanges,
  replicationAfter,
  listReplications,
  ringAfterMove,
  getTokenRing,
} from './layout.js'
import { excuseRemoteReplicas } from './local-replacement.js'
import { checkAcksFit } from './record-size.js'
import { listRecoverySteps, listStepsForBlockedReplacement } from '../recovery-advice.js'
import {
  createCommandStep,
  acceptChange,
  NO_ABANDONED_NODES,
  rejectWithReason,
  deferChange,
  type AckLookup,
  type AbandonedNodes,
  type PlanStep,
  type PlannerRejection,
  type RequestDecision,
} from './step.js'
import type { HostId } from '../../gossip/identity.js'
import type { MoveValues } from '../record/reason-text.js'
import type { PlanReason } from '../record/reason.js'
import type { WaitReason } from './wait-reasons.js'

// ---- Starting a movement ----

/** Limited because each movement lists its tokens in the record, which must fit into one frame. */
export const MAX_CONCURRENT_MOVES = 64

/** How a movement begins: it streams, completes at once, or only waits for the lock handover. */
export type MoveStart = 'streaming' | 'immediate' | 'lock-handover'

/**
 * Starts a movement, or completes it immediately if no data moves. May instead reject it or make it
 * wait.
 * @param record the record with the movement's members already in their transitional states
 * @param explain returns the reason to record, depending on how the movement starts
 */
export function startMove(
  record: RingRecord,
  move: Move,
  explain: (start: MoveStart) => PlanReason,
): RequestDecision {
  const wait = deferWhateverRanges(record)
  if (wait !== undefined) return wait
  const blocking = findBlockingMove(record, move)
  if (blocking !== undefined) return deferForOverlap(record, blocking)
  const started = beginMove(record, move)
  return 'kind' in started ? started : acceptChange(started.record, explain(started.start))
}

/**
 * Returns why no movement can start now, whichever ranges it would affect. This costs nothing, so
 * the planner asks before it allocates tokens.
 */
export function deferWhateverRanges(record: RingRecord): RequestDecision | undefined {
  if (record.moves.length >= MAX_CONCURRENT_MOVES)
    return deferChange({ code: 'wait.move-limit', limit: MAX_CONCURRENT_MOVES })
  const [first] = record.moves
  if (first?.batch !== undefined) return deferUntilEnd(record, first)
  // A replication change affects every range of its keyspace, and so runs alone too.
  return first !== undefined && first.alters !== null ? deferForOverlap(record, first) : undefined
}

/** Returns why a batch cannot start now. One without data to move completes at once. */
export function deferBatch(record: RingRecord): RequestDecision | undefined {
  const [first] = record.moves
  if (first === undefined || record.keyspaces.length === 0) return deferWhateverRanges(record)
  return deferUntilEnd(record, first)
}

function deferUntilEnd(record: RingRecord, move: Move): RequestDecision {
  return deferChange({ code: 'wait.move-in-progress', move: getMoveValues(record, move) }, move.id)
}

function deferForOverlap(record: RingRecord, move: Move): RequestDecision {
  const { id } = move
  return deferChange({ code: 'wait.overlapping-move', id, move: getMoveValues(record, move) }, id)
}

/** Like `startMove`, for a movement that is known not to wait for any other. */
export function beginMove(
  record: RingRecord,
  move: Move,
): { readonly record: RingRecord; readonly start: MoveStart } | PlannerRejection {
  const lastReplicaRejection = checkLastReplica(record, move)
  if (lastReplicaRejection !== undefined) return lastReplicaRejection
  const { targets, participants, oldGroups } = getAffectedReplicas(record, move)
  const lost = findGroupsWithoutQuorum(record, move)
  if (lost.length > 0) {
    const [first = []] = lost.sort((a, b) => (a.join() < b.join() ? -1 : 1))
    // With one or two replicas, the lost node may have held the only replica of a row.
    const mayLoseLastReplica = lost.some((group) => group.length <= 2)
    return rejectWithReason(
      { code: 'move.no-quorum', replicas: listNodeNames(record, first) },
      ...(move.kind === 'replace'
        ? listStepsForBlockedReplacement(record, move)
        : listRecoverySteps(record, move.nodes, mayLoseLastReplica ? 'last copies' : 'majority')),
    )
  }
  if (targets.length === 0 && oldGroups.length === 0) {
    const hasLockVoter = move.nodes.some((hostId) => isNeededForLocks(record, hostId))
    if (move.kind !== 'leave' || !hasLockVoter)
      return { record: completeMove(record, move), start: 'immediate' }
    const last = { ...move, stage: 'read-new' as const }
    return { record: { ...record, moves: [...record.moves, last] }, start: 'lock-handover' }
  }
  const moving = { ...record, moves: [...record.moves, move] }
  const sizeRejection = checkAcksFit(moving, participants.length, targets.length)
  return sizeRejection ?? { record: moving, start: 'streaming' }
}

/**
 * Returns a rejection if a leave or a replication change would leave a keyspace without replicas,
 * losing all its rows.
 */
export function checkLastReplica(record: RingRecord, move: Move): PlannerRejection | undefined {
  if (move.kind !== 'leave' && move.kind !== 'alter') return undefined
  const emptied = record.keyspaces.find((keyspace) => losesLastReplica(record, move, keyspace))
  if (emptied === undefined) return undefined
  const { name } = emptied
  return rejectWithReason(
    { code: 'move.no-replica', keyspace: name },
    move.kind === 'alter'
      ? 'List every datacenter that should hold replicas, because an omitted one holds none'
      : `First add a node to this datacenter, or replicate ${name} to another one`,
    createCommandStep('or, if its data is no longer needed', 'keyspace', 'drop', name),
  )
}

/**
 * Returns the old replica groups that have no majority without the nodes being removed or replaced.
 * Empty if the operator has accepted data loss.
 */
export function findGroupsWithoutQuorum(record: RingRecord, move: Move): ReplicaGroup[] {
  const oldGroups = move.loseData ? [] : getAffectedReplicas(record, move).oldGroups
  return oldGroups.filter((group) => filterSurvivors(group, move).length < majority(group.length))
}

/** The values that identify a movement in a reason. */
export function getMoveValues(record: RingRecord, move: Move): MoveValues {
  const { kind, nodes, by, alters, reweights } = move
  if (reweights !== undefined)
    return {
      kind: 'reweight',
      nodes: [getNodeName(record, reweights.hostId)],
      by: '',
      keyspace: '',
    }
  const keyspace = alters?.name ?? ''
  return { kind, nodes: listNodeNames(record, nodes), by: by && getNodeName(record, by), keyspace }
}

/**
 * The `what` of a movement in API responses. Released clients compare it with `formatChangeLabel`.
 */
export function formatMoveLabel(record: RingRecord, move: Move): string {
  const names = formatNodeNames(record, move.nodes)
  if (move.reweights !== undefined) return `reweight ${getNodeName(record, move.reweights.hostId)}`
  if (move.kind === 'rebalance') return 'rebalance'
  if (move.alters !== null) return `alter ${move.alters.name}`
  return move.by === ''
    ? `${move.kind} ${names}`
    : `replace ${names} by ${getNodeName(record, move.by)}`
}

/**
 * Returns the running movement that a new one must wait for, because they share a node or a range.
 */
function findBlockingMove(record: RingRecord, move: Move): Move | undefined {
  if (record.moves.length === 0) return undefined
  // A replication change affects every range of its keyspace, so it conflicts with any other
  // movement.
  if (move.alters !== null) return record.moves[0]
  const nodes = new Set(listMoveNodes(move))
  const shared = record.moves.find((other) =>
    listMoveNodes(other).some((hostId) => nodes.has(hostId)),
  )
  if (shared !== undefined) return shared
  const moves = [...record.moves, move].map((each) => getRingChanges(record, each))
  const found = findConflictingMoves(getTokenRing(record), listReplications(record), moves)
  return found && record.moves[found[0]]
}

function listMoveNodes(move: Move): string[] {
  const changed = move.reweights === undefined ? move.tokens : [...move.tokens, move.reweights]
  return [...move.nodes, ...getJoiningHosts(move), ...changed.map(({ hostId }) => hostId)]
}

/**
 * Returns the replicas of a group that still have their data. Removed and replaced nodes count as
 * lost.
 */
export function filterSurvivors(group: readonly string[], move: Move): readonly string[] {
  const lost = move.kind === 'remove' || move.kind === 'replace'
  return lost ? group.filter((hostId) => !move.nodes.includes(hostId)) : group
}

/** Returns the record with the member added, or updated if its host ID is already there. */
export function withMember(record: RingRecord, member: RecordMember): RingRecord {
  return withMembers(record, [member])
}

export function withMembers(record: RingRecord, added: readonly RecordMember[]): RingRecord {
  const hostIds = new Set(added.map(({ hostId }) => hostId))
  const others = record.members.filter(({ hostId }) => !hostIds.has(hostId))
  const members = [...others, ...added].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  return { ...record, members }
}

export function withMemberState(
  record: RingRecord,
  hostIds: readonly string[],
  state: RecordMember['state'],
): RingRecord {
  const members = record.members.map((it) => (hostIds.includes(it.hostId) ? { ...it, state } : it))
  return { ...record, members }
}

// ---- Advancing a movement ----

/** What a movement waits for. */
export interface BarrierWait {
  readonly reason: WaitReason
  readonly missing: readonly HostId[]
}

// ANCHOR: advance
/**
 * Returns the step that takes a movement to its next stage, or what the movement is waiting for.
 */
export function advanceMove(
  record: RingRecord,
  move: Move,
  acks: AckLookup,
): PlanStep | BarrierWait {
  const waiting = checkBarrier(record, move, acks)
  if (waiting !== undefined) return waiting
  const values = getMoveValues(record, move)
  switch (move.stage) {
    case 'prepare':
      return {
        record: withStage(record, move, 'read-new'),
        reason: { code: 'move.reading-new', ...values },
      }
    case 'read-new':
      return (
        checkLockBarrier(record, move, acks) ?? {
          record: completeMove(record, move),
          reason: { code: 'move.completed', ...values },
        }
      )
    case 'back':
      return revertCancelled(record, move)
  }
}
// ANCHOR_END: advance

/**
 * Cancels a movement. In `prepare` this is immediate, since no reads go to the new replicas yet.
 * From `read-new` it passes through the stage `back` and its barrier. Returns undefined if the
 * movement is already rolling back.
 *
 * @param id the ID of the movement, or of one part of a batch
 */
export function rollBackMove(record: RingRecord, move: Move, id = move.id): PlanStep | undefined {
  const parts = splitMove(move).filter(
    (part) => (id === move.id || id === part.id) && part.stage !== 'back',
  )
  if (parts.length === 0) return undefined
  const nodes = parts.flatMap((part) => part.nodes)
  const cancelled = withCancelledParts(move, nodes)
  if (move.stage === 'prepare') return revertCancelled(record, cancelled)
  return {
    record:
      move.stage === 'back' ? withMove(record, cancelled) : withStage(record, cancelled, 'back'),
    reason: { code: 'move.reverting', ...getMoveValues(record, { ...move, nodes }) },
  }
}

function withCancelledParts(move: Move, hostIds: readonly HostId[]): Move {
  if (move.batch === undefined) return move
  const parts = move.batch.parts.map((part) =>
    hostIds.includes(part.hostId) ? { ...part, isCancelled: true } : part,
  )
  return { ...move, batch: { ...move.batch, parts } }
}

/**
 * Reverts a cancelled movement whose new replicas are not read. A batch with parts that are still
 * wanted returns to `prepare` with those.
 */
function revertCancelled(record: RingRecord, move: Move): PlanStep {
  const parts = move.batch?.parts.filter(({ isCancelled }) => !isCancelled) ?? []
  const nodes = parts.map(({ hostId }) => hostId)
  const cancelled = { ...move, nodes: move.nodes.filter((hostId) => !nodes.includes(hostId)) }
  const reason = { code: 'move.cancelled', ...getMoveValues(record, cancelled) } as const
  const reverted = revertMove(record, cancelled)
  if (move.batch === undefined || parts.length === 0) return { record: reverted, reason }
  const epoch = record.epoch + 1
  const newTokens = getNewTokens(record, move)
  const withdrawn = record.members
    .filter(({ hostId }) => cancelled.nodes.includes(hostId))
    .map((member) => ({ epoch, member: { ...member, tokens: newTokens.get(member.hostId) ?? [] } }))
  const rest: Move = {
    ...move,
    nodes,
    tokens: move.tokens.filter(({ hostId }) => nodes.includes(hostId)),
    stage: 'prepare',
    since: epoch,
    batch: { parts, withdrawn: [...move.batch.withdrawn, ...withdrawn] },
  }
  return { record: { ...reverted, moves: [...reverted.moves, rest] }, reason }
}

/**
 * Whether cancelling cannot unblock the movement, because it is already rolling back or follows a
 * recovery. Only removing a dead node then ends the wait for that node.
 */
export function isIrrevocable(record: RingRecord, { stage, nodes }: Move): boolean {
  const isLost = (hostId: HostId): boolean => findRingMember(record, hostId)?.state === 'lost'
  return stage === 'back' || nodes.some(isLost)
}

function withStage(record: RingRecord, move: Move, stage: Move['stage']): RingRecord {
  return withMove(record, { ...move, stage, since: record.epoch + 1 })
}

function withMove(record: RingRecord, move: Move): RingRecord {
  return { ...record, moves: record.moves.map((other) => (other.id === move.id ? move : other)) }
}

/** Returns what keeps the movement in its current stage, or undefined if it may advance. */
export function checkBarrier(
  record: RingRecord,
  move: Move,
  acks: AckLookup,
): BarrierWait | undefined {
  const { targets, participants, ...groups } = getAffectedReplicas(record, move)
  // Nodes that are being removed no longer count among the replicas that lose the range in this
  // stage. If the movement cannot be cancelled, nodes removed with data loss do not count among
  // those that keep it either.
  const isFinal = move.stage !== 'prepare' && isIrrevocable(record, move)
  const excludedFromOwners = isFinal
    ? { ...NO_ABANDONED_NODES, withDataLoss: acks.abandoned.withDataLoss }
    : NO_ABANDONED_NODES
  const oldGroups = excludeAbandoned(
    groups.oldGroups,
    move.stage === 'read-new' ? acks.abandoned : excludedFromOwners,
  )
  const newGroups = excludeAbandoned(
    groups.newGroups,
    move.stage === 'back' ? acks.abandoned : excludedFromOwners,
  )
  const lagging = excuseRemoteReplicas(
    record,
    move,
    new Set(participants.filter((hostId) => acks.getAppliedEpoch(hostId) < move.since)),
  )
  const oldSurvivors = oldGroups.map((group) =>
    move.loseData ? filterSurvivors(group, move) : group,
  )
  const behind = (groups: readonly ReplicaGroup[]): HostId[] =>
    findBlockingReplicas(groups, lagging)
  if (move.stage !== 'prepare') {
    const missing = sortUnique([...behind(oldSurvivors), ...behind(newGroups)])
    return missing.length === 0 ? undefined : createEpochWait(record, move, missing)
  }
  const laggingReplicas = sortUnique([
    ...behind(oldSurvivors),
    ...targets.filter((id) => lagging.has(id)),
  ])
  if (laggingReplicas.length > 0) return createEpochWait(record, move, laggingReplicas)
  const streamId = getLastStreamId(move)
  const streaming = targets.filter((hostId) => !acks.hasStreamed(streamId, hostId))
  if (streaming.length === 0) return undefined
  return {
    reason: { code: 'wait.streaming', nodes: listNodeNames(record, streaming) },
    missing: streaming,
  }
}

function excludeAbandoned(
  groups: readonly ReplicaGroup[],
  { withDataLoss, joining: joiningHosts }: AbandonedNodes,
): readonly ReplicaGroup[] {
  if (withDataLoss.size + joiningHosts.size === 0) return groups
  return groups.map((group) => {
    const left = group.filter((id) => !withDataLoss.has(id))
    // A majority of the rest overlaps every quorum only if a single joining node is left out.
    const joiner = left.find((id) => joiningHosts.has(id))
    const others = left.filter((id) => id !== joiner)
    return others.length === 0 ? left : others
  })
}

/** A leaving lock voter stays until a majority of the new lock voters has copied the registers. */
function checkLockBarrier(
  record: RingRecord,
  move: Move,
  acks: AckLookup,
): BarrierWait | undefined {
  if (move.kind !== 'leave') return undefined
  if (!move.nodes.some((hostId) => isNeededForLocks(record, hostId))) return undefined
  const handover = getLockHandoverId(record) ?? ''
  const missing = (record.locks?.voters ?? []).filter(
    (hostId) => !acks.hasStreamed(handover, hostId),
  )
  return { reason: { code: 'wait.lock-state', nodes: listNodeNames(record, missing) }, missing }
}

/**
 * Returns the lagging members of each group in which no majority has applied the stage.
 *
 * @param lagging members that are still at an earlier epoch
 */
function findBlockingReplicas(
  groups: readonly ReplicaGroup[],
  lagging: ReadonlySet<HostId>,
): HostId[] {
  if (lagging.size === 0) return []
  return groups.flatMap((group) => {
    const laggingReplicas = group.filter((hostId) => lagging.has(hostId))
    return group.length - laggingReplicas.length >= majority(group.length) ? [] : laggingReplicas
  })
}

function createEpochWait(record: RingRecord, move: Move, missing: readonly HostId[]): BarrierWait {
  return {
    reason: { code: 'wait.epoch', nodes: listNodeNames(record, missing), epoch: move.since },
    missing,
  }
}

export function sortUnique(hostIds: readonly HostId[]): HostId[] {
  return [...new Set(hostIds)].sort()
}

// ---- Completing or reverting a movement ----

/**
 * How many of the most recent former members a record lists. Each takes about 30 bytes in every
 * record.
 */
export const MAX_BANNED_NODES = 1000

/** Whether a record is known to have pruned no ban that is later than this epoch. */
export function listsAllBansSince({ banned }: RingRecord, epoch: number): boolean {
  return banned.length < MAX_BANNED_NODES || banned.some((node) => node.epoch <= epoch)
}

/**
 * Returns the record after a movement has completed: joining nodes become normal members, and
 * departed nodes are banned.
 */
export function completeMove(record: RingRecord, move: Move): RingRecord {
  const newTokens = getNewTokens(record, move)
  const as = BAN_REASON_BY_MOVE_KIND[move.kind]
  const departing = as === undefined ? [] : move.nodes
  const members = record.members.flatMap((member): RecordMember[] => {
    if (departing.includes(member.hostId)) return []
    const tokens = newTokens.get(member.hostId)
    const state = getJoiningHosts(move).includes(member.hostId) ? 'normal' : member.state
    const moved = tokens === undefined ? member : { ...member, state, tokens }
    const { reweights } = move
    return [reweights?.hostId === member.hostId ? { ...moved, weight: reweights.weight } : moved]
  })
  const banned = as === undefined ? record.banned : banAll(record, departing, as)
  const keyspaces = record.keyspaces.map((keyspace) => {
    return { ...keyspace, replication: replicationAfter(move, keyspace) }
  })
  return { ...withoutMove(record, move), members, banned, keyspaces }
}

/** Returns the new tokens of each member whose tokens the movement changes. */
function getNewTokens(record: RingRecord, move: Move): Map<HostId, readonly Token[]> {
  const newTokens = new Map(move.tokens.map(({ hostId, tokens }) => [hostId, tokens]))
  if (move.by !== '') newTokens.set(move.by, ringAfterMove(record, move).tokensOf(move.by))
  return newTokens
}

const BAN_REASON_BY_MOVE_KIND: Partial<Record<Move['kind'], BannedNode['as']>> = {
  leave: 'left',
  remove: 'removed',
  replace: 'replaced',
}

/**
 * Returns the record as if the movement had never started, except that its joining nodes are
 * banned, so that they do not ask again. `join-retry.ts` has the exception.
 */
export function revertMove(record: RingRecord, move: Move): RingRecord {
  const joiningHosts = getJoiningHosts(move)
  const { members: all } = withMemberState(record, move.nodes, 'normal')
  const members = all.filter(({ hostId }) => !joiningHosts.includes(hostId))
  return {
    ...withoutMove(record, move),
    members,
    banned: banAll(record, joiningHosts, 'cancelled'),
  }
}

/** Returns the nodes that a movement adds to the ring. */
export function getJoiningHosts({ kind, nodes, by }: Move): readonly HostId[] {
  if (kind === 'join') return nodes
  return by === '' ? [] : [by]
}

export function withoutMove(record: RingRecord, move: Move): RingRecord {
  return { ...record, moves: record.moves.filter(({ id }) => id !== move.id) }
}

function banAll(
  record: RingRecord,
  hostIds: readonly HostId[],
  as: BannedNode['as'],
): readonly BannedNode[] {
  const epoch = record.epoch + 1
  const fresh = hostIds.map((hostId) => ({ hostId, name: getNodeName(record, hostId), as, epoch }))
  return addBans(record, fresh)
}

/** Returns a record's bans with further ones, pruned to `MAX_BANNED_NODES`. */
export function addBans(record: RingRecord, fresh: readonly BannedNode[]): readonly BannedNode[] {
  const kept = record.banned.filter(({ hostId }) => fresh.every((node) => node.hostId !== hostId))
  const all = [...kept, ...fresh]
  // A node pruned from the list still knows from its own disk that it must not rejoin; see
  // `Learner`.
  if (all.length > MAX_BANNED_NODES)
    all.sort((a, b) => b.epoch - a.epoch || (a.hostId < b.hostId ? -1 : 1)).splice(MAX_BANNED_NODES)
  return all.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}

// ---- Movements that cannot complete ----

/** The epoch assumed for a present member, which will eventually apply any epoch. */
const UNLIMITED_EPOCH = Infinity

/**
 * Returns the absent members without which a movement cannot complete, ordered by host ID. A
 * movement in its first stage must be able to pass the second barrier too, or it would get stuck
 * halfway.
 *
 * @param acks what the absent members acknowledged while they were still up
 * @param hasUnusableDisk whether a present member has a failing or stale disk, and so applies
 *   records but cannot stream
 */
export function findRequiredAbsentNodes(
  record: RingRecord,
  move: Move,
  isAbsent: (hostId: HostId) => boolean,
  acks: AckLookup,
  hasUnusableDisk: (hostId: HostId) => boolean = () => false,
): HostId[] {
  const assumedAcks: AckLookup = {
    getAppliedEpoch: (hostId) =>
      isAbsent(hostId) ? acks.getAppliedEpoch(hostId) : UNLIMITED_EPOCH,
    hasStreamed: (id, hostId) =>
      (!isAbsent(hostId) && !hasUnusableDisk(hostId)) || acks.hasStreamed(id, hostId),
    abandoned: acks.abandoned,
  }
  const next = { ...move, stage: 'read-new', since: record.epoch + 1 } as const
  const stages = move.stage === 'prepare' ? [move, next] : [move]
  const missing = stages.flatMap((stage) => checkBarrier(record, stage, assumedAcks)?.missing ?? [])
  return sortUnique([...missing, ...findRequiredAbsentLockVoters(record, move, isAbsent, acks)])
}

/**
 * Whether a movement can never complete without the nodes in `gone`: one of them would have to
 * stream, or the new replicas of a range have lost their majority. Such a movement is rolled back,
 * since the old replicas still serve.
 */
export function cannotCompleteWithout(
  record: RingRecord,
  move: Move,
  gone: ReadonlySet<HostId>,
  acks: AckLookup,
): boolean {
  if (gone.size === 0) return false
  const isGone = (hostId: HostId): boolean => gone.has(hostId)
  if (move.stage === 'prepare')
    return findRequiredAbsentNodes(record, move, isGone, acks).length > 0
  const laggingReplicas = new Set(
    [...gone].filter((hostId) => acks.getAppliedEpoch(hostId) < move.since),
  )
  const { newGroups } = getAffectedReplicas(record, move)
  return (
    findBlockingReplicas(newGroups, laggingReplicas).length > 0 ||
    findRequiredAbsentLockVoters(record, move, isGone, acks).length > 0
  )
}

/**
 * Returns the absent lock voters that the leave of a lock voter waits for. A majority of the new
 * voters must first copy the registers from a majority of the previous ones.
 */
function findRequiredAbsentLockVoters(
  record: RingRecord,
  { kind, nodes }: Move,
  isAbsent: (hostId: HostId) => boolean,
  acks: AckLookup,
): HostId[] {
  const handover = getLockHandoverId(record)
  if (kind !== 'leave' || handover === undefined || record.locks === null) return []
  if (!nodes.some((hostId) => isNeededForLocks(record, hostId))) return []
  const { voters, before } = record.locks
  const pending = voters.filter((hostId) => !acks.hasStreamed(handover, hostId))
  if (voters.length - pending.length >= majority(voters.length)) return []
  const ifNoMajority = (group: readonly HostId[], absent: HostId[]): HostId[] =>
    group.length - absent.length < majority(group.length) ? absent : []
  return [
    ...ifNoMajority(voters, pending.filter(isAbsent)),
    ...ifNoMajority(before, before.filter(isAbsent)),
  ]
}
