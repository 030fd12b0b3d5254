/**
 * A movement of ranges, from its beginning to its end: done, or undone after a cancel.
 *
 * A movement that touches no data is done at once. One that needs a range of another movement waits for that
 * one to end.
 *
 * Nodes in adjacent stages can serve side by side, nodes two stages apart cannot. So each step waits until
 * majorities of the old and of the new replicas act on the present stage: then at most two stages can complete
 * a request at any moment (F1's schema change, VLDB 2013; the model in the test suite shows what breaks without
 * this barrier).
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

// ---- The beginning ----

/** Most movements at a time: each lists its tokens in the record, which must fit into one frame. */
export const MOVES_AT_ONCE = 64

/**
 * @param record with the members of the movement in the states that they have during it
 * @param explain gives the reason for the record, depending on how the movement starts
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
    // Of one or two replicas, the loss of one may take the last copy of a row.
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

/** Why a leave or a change of replication would lose all rows of a keyspace, if so: they have nowhere to go. */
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

/** The sets of replicas that have no majority without the nodes that a movement gives up, unless that was accepted. */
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

/** The movement under way that a new one has to wait for, since both change one range. */
function blockedBy(record: RingRecord, move: Move): Move | undefined {
  if (record.moves.length === 0) return undefined
  // A change of replication changes every range of its keyspace, whichever tokens move.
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

/** The replicas of a group that still have their data: removed and replaced nodes count as lost. */
export function survivors(group: readonly string[], move: Move): readonly string[] {
  const lost = move.kind === 'remove' || move.kind === 'replace'
  return lost ? group.filter((hostId) => !move.nodes.includes(hostId)) : group
}

/** The record with one member replaced by another form of it, or added. */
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

// ---- The next stage ----

/** What a movement waits for. */
export interface Barrier {
  readonly reason: WaitReason
  readonly missing: readonly HostId[]
}

// ANCHOR: advance
/** The record with one movement a stage further, or what it waits for. */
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
 * Cancels a movement: at once in its first stage, while nobody reads the new copies; from `read-new`
 * by the stage `back` and its barrier. undefined: the movement goes back already.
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

/** Whether only the removal of a dead node ends the wait for it: the movement goes back already, or follows a recovery. */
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

/** What holds the movement in its stage; undefined when nothing does. */
export function barrierOf(record: RingRecord, move: Move, acks: Acks): Barrier | undefined {
  const { targets, parties, ...groups } = footprintOf(record, move)
  // Nodes that are given up count no more among the replicas that lose the range by this stage; nor among those that
  // keep it, where no cancel can end the wait for them.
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

/** A leaving lock voter stays until a majority of the new voters has copied the registers. */
function lockBarrier(record: RingRecord, move: Move, acks: Acks): Barrier | undefined {
  if (move.kind !== 'leave') return undefined
  if (!move.nodes.some((hostId) => isNeededForLocks(record, hostId))) return undefined
  const handover = handoverOf(record) ?? ''
  const missing = (record.locks?.voters ?? []).filter((hostId) => !acks.copied(handover, hostId))
  return { reason: { code: 'wait.lock-state', nodes: listNames(record, missing) }, missing }
}

/**
 * The stale members of each group in which no majority has applied the stage.
 *
 * @param stale members that act on an earlier epoch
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

// ---- The end ----

/** Nodes that left and that a record names, the latest ones: some 30 bytes each, in every record. */
export const BANNED_KEPT = 1000

/** The record after a movement: newcomers are members, and nodes that left are banned. */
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

/** The members whose tokens the movement changes, with their new tokens. */
function touchedBy(record: RingRecord, move: Move): Map<HostId, readonly Token[]> {
  const touched = new Map(move.tokens.map(({ hostId, tokens }) => [hostId, tokens]))
  if (move.by !== '') touched.set(move.by, ringAfterMove(record, move).tokensOf(move.by))
  return touched
}

/** How the nodes of a movement are out of the ring afterwards. */
const BANNED_AS: Partial<Record<Move['kind'], Banned['as']>> = {
  leave: 'left',
  remove: 'removed',
  replace: 'replaced',
}

/**
 * The record as if the movement had never begun, except that its newcomers are banned: what they
 * copied is no replica, and misses every later write.
 */
export function undo(record: RingRecord, move: Move): RingRecord {
  const newcomers = newcomersOf(move)
  const { members: all } = withState(record, move.nodes, 'normal')
  const members = all.filter(({ hostId }) => !newcomers.includes(hostId))
  return { ...withoutMove(record, move), members, banned: banAll(record, newcomers, 'cancelled') }
}

/** The nodes that a movement brings into the ring: before it they hold no range. */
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
  // A node that is forgotten knows by its own disk that it may not come back, see `Learner`.
  if (hasFeature(record.features, 'banPruning') && all.length > BANNED_KEPT)
    all.sort((a, b) => b.epoch - a.epoch || (a.hostId < b.hostId ? -1 : 1)).splice(BANNED_KEPT)
  return all.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
}

// ---- Movements that cannot end ----

/** The epoch that a present member counts as acting on: sooner or later it applies any. */
const ANY_EPOCH = Infinity

/**
 * The absent members that a movement needs, in order of host id; empty: the movement can end without
 * them. A movement in its first stage must be able to pass the barrier of the second as well, or it
 * would stop half way.
 *
 * @param acks what the absent members acknowledged before they went away
 * @param isMute whether a present member has a disk that fails or is an old copy: it acts on records, but copies nothing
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
 * Whether a movement can never end without the nodes that are gone: one of them would have to copy,
 * or the new replicas of a range have lost their majority. Such a movement is turned back, since the
 * old replicas still serve.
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

/** The absent lock voters that a leave waits for: a majority must copy the registers first. */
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
