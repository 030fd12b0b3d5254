/**
 * The stages of a range movement, from its start to its completion or rollback.
 *
 * A movement that affects no data completes immediately. One that shares a range with a running
 * movement waits for that to end.
 *
 * Nodes in adjacent stages can safely serve side by side; nodes two stages apart cannot. Each step
 * therefore waits at a barrier until majorities of the old and the new replicas have applied the
 * current stage. At most two stages can then complete a request at any moment (as in F1's schema
 * change, VLDB 2013; a model in the test suite shows what breaks without this barrier).
 */
import type { Token } from '../../ring/token.js'
import { hasFeature } from '../record/features.js'
import {
  listNames,
  majority,
  memberOf,
  nameIn,
  namesIn,
  type Banned,
  type Move,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import { footprintOf, isEmptied, type ReplicaGroup, clash } from './footprint.js'
import { handoverOf, isNeededForLocks } from './committee.js'
import { changesOf, replicationAfter, replicationsOf, ringAfterMove, ringOf } from './layout.js'
import { crowdedByAcks } from './room.js'
import { recoverySteps, stepsBeside } from '../recovery-advice.js'
import {
  command,
  done,
  NOBODY,
  reject,
  waits,
  type Acks,
  type GivenUpNodes,
  type PlanStep,
  type Rejection,
  type RequestVerdict,
} from './step.js'
import type { HostId } from '../../gossip/identity.js'
import type { MoveValues } from '../record/reason-text.js'
import type { PlanReason } from '../record/reason.js'
import type { WaitReason } from './waiting.js'

// ---- Starting a movement ----

/** Limited because each movement lists its tokens in the record, which must fit into one frame. */
export const MOVES_AT_ONCE = 64

/**
 * Starts a movement, or completes it immediately if no data moves. May instead reject it or make it
 * wait.
 * @param record the record with the movement's members already in their transitional states
 * @param explain returns the reason to record, depending on how the movement starts
 */
export function begin(
  record: RingRecord,
  move: Move,
  explain: (start: 'streaming' | 'immediate' | 'lock-handover') => PlanReason,
): RequestVerdict {
  if (record.moves.length >= MOVES_AT_ONCE)
    return waits({ code: 'wait.move-limit', limit: MOVES_AT_ONCE })
  const held = blockedBy(record, move)
  if (held !== undefined)
    return waits(
      { code: 'wait.overlapping-move', id: held.id, move: moveValues(record, held) },
      held.id,
    )
  const empty = hasFeature(record.features, 'lastReplicaProtection')
    ? emptiedBy(record, move)
    : undefined
  if (empty !== undefined) return empty
  const { targets, parties, olds } = footprintOf(record, move)
  const lost = lostBy(record, move)
  if (lost.length > 0) {
    const [first = []] = lost.sort((a, b) => (a.join() < b.join() ? -1 : 1))
    // With one or two replicas, the lost node may have held the only replica of a row.
    const isLast = lost.some((group) => group.length <= 2)
    return reject(
      { code: 'move.no-quorum', replicas: listNames(record, first) },
      ...(move.kind === 'replace'
        ? stepsBeside(record, move)
        : recoverySteps(record, move.nodes, isLast ? 'last copies' : 'majority')),
    )
  }
  if (targets.length === 0 && olds.length === 0) {
    const keepsLocks = move.nodes.some((hostId) => isNeededForLocks(record, hostId))
    if (move.kind !== 'leave' || !keepsLocks)
      return done(finish(record, move), explain('immediate'))
    const last = { ...move, stage: 'read-new' as const }
    return done({ ...record, moves: [...record.moves, last] }, explain('lock-handover'))
  }
  const begun = { ...record, moves: [...record.moves, move] }
  const full = hasFeature(record.features, 'ackSizeCheck')
    ? crowdedByAcks(begun, parties.length, targets.length)
    : undefined
  return full ?? done(begun, explain('streaming'))
}

/**
 * Returns a rejection if a leave or a replication change would leave a keyspace without replicas,
 * losing all its rows.
 */
export function emptiedBy(record: RingRecord, move: Move): Rejection | undefined {
  if (move.kind !== 'leave' && move.kind !== 'alter') return undefined
  const emptied = record.keyspaces.find((keyspace) => isEmptied(record, move, keyspace))
  if (emptied === undefined) return undefined
  const { name } = emptied
  return reject(
    { code: 'move.no-replica', keyspace: name },
    move.kind === 'alter'
      ? 'List every datacenter that should hold replicas, because an omitted one holds none'
      : `First add a node to this datacenter, or replicate ${name} to another one`,
    command('or, if its data is no longer needed', 'keyspace', 'drop', name),
  )
}

/**
 * Returns the old replica groups that have no majority without the nodes being removed or replaced.
 * Empty if the operator has accepted data loss.
 */
export function lostBy(record: RingRecord, move: Move): ReplicaGroup[] {
  const olds = move.loseData ? [] : footprintOf(record, move).olds
  return olds.filter((group) => survivors(group, move).length < majority(group.length))
}

/** The values that identify a movement in a reason. */
export function moveValues(record: RingRecord, { kind, nodes, by, alters }: Move): MoveValues {
  const keyspace = alters?.name ?? ''
  return { kind, nodes: listNames(record, nodes), by: by && nameIn(record, by), keyspace }
}

/** The `what` of a movement in API responses. Released clients compare it with `sayChange`. */
export function describe(record: RingRecord, move: Move): string {
  const names = namesIn(record, move.nodes)
  if (move.kind === 'rebalance') return 'rebalance'
  if (move.alters !== null) return `alter ${move.alters.name}`
  return move.by === '' ? `${move.kind} ${names}` : `replace ${names} by ${nameIn(record, move.by)}`
}

/**
 * Returns the running movement that a new one must wait for, because they share a node or a range.
 */
function blockedBy(record: RingRecord, move: Move): Move | undefined {
  if (record.moves.length === 0) return undefined
  // A replication change affects every range of its keyspace, so it conflicts with any other
  // movement.
  const alters = move.alters !== null || record.moves.some((other) => other.alters !== null)
  if (alters) return record.moves[0]
  const nodes = new Set(partiesOf(move))
  const shared = record.moves.find((other) => partiesOf(other).some((hostId) => nodes.has(hostId)))
  if (shared !== undefined) return shared
  const moves = [...record.moves, move].map((each) => changesOf(record, each))
  const found = clash(ringOf(record), replicationsOf(record), moves)
  return found && record.moves[found[0]]
}

function partiesOf(move: Move): string[] {
  return [...move.nodes, ...newcomersOf(move), ...move.tokens.map(({ hostId }) => hostId)]
}

/**
 * Returns the replicas of a group that still have their data. Removed and replaced nodes count as
 * lost.
 */
export function survivors(group: readonly string[], move: Move): readonly string[] {
  const lost = move.kind === 'remove' || move.kind === 'replace'
  return lost ? group.filter((hostId) => !move.nodes.includes(hostId)) : group
}

/** Returns the record with the member added, or updated if its host ID is already there. */
export function withMember(record: RingRecord, member: RecordMember): RingRecord {
  const others = record.members.filter(({ hostId }) => hostId !== member.hostId)
  const members = [...others, member].sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  return { ...record, members }
}

export function withState(
  record: RingRecord,
  hostIds: readonly string[],
  state: RecordMember['state'],
): RingRecord {
  const members = record.members.map((it) => (hostIds.includes(it.hostId) ? { ...it, state } : it))
  return { ...record, members }
}

// ---- Advancing a movement ----

/** What a movement waits for. */
export interface Barrier {
  readonly reason: WaitReason
  readonly missing: readonly HostId[]
}

// ANCHOR: advance
/**
 * Returns the step that takes a movement to its next stage, or what the movement is waiting for.
 */
export function advance(record: RingRecord, move: Move, acks: Acks): PlanStep | Barrier {
  const waiting = barrierOf(record, move, acks)
  if (waiting !== undefined) return waiting
  const values = moveValues(record, move)
  switch (move.stage) {
    case 'prepare':
      return {
        record: atStage(record, move, 'read-new'),
        reason: { code: 'move.reading-new', ...values },
      }
    case 'read-new':
      return (
        lockBarrier(record, move, acks) ?? {
          record: finish(record, move),
          reason: { code: 'move.completed', ...values },
        }
      )
    case 'back':
      return { record: undo(record, move), reason: { code: 'move.cancelled', ...values } }
  }
}
// ANCHOR_END: advance

/**
 * Cancels a movement. In `prepare` this is immediate, since no reads go to the new replicas yet.
 * From `read-new` it passes through the stage `back` and its barrier. Returns undefined if the
 * movement is already rolling back.
 */
export function turnBack(record: RingRecord, move: Move): PlanStep | undefined {
  const values = moveValues(record, move)
  switch (move.stage) {
    case 'prepare':
      return { record: undo(record, move), reason: { code: 'move.cancelled', ...values } }
    case 'read-new':
      return {
        record: atStage(record, move, 'back'),
        reason: { code: 'move.reverting', ...values },
      }
    case 'back':
      return undefined
  }
}

/**
 * Whether cancelling cannot unblock the movement, because it is already rolling back or follows a
 * recovery. Only removing a dead node then ends the wait for that node.
 */
export function isIrrevocable(record: RingRecord, { stage, nodes }: Move): boolean {
  const isLost = (hostId: HostId): boolean => memberOf(record, hostId)?.state === 'lost'
  return (
    hasFeature(record.features, 'noWaitForDeadNodes') && (stage === 'back' || nodes.some(isLost))
  )
}

function atStage(record: RingRecord, move: Move, stage: Move['stage']): RingRecord {
  const moves = record.moves.map((other) =>
    other.id === move.id ? { ...move, stage, since: record.epoch + 1 } : other,
  )
  return { ...record, moves }
}

/** Returns what keeps the movement in its current stage, or undefined if it may advance. */
export function barrierOf(record: RingRecord, move: Move, acks: Acks): Barrier | undefined {
  const { targets, parties, ...groups } = footprintOf(record, move)
  // Nodes that are being removed no longer count among the replicas that lose the range in this
  // stage. If the movement cannot be cancelled, nodes removed with data loss do not count among
  // those that keep it either.
  const isFinal = move.stage !== 'prepare' && isIrrevocable(record, move)
  const keeping = isFinal ? { ...NOBODY, whatever: acks.givenUp.whatever } : NOBODY
  const olds = without(groups.olds, move.stage === 'read-new' ? acks.givenUp : keeping)
  const news = without(groups.news, move.stage === 'back' ? acks.givenUp : keeping)
  const stale = new Set(parties.filter((hostId) => acks.applied(hostId) < move.since))
  const held = olds.map((group) => (move.loseData ? survivors(group, move) : group))
  const behind = (groups: readonly ReplicaGroup[]): HostId[] => lacking(groups, stale)
  if (move.stage !== 'prepare') {
    const missing = distinct([...behind(held), ...behind(news)])
    return missing.length === 0 ? undefined : epochBarrier(record, move, missing)
  }
  const late = distinct([...behind(held), ...targets.filter((id) => stale.has(id))])
  if (late.length > 0) return epochBarrier(record, move, late)
  const copying = targets.filter((hostId) => !acks.copied(move.id, hostId))
  if (copying.length === 0) return undefined
  return { reason: { code: 'wait.streaming', nodes: listNames(record, copying) }, missing: copying }
}

function without(
  groups: readonly ReplicaGroup[],
  { whatever, newcomers }: GivenUpNodes,
): readonly ReplicaGroup[] {
  if (whatever.size + newcomers.size === 0) return groups
  return groups.map((group) => {
    const left = group.filter((id) => !whatever.has(id))
    const others = left.filter((id) => !newcomers.has(id))
    return others.length === 0 ? left : others
  })
}

/** A leaving lock voter stays until a majority of the new lock voters has copied the registers. */
function lockBarrier(record: RingRecord, move: Move, acks: Acks): Barrier | undefined {
  if (move.kind !== 'leave') return undefined
  if (!move.nodes.some((hostId) => isNeededForLocks(record, hostId))) return undefined
  const handover = handoverOf(record) ?? ''
  const missing = (record.locks?.voters ?? []).filter((hostId) => !acks.copied(handover, hostId))
  return { reason: { code: 'wait.lock-state', nodes: listNames(record, missing) }, missing }
}

/**
 * Returns the lagging members of each group in which no majority has applied the stage.
 *
 * @param stale members that are still at an earlier epoch
 */
function lacking(groups: readonly ReplicaGroup[], stale: ReadonlySet<HostId>): HostId[] {
  if (stale.size === 0) return []
  return groups.flatMap((group) => {
    const late = group.filter((hostId) => stale.has(hostId))
    return group.length - late.length >= majority(group.length) ? [] : late
  })
}

function epochBarrier(record: RingRecord, move: Move, missing: readonly HostId[]): Barrier {
  return {
    reason: { code: 'wait.epoch', nodes: listNames(record, missing), epoch: move.since },
    missing,
  }
}

export function distinct(hostIds: readonly HostId[]): HostId[] {
  return [...new Set(hostIds)].sort()
}

// ---- Completing or reverting a movement ----

/**
 * How many of the most recent former members a record lists. Each takes about 30 bytes in every
 * record.
 */
export const BANNED_KEPT = 1000

/**
 * Returns the record after a movement has completed: joining nodes become normal members, and
 * departed nodes are banned.
 */
export function finish(record: RingRecord, move: Move): RingRecord {
  const touched = touchedBy(record, move)
  const as = BANNED_AS[move.kind]
  const goes = as === undefined ? [] : move.nodes
  const members = record.members.flatMap((member): RecordMember[] => {
    if (goes.includes(member.hostId)) return []
    const tokens = touched.get(member.hostId)
    const state = newcomersOf(move).includes(member.hostId) ? 'normal' : member.state
    return [tokens === undefined ? member : { ...member, state, tokens }]
  })
  const banned = as === undefined ? record.banned : banAll(record, goes, as)
  const keyspaces = record.keyspaces.map((keyspace) => {
    return { ...keyspace, replication: replicationAfter(move, keyspace) }
  })
  return { ...withoutMove(record, move), members, banned, keyspaces }
}

/** Returns the new tokens of each member whose tokens the movement changes. */
function touchedBy(record: RingRecord, move: Move): Map<HostId, readonly Token[]> {
  const touched = new Map(move.tokens.map(({ hostId, tokens }) => [hostId, tokens]))
  if (move.by !== '') touched.set(move.by, ringAfterMove(record, move).tokensOf(move.by))
  return touched
}

const BANNED_AS: Partial<Record<Move['kind'], Banned['as']>> = {
  leave: 'left',
  remove: 'removed',
  replace: 'replaced',
}

/**
 * Returns the record as if the movement had never started, except that its joining nodes are
 * banned: the data that they streamed will miss all later writes.
 */
export function undo(record: RingRecord, move: Move): RingRecord {
  const newcomers = newcomersOf(move)
  const { members: all } = withState(record, move.nodes, 'normal')
  const members = all.filter(({ hostId }) => !newcomers.includes(hostId))
  return { ...withoutMove(record, move), members, banned: banAll(record, newcomers, 'cancelled') }
}

/** Returns the nodes that a movement adds to the ring. */
export function newcomersOf({ kind, nodes, by }: Move): readonly HostId[] {
  if (kind === 'join') return nodes
  return by === '' ? [] : [by]
}

export function withoutMove(record: RingRecord, move: Move): RingRecord {
  return { ...record, moves: record.moves.filter(({ id }) => id !== move.id) }
}

function banAll(
  record: RingRecord,
  hostIds: readonly HostId[],
  as: Banned['as'],
): readonly Banned[] {
  const epoch = record.epoch + 1
  const fresh = hostIds.map((hostId) => ({ hostId, name: nameIn(record, hostId), as, epoch }))
  const kept = record.banned.filter(({ hostId }) => !hostIds.includes(hostId))
  const all = [...kept, ...fresh]
  // A node pruned from the list still knows from its own disk that it must not rejoin; see
  // `Learner`.
  if (hasFeature(record.features, 'banPruning') && all.length > BANNED_KEPT)
    all.sort((a, b) => b.epoch - a.epoch || (a.hostId < b.hostId ? -1 : 1)).splice(BANNED_KEPT)
  return all.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}

// ---- Movements that cannot complete ----

/** The epoch assumed for a present member, which will eventually apply any epoch. */
const ANY_EPOCH = Infinity

/**
 * Returns the absent members without which a movement cannot complete, ordered by host ID. A
 * movement in its first stage must be able to pass the second barrier too, or it would get stuck
 * halfway.
 *
 * @param acks what the absent members acknowledged while they were still up
 * @param isMute whether a present member has a failing or stale disk, and so applies records but
 *   cannot stream
 */
export function missingFor(
  record: RingRecord,
  move: Move,
  isAway: (hostId: HostId) => boolean,
  acks: Acks,
  isMute: (hostId: HostId) => boolean = () => false,
): HostId[] {
  const without: Acks = {
    applied: (hostId) => (isAway(hostId) ? acks.applied(hostId) : ANY_EPOCH),
    copied: (id, hostId) => (!isAway(hostId) && !isMute(hostId)) || acks.copied(id, hostId),
    givenUp: acks.givenUp,
  }
  const next = { ...move, stage: 'read-new', since: record.epoch + 1 } as const
  const stages = move.stage === 'prepare' ? [move, next] : [move]
  const missing = stages.flatMap((stage) => barrierOf(record, stage, without)?.missing ?? [])
  return distinct([...missing, ...missingKeepers(record, move, isAway, acks)])
}

/**
 * Whether a movement can never complete without the nodes in `gone`: one of them would have to
 * stream, or the new replicas of a range have lost their majority. Such a movement is rolled back,
 * since the old replicas still serve.
 */
export function cannotEndWithout(
  record: RingRecord,
  move: Move,
  gone: ReadonlySet<HostId>,
  acks: Acks,
): boolean {
  if (gone.size === 0) return false
  const isGone = (hostId: HostId): boolean => gone.has(hostId)
  if (move.stage === 'prepare') return missingFor(record, move, isGone, acks).length > 0
  const late = new Set([...gone].filter((hostId) => acks.applied(hostId) < move.since))
  const { news } = footprintOf(record, move)
  return lacking(news, late).length > 0 || missingKeepers(record, move, isGone, acks).length > 0
}

/**
 * Returns the absent lock voters that a leave waits for, since a majority must copy the registers
 * first.
 */
function missingKeepers(
  record: RingRecord,
  { kind }: Move,
  isAway: (hostId: HostId) => boolean,
  acks: Acks,
): HostId[] {
  const handover = handoverOf(record)
  if (kind !== 'leave' || handover === undefined) return []
  const keepers = record.locks?.voters ?? []
  const away = keepers.filter((hostId) => isAway(hostId) && !acks.copied(handover, hostId))
  return keepers.length - away.length < majority(keepers.length) ? away : []
}
