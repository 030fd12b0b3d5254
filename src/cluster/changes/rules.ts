/**
 * What nodes ask for by themselves. Each rule is one function, from what this node sees to the requests that it wants to be
 * pending: `Rules` makes those that are new, and withdraws those that are no longer wanted.
 *
 * Some rules are for each node: to join, and to say what its program understands. The others are for the voters, and follow
 * from the record and from who is down. Their requests name no author, so those of all voters are one. A voter that sees no
 * reason for one objects to it, by the condition that the rule itself goes by.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import { encodeUtf8 } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { eachLacking, placed, placeOf, type Quota } from '../../ring/placement.js'
import { DEFAULT_BAR } from '../../ring/rebalance.js'
import { settingsIn } from '../cluster-settings.js'
import {
  HOSTS_MAX,
  intentOf,
  newcomerIn,
  NOBODY_ASKED,
  sayChange,
  type Intent,
  type RingChange,
} from '../intent.js'
import { ENDING } from '../locks/times.js'
import type { Peers } from '../peers.js'
import { ringOf } from '../plan/layout.js'
import { inOrder } from '../plan/committee.js'
import { acksOf, NO_INPUTS } from '../plan/plan.js'
import { judgeRebalance, passOver } from '../plan/rebalancing.js'
import { newcomersOf, cannotEndWithout } from '../plan/stages.js'
import { digestHex } from '../record/digest.js'
import { hasFeature } from '../record/features.js'
import {
  isVoter,
  majority,
  memberOf,
  nameIn,
  type Move,
  type RecordMember,
  type RingRecord,
  votersOf,
} from '../record/record.js'
import type { RingSettings } from '../ring-settings.js'
import { acksFor } from './acks.js'
import { DETECTION_SPREAD_MS, findDoomedMembers } from './join-cancellation.js'
import { JoinRule } from './join-rule.js'
import { requestFor, type RuleParts, type Sight } from './rule-inputs.js'
import { joinOf } from './preview.js'
import { cancelOfMove, isKept } from './requests.js'

/** How long the set of dead members must have been the same: deaths of one cause are one change. */
const CUT_STABLE: Millis = 3000
/** Nodes that went down within this time are given up together. */
const CUT_SPREAD: Millis = DETECTION_SPREAD_MS
const SECOND: Millis = 1000
/** Hexadecimal digits of a stamp: 48 bits, which a number holds exactly. */
const STAMP_DIGITS = 12
/** The most that a node may hold after the voters' levelling, in thousandths of its rack's mean. */
export const POLICY_BAR = Math.round(DEFAULT_BAR * 1000)

type Rule =
  | 'join'
  | 'understand'
  | 'replace voters'
  | 'bury ephemeral'
  | 'autoReplace'
  | 'autoRebalance'
  | 'end movements'

interface RuleSettings extends Pick<RingSettings, 'silentFor' | 'joinerPatience'> {
  /** How long the locks of a node outlive it, at most. */
  readonly lockTtl: Millis
  /** Name or host id of the dead member whose place this node takes, or ''. */
  readonly replaces: string
  /** How many nodes found a ring together; 0 for a node that founds none. */
  readonly expect: number
  readonly features: number
}

export class Rules {
  private readonly self: HostId
  private readonly parts: RuleParts
  private readonly settings: RuleSettings
  readonly joinRule: JoinRule
  /**
   * How long a member that keeps nothing is away until it is removed. Until then it counts as a voter, and one more death may
   * cost the majority. But its locks are free by then: new lock voters would count its session as heard a moment ago.
   */
  private readonly ephemeralGone: Millis
  /** The requests that each rule wanted last; at most one entry for each rule. */
  private readonly wanted = new Map<Rule, readonly Intent[]>()
  /** Since when something has been as it is; at most one entry for each rule. */
  private readonly lasting = new Map<Rule, { readonly value: string; readonly since: Millis }>()
  /** When the rules are asked again, if nothing changes until then. */
  private dueAt: Millis = NEVER
  /** What the last answers followed from, at most nine things: the same ones give no others. */
  private seen: readonly unknown[] = []
  /** Whether this node keeps nothing, and its ring has ended for good. */
  isForsaken = false

  constructor(self: HostId, parts: RuleParts, settings: RuleSettings) {
    this.self = self
    this.parts = parts
    this.settings = settings
    this.ephemeralGone = Math.max(settings.silentFor, settings.lockTtl + ENDING)
    this.joinRule = new JoinRule(self, parts, settings)
  }

  get wakeAt(): Millis {
    return this.dueAt
  }

  work(sight: Sight): void {
    const { record, now, votes, isOldCopy, blocked, isBeside } = sight
    const { peers, requests } = this.parts
    const isMember = memberOf(record, this.self) !== undefined
    // What others say of themselves tells newcomers whom they join, and voters how far movements are.
    const facts = isMember && record.moves.length === 0 ? 0 : peers.revision
    const behind = blocked.map((each) => each.behind).join()
    const { presenceRevision, intentsRevision } = peers
    const heard = [presenceRevision, intentsRevision, facts, isBeside]
    const seen = [record, requests.mine, votes, isOldCopy, behind, ...heard]
    if (now < this.dueAt && seen.every((each, i) => each === this.seen[i])) return
    this.seen = seen
    this.evaluate(sight)
  }

  /**
   * Evaluates the rules without their cache. A new request or an earlier deadline shows a lost
   * wake-up: an input of the rules changed, and `work` was not called or did not notice.
   *
   * @returns a description of the difference, or undefined if there is none
   */
  audit(sight: Sight): string | undefined {
    const { requests } = this.parts
    const [before, deadline] = [requests.mine, this.dueAt]
    // Some rules poll once a second.
    if (deadline <= sight.now + SECOND) return undefined
    this.evaluate(sight)
    const added = requests.mine.find((intent) => !before.includes(intent))
    if (added !== undefined)
      return `the rules had not requested ${sayChange(added.wish, sight.record)}`
    if (this.dueAt < deadline - 1)
      return `the rules had missed a deadline in ${Math.round(this.dueAt - sight.now)} ms`
    this.dueAt = deadline
    return undefined
  }

  private evaluate(sight: Sight): void {
    const { record } = sight
    const isMember = memberOf(record, this.self) !== undefined
    this.parts.peers.downtime.update(record, sight.now)
    this.dueAt = NEVER
    const isVoting = isVoter(record, this.self)
    this.isForsaken = this.hasEnded(sight, isMember)
    this.ask('join', this.joinRule.evaluate(sight), sight)
    this.lookAt(this.joinRule.wakeAt, sight.now)
    this.ask('understand', this.understanding(sight), sight)
    this.ask('replace voters', isVoting ? this.replacingVoters(sight) : [], sight)
    this.ask('bury ephemeral', isVoting ? this.buryingEphemeral(sight) : [], sight)
    this.ask('autoReplace', isVoting ? this.givingUp(sight) : [], sight)
    this.ask('autoRebalance', isVoting ? this.levelling(sight) : [], sight)
    this.ask('end movements', isVoting ? this.endingMovements(sight) : [], sight)
  }

  // ANCHOR: withdraw
  /** Makes the requests that a rule wants, and withdraws those that it no longer wants: a node is back, or a setting is off. */
  private ask(rule: Rule, wanted: readonly Intent[], { record, now }: Sight): void {
    const { requests } = this.parts
    for (const { id } of this.wanted.get(rule) ?? [])
      if (wanted.every((intent) => intent.id !== id)) requests.withdraw(id)
    this.wanted.set(rule, wanted)
    const known = wanted.length === 0 ? [] : requests.pending(record, now)
    for (const intent of wanted)
      if ([...known, ...requests.cancelled].every(({ id }) => id !== intent.id))
        requests.add(intent, now)
  }
  // ANCHOR_END: withdraw

  /** Since when something that a rule goes by has been the same. */
  private since(rule: Rule, value: string, now: Millis): Millis {
    const held = this.lasting.get(rule)
    if (held?.value === value) return held.since
    this.lasting.set(rule, { value, since: now })
    return now
  }

  /** At least 1 ms from now: a rest of less, left by rounding, would wake the node in a loop. */
  private lookAt(due: Millis, now: Millis): void {
    this.dueAt = Math.min(this.dueAt, Math.max(due, now + 1))
  }

  /** Whether an observed downtime has reached a timeout. If not, the rules run again when it will. */
  private awaitDowntime(observed: Millis | undefined, timeout: Millis, now: Millis): boolean {
    if (observed === undefined) return false
    if (observed >= timeout) return true
    if (this.parts.peers.downtime.isObserving) this.lookAt(now + timeout - observed, now)
    return false
  }

  // ---- Of each node ----

  /** A member reports the feature level of its program, if the record has another one. */
  private understanding(sight: Sight): readonly Intent[] {
    const { self: hostId, settings } = this
    const { features } = settings
    const member = memberOf(sight.record, hostId)
    if (member === undefined || member.features === features) return []
    if (features < sight.record.features) return []
    return [
      requestFor(this.parts.requests, { kind: 'understand', hostId, features }, sight, hostId),
    ]
  }

  // ---- Of the voters ----

  /** Members of the committee that have been away for long give up their seats. */
  private replacingVoters(sight: Sight): readonly Intent[] {
    const { record, now } = sight
    const { downtime } = this.parts.peers
    const down = record.committee.filter((hostId) =>
      this.awaitDowntime(downtime.absentFor(hostId, now), this.settings.silentFor, now),
    )
    return down.length === 0
      ? []
      : [requestFor(this.parts.requests, { kind: 'replaceVoters', hostIds: down }, sight)]
  }

  /**
   * Whether the ring of a node that keeps nothing can never change again, because most of its voters kept nothing either and
   * are gone; and, for a member, whether there is another ring to join, or there are enough newcomers to found one. Nobody can
   * tell dead voters from voters behind a partition. So newcomers are asked for: somebody has found it right to start them. One
   * that only waits to join such a ring has nothing to lose, and is a newcomer again once it forgets that ring.
   */
  private hasEnded({ record, isBeside, now }: Sight, isMember: boolean): boolean {
    const { peers } = this.parts
    const { expect } = this.settings
    if (!peers.isEphemeral(this.self)) return false
    const voters = votersOf(record)
    const needed = majority(voters.length)
    if (this.hereOf(voters).length >= needed) return false
    this.lookAt(now + SECOND, now)
    const isGone = ({ hostId }: RecordMember): boolean => (peers.lostAt(hostId) ?? NEVER) <= now
    const gone = voters.filter(isGone).length
    if (voters.length - gone >= needed) return false
    // One with a disk keeps the ring, and newcomers wait for it.
    const here = this.hereOf(record.members)
    if (here.some(({ hostId }) => !peers.isEphemeral(hostId))) return false
    if (isBeside || !isMember) return true
    const newcomers = [...peers.founders().values()].filter(
      (each) => peers.isPresent(each.hostId) && each.founder?.expect === expect,
    )
    // A single one may only be the next step of a redeploy. One of those that are gone may have been such a copy too many.
    const replacing = Math.min(expect, gone - 1)
    return expect > 0 && newcomers.length >= Math.max(1, replacing, expect - here.length)
  }

  private hereOf(members: readonly RecordMember[]): readonly RecordMember[] {
    const { peers } = this.parts
    return members.filter(({ hostId }) => hostId === this.self || peers.isPresent(hostId))
  }

  /**
   * Members that keep nothing never come back once they are away. One voter asks for their removal, as an operator would, so
   * that voters with earlier programs agree too.
   */
  private buryingEphemeral(sight: Sight): readonly Intent[] {
    const { record, current, now } = sight
    const { peers, requests } = this.parts
    const away = peers.awayFrom(record, this.self)
    const gone = away.flatMap(({ hostId }) => {
      const due = peers.lostAt(hostId, this.ephemeralGone)
      return due === undefined ? [] : [{ hostId, due }]
    })
    for (const { due } of gone) if (due > now) this.lookAt(due, now)
    // Earlier programs know no members that keep nothing, and would not ask in their turn.
    const present = this.hereOf(votersOf(record)).filter(({ features }) =>
      hasFeature(features, 'ephemeralMembers'),
    )
    const due = gone.filter((each) => each.due <= now).map(({ hostId }) => hostId)
    if (due.length === 0 || inOrder(present, current.digest)[0]?.hostId !== this.self) return []
    const wishes = requests.pending(record, now).map(({ wish }) => wish)
    const taken = wishes.flatMap((wish) => (wish.kind === 'replace' ? [wish.hostId] : []))
    const all = new Set(away.map(({ hostId }) => hostId))
    const left = due.filter((hostId) => !taken.includes(hostId))
    const spared = expendable(record, left, all)
    // A ring with ephemeral members stores no rows, so a keyspace without a quorum loses none.
    const loseData = spared.length < left.length && peers.keeps(this.self) === ''
    const hostIds = (loseData ? left : spared).slice(0, HOSTS_MAX)
    if (hostIds.length === 0) return []
    return [
      requestFor(this.parts.requests, { kind: 'remove', hostIds, loseData }, sight, this.self),
    ]
  }

  /** With autoReplace the ring gives up members that are down for long, those of one cause together. */
  private givingUp(sight: Sight): readonly Intent[] {
    const { record, now } = sight
    const { peers, requests } = this.parts
    const { autoReplace, autoReplaceAfter } = settingsIn(record.config)
    const fallen = peers.awayFrom(record, this.self).flatMap(({ hostId, state }) => {
      const downFor = state === 'joining' ? undefined : peers.downtime.downFor(hostId, now)
      return downFor === undefined ? [] : [{ hostId, wait: autoReplaceAfter * SECOND - downFor }]
    })
    const markOf = (dead: typeof fallen): string =>
      dead
        .map(({ hostId }) => `${hostId} ${generationOf(hostId, peers)}`)
        .sort()
        .join()
    const stableAt = this.since('autoReplace', markOf(fallen), now) + CUT_STABLE
    const asked = this.stillRight('autoReplace', sight)
    if (!autoReplace || !peers.downtime.isObserving) return asked
    const due = fallen.filter(({ wait }) => wait <= 0)
    const next = Math.min(...fallen.flatMap(({ wait }) => (wait > 0 ? wait : [])))
    // Those that are due may have to be kept: then no record follows, and nothing else wakes this rule.
    this.lookAt(now + next, now)
    const at = due.length === 0 || next <= CUT_SPREAD ? now + next : stableAt
    if (now < at) {
      this.lookAt(at, now)
      return asked
    }
    const wishes = requests.pending(record, now).map(({ wish }) => wish)
    // The nodes of movements under way, and those that a pending request replaces.
    const taken = new Set(record.moves.flatMap(({ nodes }) => nodes))
    for (const wish of wishes) if (wish.kind === 'replace') taken.add(wish.hostId)
    const ids = due
      .map(({ hostId }) => hostId)
      .filter((id) => !taken.has(id) && !isKept(record, id, generationOf(id, peers)))
    const down = new Set(fallen.map(({ hostId }) => hostId))
    // One removal has all dead nodes that fit: two would wait for each other's nodes, and never begin.
    const hostIds = ids.length === 0 ? [] : expendable(record, ids, down).slice(0, HOSTS_MAX)
    const removed = new Set(wishes.flatMap((wish) => (wish.kind === 'remove' ? wish.hostIds : [])))
    if (hostIds.every((hostId) => removed.has(hostId))) return asked
    return [formed(sight, { kind: 'remove', hostIds, loseData: false }, markOf(due))]
  }

  /** With autoRebalance the ring is levelled once it has stood still, as after leaves. */
  private levelling(sight: Sight): readonly Intent[] {
    const { record, now } = sight
    const { peers, requests } = this.parts
    const { autoRebalance, rebalancePause } = settingsIn(record.config)
    const cancelled = requests.cancelled.filter(({ wish }) => wish.kind === 'rebalance').length
    const since = this.since('autoRebalance', `${shapeOf(record)} ${cancelled}`, now)
    const asked = this.stillRight('autoRebalance', sight)
    // The request of a newcomer that has died would wait for ever.
    const isViable = ({ wish }: Intent): boolean => {
      const who = newcomerIn(wish)
      return who === undefined || peers.isPresent(who.hostId)
    }
    if (!autoRebalance || record.moves.length > 0 || requests.pending(record, now).some(isViable))
      return asked
    if (peers.awayFrom(record, this.self).length > 0) return []
    const at = since + rebalancePause * SECOND
    if (now < at) {
      this.lookAt(at, now)
      return []
    }
    return isWorthLevelling(record)
      ? [formed(sight, { kind: 'rebalance', bar: POLICY_BAR }, '')]
      : []
  }

  /** What a rule asked for before, and a voter would still agree to. */
  private stillRight(rule: Rule, { record, now }: Sight): readonly Intent[] {
    const { peers, requests } = this.parts
    return (this.wanted.get(rule) ?? []).filter(
      (intent) =>
        requests.mine.includes(intent) && objectionTo(intent, record, peers, now) === undefined,
    )
  }

  /**
   * Movements end that could not end otherwise: those that wait for a node that is being removed, and those whose newcomer
   * is dead while another change waits. A dead newcomer of one that goes back already is given up: the barrier then passes it
   * over.
   */
  private endingMovements(sight: Sight): readonly Intent[] {
    const { record, own, blocked, now } = sight
    if (record.moves.length === 0) return []
    const { peers, requests } = this.parts
    const gone = findDoomedMembers(requests.pending(record, now), peers)
    const acks = acksOf(gone.size === 0 ? NO_INPUTS : acksFor(record, peers, own))
    return record.moves.flatMap((move): readonly Intent[] => {
      if (move.stage === 'back') return this.givingUpNewcomers(move, sight)
      const cancel = cancelOfMove(move.id)
      // Once the cancel is pending, no change is blocked by the movement: the cancel itself counts too.
      const isInTheWay =
        blocked.some(({ behind }) => behind === move.id) ||
        requests.mine.some(({ id }) => id === cancel.id) ||
        this.blocksAutoReplace(move, sight)
      const isHopeless = cannotEndWithout(record, move, gone, acks)
      return isHopeless || (isInTheWay && this.isDeserted(move, now)) ? [cancel] : []
    })
  }

  /** Whether autoReplace is due for the node that a movement brings in or replaces, and must wait. */
  private blocksAutoReplace(move: Move, { record, now }: Sight): boolean {
    const { peers } = this.parts
    const { autoReplace, autoReplaceAfter } = settingsIn(record.config)
    // After a replacement that gave up data, the new node may have the only replica of a row.
    if (!autoReplace || move.loseData || newcomersOf(move).length === 0) return false
    return move.nodes.some(
      (hostId) =>
        !isKept(record, hostId, generationOf(hostId, peers)) &&
        this.awaitDowntime(peers.downtime.downFor(hostId, now), autoReplaceAfter * SECOND, now),
    )
  }

  /** Whether the newcomer of a movement has been absent for `joinerPatience`, for whatever reason. */
  private isDeserted(move: Move, now: Millis): boolean {
    const { downtime } = this.parts.peers
    return newcomersOf(move).some((hostId) =>
      this.awaitDowntime(downtime.absentFor(hostId, now), this.settings.joinerPatience, now),
    )
  }

  private givingUpNewcomers(move: Move, { record }: Sight): readonly Intent[] {
    if (!hasFeature(record.features, 'removalDuringMovement')) return []
    const { peers } = this.parts
    const hostIds = newcomersOf(move).filter((hostId) => !peers.isPresent(hostId))
    if (hostIds.length === 0) return []
    const wish = { kind: 'remove', hostIds, loseData: false } as const
    // No agent looks it up in a later record, so voters may form it anew when the horizon rises.
    return [intentOf(NOBODY_ASKED, record.horizon, 0, wish)]
  }
}

/** A request of the voters: the record and its mark tell it from an equal one of another time. */
function formed({ current, record }: Sight, wish: RingChange, mark: string): Intent {
  const hash = digestHex(encodeUtf8(`${current.digest} ${mark}`))
  return intentOf(NOBODY_ASKED, record.epoch, parseInt(hash.slice(0, STAMP_DIGITS), 16), wish)
}

/**
 * Why this node sees no reason for a request of the voters; undefined: it sees one, or somebody asked for it. The rules withdraw
 * by it, and voters object.
 */
export function objectionTo(
  { author, wish }: Intent,
  record: RingRecord,
  peers: Peers,
  now: Millis,
): string | undefined {
  if (author !== NOBODY_ASKED) return undefined
  const { autoReplace, autoReplaceAfter, autoRebalance } = settingsIn(record.config)
  switch (wish.kind) {
    case 'remove': {
      const { hostIds } = wish
      // Newcomers whose movement goes back are given up without the setting.
      if (hostIds.every((hostId) => joinOf(record, hostId)?.stage === 'back')) return undefined
      if (!autoReplace) return 'autoReplace is off'
      const kept = hostIds.find((hostId) => isKept(record, hostId, generationOf(hostId, peers)))
      if (kept !== undefined) return `the removal of ${nameIn(record, kept)} was cancelled`
      const least = autoReplaceAfter * SECOND - CUT_SPREAD
      const fresh = hostIds.find((id) => (peers.downtime.downFor(id, now) ?? 0) < least)
      return (
        fresh && `${nameIn(record, fresh)} has not been down long enough, as seen by this voter`
      )
    }
    case 'rebalance':
      if (!autoRebalance) return 'autoRebalance is off'
      return isWorthLevelling(record) ? undefined : 'the ring is already balanced'
    case 'replaceVoters':
    case 'cancel':
      // Operators cancel what the voters asked for in their name.
      return undefined
    default:
      return `the request has no author, and no automatic policy requests ${wish.kind}`
  }
}

/** A digest of all that a pass of levelling depends on. */
function shapeOf({ epoch, members, moves }: RingRecord): string {
  if (moves.length > 0) return `moves at ${epoch}`
  const said = ({ hostId, state, tokens }: RecordMember): string =>
    `${hostId} ${state} ${tokens.length} ${tokens[0]?.hi ?? 0} ${tokens[0]?.lo ?? 0}`
  const shape = shapes.get(members) ?? digestHex(encodeUtf8(members.map(said).join()))
  shapes.set(members, shape)
  return shape
}

/** A voter asks whenever any member comes or goes. */
const shapes = new WeakMap<RingRecord['members'], string>()

/** Answers by record: the proposer and each acceptor ask, and a pass over a large ring takes long. */
const answers = new WeakMap<RingRecord, boolean>()

/** Whether the ring is to be levelled automatically: it is uneven enough, and one pass helps enough. */
export function isWorthLevelling(record: RingRecord): boolean {
  const answer = answers.get(record) ?? judgeLevelling(record)
  answers.set(record, answer)
  return answer
}

function judgeLevelling(record: RingRecord): boolean {
  const { rebalanceAbove, rebalanceGain } = settingsIn(record.config)
  const pass = passOver(record, POLICY_BAR)
  // Voters with earlier programs look at the fullest node of the whole ring alone.
  const isWorth = (hasFeature(record.features, 'rebalanceMustImprove') ? pass.evened : [pass]).some(
    ({ before, after }) => before > rebalanceAbove && before - after >= rebalanceGain,
  )
  if (pass.moves.length === 0 || !isWorth) return false
  // Without room in the record the pass would be refused, and the policy would ask again for ever.
  return judgeRebalance(record, 'autoRebalance', POLICY_BAR).kind !== 'refused'
}

/** It tells a death from one before a restart. */
function generationOf(hostId: HostId, peers: Peers): number {
  return peers.identity(hostId)?.generation ?? 0
}

/**
 * The members that can be given up without loss, in order of host id: each of their ranges has a
 * majority of live replicas in every datacenter, as the planner demands. A member of any other range may hold the only copy of a row.
 *
 * @param hostIds members that have been down for long enough
 * @param down all members that are down
 */
export function expendable(
  record: RingRecord,
  hostIds: readonly HostId[],
  down: ReadonlySet<HostId>,
): HostId[] {
  const needed = new Set<HostId>()
  for (const { replication } of record.keyspaces) {
    const placement = placed(ringOf(record), replication)
    const look = (position: number): void => {
      const away = placement.replicasAt(position).filter(({ id }) => down.has(id))
      const hasMajority = ({ dc, replicas }: Quota): boolean =>
        replicas - away.filter((member) => placeOf(member, replication).dc === dc).length >=
        majority(replicas)
      if (!placement.quotas.every(hasMajority)) for (const { id } of away) needed.add(id)
    }
    eachLacking(placement, down, look)
  }
  return hostIds.filter((hostId) => !needed.has(hostId)).sort()
}
