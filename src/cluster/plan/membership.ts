/**
 * Plans requests to join, decommission, remove and replace members, and to change feature levels.
 */
import type { AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import { allocate, DEFAULT_TOKENS } from '../../ring/allocate.js'
import type { Token } from '../../ring/token.js'
import type { Newcomer } from '../intent.js'
import {
  bannedIn,
  memberOf,
  type Move,
  listNames,
  nameIn,
  type RecordMember,
  type RingRecord,
  votersOf,
} from '../record/record.js'
import { calledIn, joiningAnew } from '../recovery-advice.js'
import {
  begin,
  distinct,
  emptiedBy,
  isIrrevocable,
  moveValues,
  newcomersOf,
  withMember,
  withoutMove,
  withState,
} from './stages.js'
import { allocationOf, changesOf, copiesOf, ringAfter, ringMember, ringOf } from './layout.js'
import { crowded } from './room.js'
import { hasFeature } from '../record/features.js'
import { command, done, HOW_FAR, noEffect, reject, type RequestVerdict, waits } from './step.js'
import { msg, setting } from '../../base/message.js'
import type { PlanReason } from '../record/reason.js'

/** @param seed the digest of the parent record */
export function judgeJoin(
  record: RingRecord,
  id: string,
  who: Newcomer,
  seed: string,
): RequestVerdict {
  const problem = turnedAway(record, who)
  if (problem !== undefined) return problem
  const member = newMember(who)
  const grown = withMember(record, member)
  const tokens = allocated(record, member, who.tokens, seed)
  const holding = { hostId: who.hostId, tokens }
  const move = { ...movement(record, id, 'join', [who.hostId]), tokens: [holding] }
  return begin(grown, move, (start) => ({
    code: 'join.started',
    node: who.name,
    tokens: tokens.length,
    start,
  }))
}

export function judgeLeave(
  record: RingRecord,
  id: string,
  hostId: HostId,
  force: boolean,
): RequestVerdict {
  const member = memberOf(record, hostId)
  const node = nameIn(record, hostId)
  if (member === undefined) return noEffect({ code: 'node.not-member', node })
  if (member.state === 'lost') return noEffect({ code: 'node.already-lost', node })
  if (member.state === 'leaving') return noEffect({ code: 'node.already-leaving', node }, HOW_FAR)
  if (member.state === 'joining')
    return reject({ code: 'node.still-joining', node }, undoing(record, hostId))
  if (votersOf(record).length === 1 || standing(record, [hostId]) === 0)
    return reject(
      { code: 'leave.last-node', node },
      'Stop its agent instead, which keeps its data.',
    )
  const move = movement(record, id, 'leave', [hostId])
  const short = force ? undefined : findShortage(record, hostId)
  if (short !== undefined) {
    const [remedy, cost] =
      short.code === 'leave.too-few-racks'
        ? [`Add another node to rack ${member.rack} first`, 'several replicas in one rack']
        : ['Add a node first', 'fewer replicas']
    const anyway = command(
      `or, to accept ${cost}`,
      'decommission',
      calledIn(record, member),
      '--force',
    )
    return reject(short, ...(emptiedBy(record, move)?.steps ?? [remedy, anyway]))
  }
  const leaving = withState(record, [hostId], 'leaving')
  return begin(leaving, move, (start) => ({ code: 'leave.started', node, start }))
}

/**
 * Returns the command that cancels a node's join, as advice for an operator who wants to remove
 * that node.
 */
function undoing({ moves }: RingRecord, hostId: HostId): AdvisedStep {
  const join = moves.find((move) => newcomersOf(move).includes(hostId))
  return command('to cancel the join', 'cancel', join?.id ?? 'ID')
}

export function judgeRemove(
  record: RingRecord,
  id: string,
  hostIds: readonly HostId[],
  loseData: boolean,
): RequestVerdict {
  const there = hostIds.filter((hostId) => memberOf(record, hostId) !== undefined)
  if (there.length === 0) return noEffect({ code: 'remove.no-members' })
  const joining = there.find((hostId) => memberOf(record, hostId)?.state === 'joining')
  if (joining !== undefined) {
    const node = nameIn(record, joining)
    if (hasFeature(record.features, 'removalDuringMovement'))
      return waits({ code: 'wait.join-rollback', node })
    return reject({ code: 'node.still-joining', node }, undoing(record, joining))
  }
  if (standing(record, there) === 0)
    return reject({ code: 'remove.all-members' }, 'Keep at least one node.')
  // A recovery may be stuck waiting for these nodes. Until its new replicas serve reads, it can
  // restart without them.
  const stuck = record.moves.find((move) => move.stage === 'prepare' && isIrrevocable(record, move))
  const isAgain = stuck !== undefined && loseData && there.some((it) => !stuck.nodes.includes(it))
  const nodes = isAgain ? distinct([...stuck.nodes, ...there]) : there
  const move = { ...movement(record, id, 'remove', nodes), loseData }
  const from = isAgain ? withoutMove(record, stuck) : record
  return begin(from, move, (start) => ({
    code: 'remove.started',
    nodes: listNames(record, nodes),
    start,
  }))
}

export function judgeReplace(
  record: RingRecord,
  id: string,
  wish: { readonly hostId: HostId; readonly by: Newcomer; readonly loseData: boolean },
): RequestVerdict {
  const { hostId, by, loseData } = wish
  const old = memberOf(record, hostId)
  if (old === undefined) return noEffect({ code: 'node.not-member', node: nameIn(record, hostId) })
  if (old.state !== 'normal') {
    // The removal of a member lost in a recovery cannot be cancelled.
    const asNewNode = msg`Start the new agent without ${setting('replace')}, so that it joins as a new node.`
    return reject(
      { code: 'replace.wrong-state', node: old.name, state: old.state },
      old.state === 'lost' ? asNewNode : 'Cancel that change first.',
    )
  }
  if (old.dc !== by.dc || old.rack !== by.rack) {
    const { name: node, dc, rack } = old
    return reject(
      { code: 'replace.wrong-location', node, dc, rack, by: by.name, byDc: by.dc, byRack: by.rack },
      'Start the replacement in the same datacenter and rack.',
    )
  }
  const problem = unwelcome(record, by)
  if (problem !== undefined) return problem
  const grown = withMember(record, { ...newMember(by), weight: old.weight })
  const move = { ...movement(record, id, 'replace', [hostId]), by: by.hostId, loseData }
  return begin(grown, move, (start) => ({
    code: 'replace.started',
    node: old.name,
    by: by.name,
    start,
  }))
}

/** Returns why a node cannot join, if any reason applies. Runs before the slow token allocation. */
export function turnedAway(record: RingRecord, who: Newcomer): RequestVerdict | undefined {
  return unwelcome(record, who) ?? crowded(withMember(record, newMember(who)), who.tokens)
}

/** Returns why a node can neither join nor replace a member, if any reason applies. */
function unwelcome(record: RingRecord, who: Newcomer): RequestVerdict | undefined {
  const banned = bannedIn(record, who.hostId)
  if (banned !== undefined) {
    return reject(
      { code: 'node.banned', node: who.name, as: banned.as, epoch: banned.epoch },
      ...joiningAnew(who.name),
    )
  }
  if (memberOf(record, who.hostId) !== undefined)
    return noEffect({ code: 'node.already-member', node: who.name })
  if (who.features < record.features) return rejectTooOld(who.name, who.features, record)
  const comes = record.moves.find(({ by }) => by === who.hostId)
  return comes && waits({ code: 'wait.already-replacing', node: who.name, id: comes.id })
}

/** Its weight is the node's token count relative to the default, in thousandths. */
export function newMember(who: Newcomer): RecordMember {
  const { hostId, name, address, dc, rack, features } = who
  const weight = Math.max(1, Math.round((who.tokens * 1000) / DEFAULT_TOKENS))
  return { hostId, name, address, dc, rack, weight, state: 'joining', tokens: [], features }
}

function allocated(record: RingRecord, member: RecordMember, count: number, seed: string): Token[] {
  const wanted = { joiner: ringMember(member), count }
  // Tokens allocated to other joining nodes count as taken, so that no token gets two owners.
  const joins = record.moves.filter(({ kind }) => kind === 'join')
  const taken = ringAfter(
    ringOf(record),
    joins.flatMap((move) => changesOf(record, move)),
  )
  const replication = allocationOf(record, [member.dc])
  const isQuick = hasFeature(record.features, 'fastTokenAllocation')
  return allocate(taken, replication, wanted, seed, isQuick)
}

export function movement(
  record: RingRecord,
  id: string,
  kind: Move['kind'],
  nodes: readonly HostId[],
): Move {
  const stage = 'prepare' as const
  const since = record.epoch + 1
  return { id, kind, nodes, by: '', tokens: [], alters: null, loseData: false, stage, since }
}

/**
 * Counts the members with tokens, excluding those in `without`. In a cluster with locks, leaving
 * members are excluded too. A leave waits for the lock handover even without data, so the last two
 * members could otherwise leave together, each counting on the other.
 */
function standing({ members, locks }: RingRecord, without: readonly HostId[]): number {
  const left = members.filter(
    ({ hostId, tokens }) => tokens.length > 0 && !without.includes(hostId),
  )
  return left.filter(({ state }) => locks === null || state === 'normal').length
}

/**
 * Finds a keyspace that would have fewer nodes, or fewer racks, than its replication factor if the
 * node left. The operator has to confirm either, because nothing shows it until another node fails.
 */
function findShortage(record: RingRecord, leaving: HostId): PlanReason | undefined {
  const owners = record.members.filter(({ tokens }) => tokens.length > 0)
  for (const { name: keyspace, replication } of record.keyspaces) {
    const hasRacks =
      replication.kind === 'network' || !hasFeature(record.features, 'simpleStrategyIgnoresRacks')
    for (const [dc, replicas] of copiesOf(replication)) {
      const before = owners.filter((member) => dc === '' || member.dc === dc)
      const after = before.filter(({ hostId }) => hostId !== leaving)
      if (after.length < replicas && after.length < before.length)
        return { code: 'leave.too-few-nodes', keyspace, dc, replicas, left: after.length }
      const racks = countRacks(after)
      if (hasRacks && racks < replicas && racks < countRacks(before))
        return { code: 'leave.too-few-racks', keyspace, dc, replicas, left: racks }
    }
  }
  return undefined
}

function countRacks(members: readonly RecordMember[]): number {
  return new Set(members.map(({ dc, rack }) => `${dc}/${rack}`)).size
}

// ---- Feature levels ----

function rejectTooOld(node: string, supported: number, record: RingRecord): RequestVerdict {
  const reason = { code: 'level.node-too-old', node, supported, level: record.features } as const
  return reject(reason, `Upgrade murmur on ${node}.`)
}

/** Records the feature level that a member supports after its agent was upgraded or downgraded. */
export function judgeUnderstand(
  record: RingRecord,
  hostId: HostId,
  features: number,
): RequestVerdict {
  const member = memberOf(record, hostId)
  if (member === undefined) return noEffect({ code: 'level.not-member', hostId })
  if (member.features === features)
    return noEffect({ code: 'level.already-reported', node: member.name })
  if (features < record.features) return rejectTooOld(member.name, features, record)
  const members = record.members.map((other) => (other === member ? { ...other, features } : other))
  return done(
    { ...record, members },
    { code: 'level.reported', node: member.name, supported: features },
  )
}

export function judgeUpgrade(record: RingRecord, features: number): RequestVerdict {
  if (features <= record.features)
    return noEffect({ code: 'level.unchanged', level: record.features })
  const old = record.members.find((member) => member.features < features)
  // The level determines what a replication change streams, so it must not change during that
  // movement.
  const altering = record.moves.find(({ alters }) => alters !== null)
  const isRefilled =
    !hasFeature(record.features, 'refillOnStrategyChange') &&
    hasFeature(features, 'refillOnStrategyChange')
  if (old === undefined && altering !== undefined && isRefilled)
    return waits({ code: 'wait.move-in-progress', move: moveValues(record, altering) }, altering.id)
  if (old === undefined)
    return done(
      { ...record, features },
      { code: 'level.raised', from: record.features, to: features },
    )
  return reject(
    { code: 'level.unsupported', node: old.name, supported: old.features, requested: features },
    `Upgrade murmur on ${old.name} first.`,
  )
}
