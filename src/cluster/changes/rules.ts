/**
 * Change requests that nodes make automatically. Each rule is a function from this node's view to
 * the requests that should be pending. `Rules` submits the new ones and withdraws those that are no
 * longer needed.
 *
 * Some rules run on every node: joining, and reporting the supported feature level. The rest run on
 * voters, and depend on the record and on which members are down. Most of their requests have no
 * author, so all voters derive the same request. A voter that does not see the rule's condition met
 * objects to it.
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

/**
 * How long the set of dead members must be stable, so that failures with a common cause become one
 * change.
 */
const CUT_STABLE: Millis = 3000
/** Nodes that went down within this window are removed together. */
const CUT_SPREAD: Millis = DETECTION_SPREAD_MS
const SECOND: Millis = 1000
/**
 * Hex digits of the hash that serves as a request's timestamp: 48 bits, which a number holds
 * exactly.
 */
const STAMP_DIGITS = 12
/**
 * The highest ownership that autoRebalance aims to leave on a node, in thousandths of its rack's
 * mean.
 */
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
  /** The longest time for which a node's locks stay held after it dies. */
  readonly lockTtl: Millis
  /** Name or host ID of the dead member that this node replaces, or ''. */
  readonly replaces: string
  /** How many nodes bootstrap a ring together; 0 for a node that only joins. */
  readonly expect: number
  readonly features: number
}

export class Rules {
  private readonly self: HostId
  private readonly parts: RuleParts
  private readonly settings: RuleSettings
  readonly joinRule: JoinRule
  /**
   * How long an ephemeral member must be absent before it is removed. This should be short, because
   * the member still counts as a voter and one more failure may cost the majority. But its locks
   * must have expired first, because new lock voters would treat its session as just renewed.
   */
  private readonly ephemeralGone: Millis
  /** The requests that each rule returned at its last evaluation. */
  private readonly wanted = new Map<Rule, readonly Intent[]>()
  /** For each rule that waits for stable input: that input, and when it last changed. */
  private readonly lasting = new Map<Rule, { readonly value: string; readonly since: Millis }>()
  /** When the rules must be evaluated again, even if nothing changes. */
  private dueAt: Millis = NEVER
  /** The inputs of the last evaluation (at most nine values), used to skip redundant ones. */
  private seen: readonly unknown[] = []
  /** Whether this node is ephemeral and its ring is permanently lost. */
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
    // Peer metadata matters only to joining nodes, and to voters that follow a movement's progress.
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
  /**
   * Submits the requests that a rule returned, and withdraws those that it no longer returns, for
   * example because a node is back or a setting was turned off.
   */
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

  /** Records a rule's input `value`, and returns when it last changed. */
  private since(rule: Rule, value: string, now: Millis): Millis {
    const held = this.lasting.get(rule)
    if (held?.value === value) return held.since
    this.lasting.set(rule, { value, since: now })
    return now
  }

  /**
   * Waits at least 1 ms, because a smaller remainder left by rounding would wake the node in a
   * loop.
   */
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

  // ---- Rules on every node ----

  /**
   * A member reports the feature level that it supports, if the record lists a different one for
   * it.
   */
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

  // ---- Rules on voters ----

  /** Replaces committee members that have been absent for `silentFor`. */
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
   * Whether this ephemeral node should abandon its ring, because most voters were ephemeral too and
   * are gone, so the ring can never change again.
   *
   * Dead voters cannot be told from partitioned ones. A member therefore also requires another ring
   * to join, or enough new nodes to bootstrap one, as evidence that they were started deliberately.
   * A node that is only waiting to join has nothing to lose, and abandons the ring without that
   * evidence.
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
    // A durable member preserves the ring, and new nodes must wait for it.
    const here = this.hereOf(record.members)
    if (here.some(({ hostId }) => !peers.isEphemeral(hostId))) return false
    if (isBeside || !isMember) return true
    const newcomers = [...peers.founders().values()].filter(
      (each) => peers.isPresent(each.hostId) && each.founder?.expect === expect,
    )
    // A single new node may just be the next step of a rolling deployment. Subtract one, because a
    // lost voter may have been such a surplus instance.
    const replacing = Math.min(expect, gone - 1)
    return expect > 0 && newcomers.length >= Math.max(1, replacing, expect - here.length)
  }

  private hereOf(members: readonly RecordMember[]): readonly RecordMember[] {
    const { peers } = this.parts
    return members.filter(({ hostId }) => hostId === this.self || peers.isPresent(hostId))
  }

  /**
   * Removes absent ephemeral members, which never come back. A single voter requests this under its
   * own host ID, as an operator would, so that voters of older versions accept it too.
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
    // Skip voters of older versions, which do not know ephemeral members and would not make the
    // request.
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

  /**
   * With autoReplace, removes members that have been down for long. Members that failed together
   * are removed together.
   */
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
    // The overdue members may not be removable. Then no new record follows, and nothing else would
    // wake this rule.
    this.lookAt(now + next, now)
    const at = due.length === 0 || next <= CUT_SPREAD ? now + next : stableAt
    if (now < at) {
      this.lookAt(at, now)
      return asked
    }
    const wishes = requests.pending(record, now).map(({ wish }) => wish)
    // Skip nodes that are in a movement or that a pending request replaces.
    const taken = new Set(record.moves.flatMap(({ nodes }) => nodes))
    for (const wish of wishes) if (wish.kind === 'replace') taken.add(wish.hostId)
    const ids = due
      .map(({ hostId }) => hostId)
      .filter((id) => !taken.has(id) && !isKept(record, id, generationOf(id, peers)))
    const down = new Set(fallen.map(({ hostId }) => hostId))
    // Put as many dead nodes as fit into one removal. Two removals would wait for each other's
    // nodes and never start.
    const hostIds = ids.length === 0 ? [] : expendable(record, ids, down).slice(0, HOSTS_MAX)
    const removed = new Set(wishes.flatMap((wish) => (wish.kind === 'remove' ? wish.hostIds : [])))
    if (hostIds.every((hostId) => removed.has(hostId))) return asked
    return [formed(sight, { kind: 'remove', hostIds, loseData: false }, markOf(due))]
  }

  /**
   * With autoRebalance, requests a rebalance once ownership has been unchanged for
   * `rebalancePause`, for example after nodes have left.
   */
  private levelling(sight: Sight): readonly Intent[] {
    const { record, now } = sight
    const { peers, requests } = this.parts
    const { autoRebalance, rebalancePause } = settingsIn(record.config)
    const cancelled = requests.cancelled.filter(({ wish }) => wish.kind === 'rebalance').length
    const since = this.since('autoRebalance', `${shapeOf(record)} ${cancelled}`, now)
    const asked = this.stillRight('autoRebalance', sight)
    // Ignore the requests of dead joining nodes, which would stay pending forever.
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

  /**
   * Returns the rule's earlier requests that are still pending and that a voter would not object
   * to.
   */
  private stillRight(rule: Rule, { record, now }: Sight): readonly Intent[] {
    const { peers, requests } = this.parts
    return (this.wanted.get(rule) ?? []).filter(
      (intent) =>
        requests.mine.includes(intent) && objectionTo(intent, record, peers, now) === undefined,
    )
  }

  /**
   * Cancels movements that cannot complete: those that wait for a node that is being removed, and
   * those whose joining node is dead while another change waits. If the movement is already rolling
   * back, its dead joining node is removed, so that the barrier skips it.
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
      // Once the cancellation is pending, no change is reported as blocked by the movement, so
      // count the cancellation itself.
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

  /**
   * Whether a joining node of the movement has been absent for `joinerPatience`, for any reason.
   */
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
    // No agent looks this request up in a later record, so its ID may change when the `horizon`
    // rises.
    return [intentOf(NOBODY_ASKED, record.horizon, 0, wish)]
  }
}

/**
 * Creates an authorless request that all voters derive identically. A hash of the record and `mark`
 * distinguishes it from the same change requested at another time.
 */
function formed({ current, record }: Sight, wish: RingChange, mark: string): Intent {
  const hash = digestHex(encodeUtf8(`${current.digest} ${mark}`))
  return intentOf(NOBODY_ASKED, record.epoch, parseInt(hash.slice(0, STAMP_DIGITS), 16), wish)
}

/**
 * Returns why this node sees no grounds for an automatic request of the voters. Undefined if it
 * does, or if the request has an author. Used both to withdraw requests and to object to proposals.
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
      // Joining nodes whose movement is rolling back are removed even without autoReplace.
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
      // An operator's cancellation of an automatic request has no author either.
      return undefined
    default:
      return `the request has no author, and no automatic policy requests ${wish.kind}`
  }
}

/** Returns a digest of everything that a rebalance pass depends on. */
function shapeOf({ epoch, members, moves }: RingRecord): string {
  if (moves.length > 0) return `moves at ${epoch}`
  const said = ({ hostId, state, tokens }: RecordMember): string =>
    `${hostId} ${state} ${tokens.length} ${tokens[0]?.hi ?? 0} ${tokens[0]?.lo ?? 0}`
  const shape = shapes.get(members) ?? digestHex(encodeUtf8(members.map(said).join()))
  shapes.set(members, shape)
  return shape
}

/** Cached, because a voter needs the digest whenever any member goes up or down. */
const shapes = new WeakMap<RingRecord['members'], string>()

/**
 * Cached by record, because the proposer and each acceptor need the result, and a pass over a large
 * ring is slow.
 */
const answers = new WeakMap<RingRecord, boolean>()

/**
 * Whether the ring is unbalanced enough for autoRebalance, and one pass would improve it enough.
 */
export function isWorthLevelling(record: RingRecord): boolean {
  const answer = answers.get(record) ?? judgeLevelling(record)
  answers.set(record, answer)
  return answer
}

function judgeLevelling(record: RingRecord): boolean {
  const { rebalanceAbove, rebalanceGain } = settingsIn(record.config)
  const pass = passOver(record, POLICY_BAR)
  // Voters of older versions consider only the fullest node of the whole ring.
  const isWorth = (hasFeature(record.features, 'rebalanceMustImprove') ? pass.evened : [pass]).some(
    ({ before, after }) => before > rebalanceAbove && before - after >= rebalanceGain,
  )
  if (pass.moves.length === 0 || !isWorth) return false
  // A pass that does not fit in the record would be rejected, and the rule would request it again
  // forever.
  return judgeRebalance(record, 'autoRebalance', POLICY_BAR).kind !== 'refused'
}

/** The generation distinguishes a failure from one before the node's last restart. */
function generationOf(hostId: HostId, peers: Peers): number {
  return peers.identity(hostId)?.generation ?? 0
}

/**
 * Returns the members that can be removed without data loss, ordered by host ID. As the planner
 * requires, each of their ranges must have a majority of live replicas in every datacenter.
 * Otherwise the member may have the only replica of a row.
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
