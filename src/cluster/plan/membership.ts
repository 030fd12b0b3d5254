/** Judges intents to join, leave, remove and replace a member against a record. */
import type { AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import { allocate, DEFAULT_TOKENS } from '../../ring/allocate.js'
import type { Token } from '../../ring/token.js'
import type { Newcomer } from '../intent.js'
import {
  bannedIn,
  memberOf,
  type Move,
  nameIn,
  namesIn,
  type RecordMember,
  type RingRecord,
  votersOf,
} from '../record/record.js'
import { calledIn, joiningAnew } from '../recovery-advice.js'
import {
  begin,
  describe,
  distinct,
  emptiedBy,
  isIrrevocable,
  newcomersOf,
  withMember,
  withoutMove,
  withState,
} from './stages.js'
import { allocationOf, changesOf, copiesOf, ringAfter, ringMember, ringOf } from './layout.js'
import { crowded } from './room.js'
import { hasFeature } from '../record/features.js'
import { command, done, HOW_FAR, noEffect, refused, type RequestVerdict, waits } from './step.js'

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
  return begin(grown, move, `${who.name} joins with ${tokens.length} tokens`)
}

export function judgeLeave(
  record: RingRecord,
  id: string,
  hostId: HostId,
  force: boolean,
): RequestVerdict {
  const member = memberOf(record, hostId)
  if (member === undefined) return noEffect(`${nameIn(record, hostId)} is no member`)
  if (member.state === 'lost') return noEffect(`${member.name} was given up already`)
  if (member.state === 'leaving') return noEffect(`${member.name} is leaving already`, HOW_FAR)
  if (member.state === 'joining') {
    return refused(`${member.name} is still joining`, undoing(record, hostId))
  }
  if (votersOf(record).length === 1 || standing(record, [hostId]) === 0) {
    return refused(`${member.name} is the last node`, 'Stop it instead; its data stays.')
  }
  const move = movement(record, id, 'leave', [hostId])
  const short = force ? undefined : shortage(record, [hostId])
  if (short !== undefined) {
    const why = 'or, if fewer copies of some ranges are enough'
    const anyway = command(why, 'decommission', calledIn(record, member), '--force')
    return refused(short, ...(emptiedBy(record, move)?.steps ?? ['Add a node first', anyway]))
  }
  const leaving = withState(record, [hostId], 'leaving')
  return begin(leaving, move, `${member.name} leaves`)
}

/** The next step for an operator who wants to be rid of a joining node. */
function undoing({ moves }: RingRecord, hostId: HostId): AdvisedStep {
  const join = moves.find((move) => newcomersOf(move).includes(hostId))
  return command('to undo that', 'cancel', join?.id ?? 'ID')
}

export function judgeRemove(
  record: RingRecord,
  id: string,
  hostIds: readonly HostId[],
  loseData: boolean,
): RequestVerdict {
  const there = hostIds.filter((hostId) => memberOf(record, hostId) !== undefined)
  if (there.length === 0) return noEffect('none of them is a member')
  const joining = there.find((hostId) => memberOf(record, hostId)?.state === 'joining')
  if (joining !== undefined) {
    const why = `${nameIn(record, joining)} is still joining`
    if (hasFeature(record.features, 'removalDuringMovement'))
      return waits(`${why}, which is undone first`)
    return refused(why, undoing(record, joining))
  }
  if (standing(record, there) === 0) return refused('nobody would be left', 'Keep one node.')
  // A recovery may wait for these nodes. While nobody reads its copies, it begins again without them.
  const stuck = record.moves.find((move) => move.stage === 'prepare' && isIrrevocable(record, move))
  const isAgain = stuck !== undefined && loseData && there.some((it) => !stuck.nodes.includes(it))
  const nodes = isAgain ? distinct([...stuck.nodes, ...there]) : there
  const move = { ...movement(record, id, 'remove', nodes), loseData }
  const from = isAgain ? withoutMove(record, stuck) : record
  return begin(from, move, `${namesIn(record, nodes)} removed`)
}

export function judgeReplace(
  record: RingRecord,
  id: string,
  wish: { readonly hostId: HostId; readonly by: Newcomer; readonly loseData: boolean },
): RequestVerdict {
  const { hostId, by, loseData } = wish
  const old = memberOf(record, hostId)
  if (old === undefined) return noEffect(`${nameIn(record, hostId)} is no member`)
  if (old.state !== 'normal') {
    // What a recovery has given up cannot be cancelled.
    const anew = 'Start the new agent without --replace, and it joins as a further node.'
    return refused(
      `${old.name} is ${old.state}`,
      old.state === 'lost' ? anew : 'Cancel that first.',
    )
  }
  if (old.dc !== by.dc || old.rack !== by.rack) {
    return refused(
      `${by.name} is in ${by.dc} ${by.rack}, ${old.name} was in ${old.dc} ${old.rack}`,
      'Start the replacement in the same datacenter and rack.',
    )
  }
  const problem = unwelcome(record, by)
  if (problem !== undefined) return problem
  const grown = withMember(record, { ...newMember(by), weight: old.weight })
  const move = { ...movement(record, id, 'replace', [hostId]), by: by.hostId, loseData }
  return begin(grown, move, `${by.name} takes the place of ${old.name}`)
}

/** Why a newcomer cannot join, if so: found out before tokens are placed, which takes long. */
export function turnedAway(record: RingRecord, who: Newcomer): RequestVerdict | undefined {
  return unwelcome(record, who) ?? crowded(withMember(record, newMember(who)), who.tokens)
}

/** Why a newcomer can neither join nor replace a member, if so. */
function unwelcome(record: RingRecord, who: Newcomer): RequestVerdict | undefined {
  const banned = bannedIn(record, who.hostId)
  if (banned !== undefined) {
    return refused(
      `${who.name} ${banned.as === 'left' ? 'left' : `was ${banned.as}`} at epoch ${banned.epoch}, and its host id is banned for good`,
      ...joiningAnew(who.name),
    )
  }
  if (memberOf(record, who.hostId) !== undefined) return noEffect(`${who.name} is a member already`)
  if (who.features < record.features) return refused(tooOld(who.name, who.features, record), NEWER)
  const comes = record.moves.find(({ by }) => by === who.hostId)
  return comes && waits(`${who.name} comes in by the movement ${comes.id}`)
}

/** The member that a newcomer becomes. Its weight is its tokens by those of an ordinary node. */
export function newMember(who: Newcomer): RecordMember {
  const { hostId, name, address, dc, rack, features } = who
  const weight = Math.max(1, Math.round((who.tokens * 1000) / DEFAULT_TOKENS))
  return { hostId, name, address, dc, rack, weight, state: 'joining', tokens: [], features }
}

function allocated(record: RingRecord, member: RecordMember, count: number, seed: string): Token[] {
  const wanted = { joiner: ringMember(member), count }
  // Tokens promised to other joiners count as taken: no token has two owners.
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
 * How many members with tokens would be left. In a cluster with locks, leaving members do not count:
 * a leave waits for its locks even without data, so the last two members could otherwise leave
 * together, each counting on the other.
 */
function standing({ members, locks }: RingRecord, without: readonly HostId[]): number {
  const left = members.filter(
    ({ hostId, tokens }) => tokens.length > 0 && !without.includes(hostId),
  )
  return left.filter(({ state }) => locks === null || state === 'normal').length
}

/**
 * What a keyspace would lack without some nodes, as a sentence; undefined for nothing. There would be
 * fewer nodes than copies, or fewer racks than copies and than before. The operator has to confirm
 * either, since nothing shows it afterwards until a second node fails.
 */
function shortage(record: RingRecord, without: readonly HostId[]): string | undefined {
  const before = record.members.filter(({ tokens }) => tokens.length > 0)
  const after = before.filter(({ hostId }) => !without.includes(hostId))
  for (const { name, replication } of record.keyspaces) {
    const hasRacks =
      replication.kind === 'network' || !hasFeature(record.features, 'simpleStrategyIgnoresRacks')
    for (const [dc, copies] of copiesOf(replication)) {
      const isThere = (member: RecordMember): boolean => dc === '' || member.dc === dc
      const short = shortageOf(copies, before.filter(isThere), after.filter(isThere), hasRacks)
      if (short !== undefined)
        return `the keyspace ${name} keeps ${copies} copies${dc && ` in ${dc}`}, ${short}`
    }
  }
  return undefined
}

function shortageOf(
  copies: number,
  before: readonly RecordMember[],
  after: readonly RecordMember[],
  hasRacks: boolean,
): string | undefined {
  if (after.length < copies && after.length < before.length)
    return `${after.length} nodes would be left`
  if (!hasRacks) return undefined
  const racks = (members: readonly RecordMember[]): number =>
    new Set(members.map(({ dc, rack }) => `${dc}/${rack}`)).size
  const left = racks(after)
  return left < copies && left < racks(before) ? `${left} racks would be left` : undefined
}

// ---- Feature levels ----

/** The next step for an operator whose node runs a program too old for the cluster. */
const NEWER = 'Run a newer murmur there.'

function tooOld(name: string, features: number, record: RingRecord): string {
  return `${name} understands features up to ${features}, the cluster uses ${record.features}`
}

/** A member reports the feature level of its program, after an upgrade or a downgrade of that. */
export function judgeUnderstand(
  record: RingRecord,
  hostId: HostId,
  features: number,
): RequestVerdict {
  const member = memberOf(record, hostId)
  if (member === undefined) return noEffect(`there is no member ${hostId}`)
  if (member.features === features) return noEffect(`${member.name} said so already`)
  if (features < record.features) return refused(tooOld(member.name, features, record), NEWER)
  const members = record.members.map((other) => (other === member ? { ...other, features } : other))
  return done({ ...record, members }, `${member.name} understands features up to ${features}`)
}

export function judgeUpgrade(record: RingRecord, features: number): RequestVerdict {
  if (features <= record.features)
    return noEffect(`the feature level is ${record.features} already`)
  const old = record.members.find((member) => member.features < features)
  // The level decides what a change of replication copies: it stays until the movement has ended.
  const altering = record.moves.find(({ alters }) => alters !== null)
  const isRefilled =
    !hasFeature(record.features, 'refillOnStrategyChange') &&
    hasFeature(features, 'refillOnStrategyChange')
  if (old === undefined && altering !== undefined && isRefilled)
    return waits(`${describe(record, altering)} is under way`, altering.id)
  if (old === undefined)
    return done({ ...record, features }, `feature level from ${record.features} to ${features}`)
  return refused(
    `${old.name} understands features up to ${old.features}, not ${features}`,
    `Run a newer murmur on ${old.name} first.`,
  )
}
