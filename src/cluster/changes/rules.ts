/**
 * What nodes ask for by themselves. Each rule is one function, from what this node sees to the requests that it wants to be
 * pending: `Rules` makes those that are new, and withdraws those that are no longer wanted.
 *
 * Some rules are for each node: to join, and to say what its program understands. The others are for the voters, and follow
 * from the record and from who is down. Their requests name no author, so those of all voters are one. A voter that sees no
 * reason for one objects to it, by the condition that the rule itself goes by.
 */
import type { AdvisedRefusal } from '../../base/advice.js'
import { NEVER, type Millis } from '../../base/machine.js'
import { encodeUtf8 } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { eachLacking, placed, placeOf, type Quota } from '../../ring/placement.js'
import { DEFAULT_BAR } from '../../ring/rebalance.js'
import { settingsIn } from '../cluster-settings.js'
import {
  givenUpBy,
  HOSTS_MAX,
  intentOf,
  newcomerIn,
  newcomerOf,
  NOBODY_ASKED,
  sayChange,
  type Intent,
  type Newcomer,
  type RingChange,
} from '../intent.js'
import { ENDING } from '../locks/times.js'
import type { Peers } from '../peers.js'
import { ringOf } from '../plan/layout.js'
import { turnedAway } from '../plan/membership.js'
import { inOrder } from '../plan/committee.js'
import { acksOf, NO_INPUTS, type Blocked } from '../plan/plan.js'
import { judgeRebalance, passOver } from '../plan/rebalancing.js'
import { newcomersOf, cannotEndWithout } from '../plan/stages.js'
import { digestHex } from '../record/digest.js'
import { hasFeature } from '../record/features.js'
import { heldNamedNow } from '../record/named-now.js'
import type { EncodedRecord } from '../record/record-bytes.js'
import {
  type Banned,
  bannedIn,
  isVoter,
  majority,
  memberOf,
  nameIn,
  type Move,
  type RecordMember,
  type RingRecord,
  votersOf,
} from '../record/record.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { RingSettings } from '../ring-settings.js'
import { joiningAnew, whyBanned } from '../recovery-advice.js'
import { acksFor, type Own } from './acks.js'
import { keeping } from './copy-fact.js'
import { DETECTION_SPREAD_MS, findDoomedMembers } from './join-cancellation.js'
import { joinOf, preview } from './preview.js'
import { cancelOfMove, isKept, isSame, type Requests } from './requests.js'

/** The wait before a node asks to join again: what ended its request may be over by then. */
const JOIN_AGAIN: Millis = 30_000
/** How long, and how often, a new node looks for the members of whom it may replace one. */
const MEETING: Millis = 3000
const MEETING_AGAIN: Millis = 1000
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

type NameAndAddress = Pick<Newcomer, 'name' | 'address'>

interface Parts {
  readonly outbox: RingOutbox
  readonly peers: Peers
  readonly requests: Requests
}

interface RuleSettings extends Pick<RingSettings, 'silentFor' | 'joinerPatience'> {
  /** How long the locks of a node outlive it, at most. */
  readonly lockTtl: Millis
  /** Name or host id of the dead member whose place this node takes, or ''. */
  readonly replaces: string
  /** How many nodes found a ring together; 0 for a node that founds none. */
  readonly expect: number
  readonly features: number
}

/** What the rules go by, beside what gossip says. */
export interface Sight {
  readonly current: EncodedRecord
  readonly record: RingRecord
  readonly own: Own
  /** Whether the disk works and is no old copy, so that this node could be a voter. */
  readonly votes: boolean
  /** Whether the disk is an old copy, and has the newest record by now: an earlier one may not know that this node has joined. */
  readonly isOldCopy: boolean
  readonly blocked: readonly Blocked[]
  /** Whether another ring has the name of this cluster. */
  readonly isBeside: boolean
  readonly now: Millis
}

export class Rules {
  private readonly self: HostId
  private readonly parts: Parts
  private readonly settings: RuleSettings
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
  /** Name or host id of the member to be replaced. One that was still joining hands on what it was about to do. */
  private replaces: string
  /** The join of a dead node that this one cancels to take its place, and `replaces` before that. */
  private takeover:
    { readonly move: string; readonly joiner: HostId; readonly replaces: string } | undefined
  /** The member that this node took for its former self when it last chose how to join. */
  private predecessor: HostId | undefined
  private searchedAtRevision = -1
  private joinAt: Millis = 0
  /** Whether this node keeps nothing, and its ring has ended for good. */
  isForsaken = false
  private wasMember = false
  /** The refusal that the operator was told of last. */
  private refusal = ''

  constructor(self: HostId, parts: Parts, settings: RuleSettings) {
    this.self = self
    this.parts = parts
    this.settings = settings
    this.ephemeralGone = Math.max(settings.silentFor, settings.lockTtl + ENDING)
    this.replaces = settings.replaces
  }

  get wakeAt(): Millis {
    return this.dueAt
  }

  /** Whether this node, which is not a member, wants the place of one that is. */
  isSeekingPlace(record: RingRecord): boolean {
    const hasPredecessor = memberOf(record, this.predecessor ?? '') !== undefined
    return (
      hasPredecessor || (this.wanted.get('join') ?? []).some(({ wish }) => wish.kind === 'replace')
    )
  }

  work(sight: Sight): void {
    const { record, now, votes, isOldCopy, blocked, isBeside } = sight
    const { peers, requests } = this.parts
    const isMember = memberOf(record, this.self) !== undefined
    this.wasMember ||= isMember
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
    this.ask('join', isMember ? [] : this.joining(sight), sight)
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

  /** The request for a change, as it is pending or as it would be made now. */
  private requestFor(
    wish: RingChange,
    { record, now }: Sight,
    author = NOBODY_ASKED,
    stamp = 0,
  ): Intent {
    const { requests } = this.parts
    const all = [...requests.mine, ...requests.pending(record, now)]
    const isIt = (each: Intent): boolean => each.author === author && isSame(each.wish, wish)
    return all.find(isIt) ?? intentOf(author, record.epoch, stamp, wish)
  }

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

  /** A node outside the ring asks to come in, by the settings of its last start. */
  private joining(sight: Sight): readonly Intent[] {
    const { record, votes, now } = sight
    const { peers, requests } = this.parts
    const banned = bannedIn(record, this.self)
    if (banned !== undefined) {
      // One that was decommissioned while it runs is told of that by the record.
      if (!this.wasMember || banned.epoch !== record.epoch)
        this.refuse('join', {
          reason: whyBanned('This node', banned),
          steps: joiningAnew(banned.name),
        })
      return []
    }
    const identity = peers.identity(this.self)
    if (sight.isOldCopy && identity !== undefined) this.refuseOldCopy(identity.name)
    // With a failing or old disk it would be a replica that answers nothing.
    if (!votes || identity === undefined || this.isUpToOthers(sight)) return []
    this.reconsiderWayIn(identity, sight)
    if (now < this.joinAt) {
      this.lookAt(this.joinAt, now)
      return (this.wanted.get('join') ?? []).filter((each) => requests.mine.includes(each))
    }
    if (this.isEarly(sight)) return []
    this.joinAt = now + JOIN_AGAIN
    if (this.replaces !== '') this.follow(sight)
    const wish = this.wayIn(newcomerOf(identity, this.settings.features), sight)
    this.lookAt(this.joinAt, now)
    const problem = wish && (this.unlikeMembers(record) ?? this.foreseen(sight, wish))
    if (wish !== undefined && problem !== undefined) this.refuse(wish.kind, problem)
    const isAsked = wish !== undefined && problem === undefined
    return [
      ...this.endingUnfinished(sight),
      ...(isAsked ? [this.requestFor(wish, sight, this.self, identity.generation)] : []),
    ]
  }

  /** Makes this node choose again at once how to join, if gossip has disproved its last choice. */
  private reconsiderWayIn(who: NameAndAddress, { record, now }: Sight): void {
    const { takeover } = this
    if (takeover !== undefined && this.parts.peers.isPresent(takeover.joiner)) {
      const isCancelled = record.moves.some(
        ({ id, stage }) => id === takeover.move && stage === 'back',
      )
      if (!isCancelled && memberOf(record, takeover.joiner) !== undefined) {
        this.replaces = takeover.replaces
        this.takeover = undefined
        this.joinAt = now
      }
    }
    // Only news of an absent member can make it the predecessor. The search is slow in a large ring.
    const { silentRevision } = this.parts.peers
    if (this.predecessor === undefined && silentRevision === this.searchedAtRevision) return
    this.searchedAtRevision = silentRevision
    const predecessor = this.replaces === '' ? this.findPredecessor(who, record)?.hostId : undefined
    if (predecessor !== this.predecessor) this.joinAt = now
    this.predecessor = predecessor
  }

  /**
   * Whether this node keeps nothing, and waits a while for others to ask for the removal of a dead member that kept nothing: one
   * record then changes both. If both counted as voters, a copy that dies again and again would cost the ring its majority.
   */
  private isEarly({ record, now }: Sight): boolean {
    const { peers, requests } = this.parts
    if (!peers.isEphemeral(this.self)) return false
    const asked = requests.pending(record, now).flatMap(({ wish }) => givenUpBy(wish))
    const hostIds = record.members.map(({ hostId }) => hostId)
    const isEarly =
      hostIds.some((id) => (peers.lostAt(id) ?? now) > now && !asked.includes(id)) ||
      (hostIds.some((id) => peers.identity(id) === undefined) && this.isMeeting(now))
    if (isEarly) this.lookAt(now + SECOND, now)
    return isEarly
  }

  /** Whether an operator has cancelled the request of this node to come in, or brings it in by another one. */
  private isUpToOthers({ record, now }: Sight): boolean {
    const { requests } = this.parts
    const bringsIn = ({ wish }: Intent): boolean => newcomerIn(wish)?.hostId === this.self
    const isOwn = ({ author }: Intent): boolean => author === this.self
    return (
      requests.cancelled.some((each) => isOwn(each) && bringsIn(each)) ||
      requests.pending(record, now).some((each) => !isOwn(each) && bringsIn(each))
    )
  }

  /**
   * If the member to be replaced is still joining, there is no place to take yet. This node then ends that join, and does what
   * the other was about to do: join, or replace a third node.
   */
  private follow({ record, now }: Sight): void {
    const { peers } = this.parts
    const [old, ...more] = this.calledIn(record.members)
    const move = old && joinOf(record, old.hostId)
    if (old === undefined) {
      const cancelled = record.banned.filter(({ as }) => as === 'cancelled')
      if (this.calledIn(cancelled).length > 0) this.replaces = ''
    } else if (move !== undefined && more.length === 0 && !peers.isPresent(old.hostId)) {
      if (peers.identity(old.hostId) === undefined && this.isMeeting(now)) return
      this.takeover = { move: move.id, joiner: old.hostId, replaces: this.replaces }
      this.replaces = move.by === '' ? '' : (move.nodes[0] ?? '')
    }
  }

  private endingUnfinished(sight: Sight): readonly Intent[] {
    const move = sight.record.moves.find(({ id }) => id === this.takeover?.move)
    if (move === undefined || move.stage === 'back') return []
    return [this.requestFor({ kind: 'cancel', move: move.id }, sight, this.self)]
  }

  /** Those that have the name or the host id of the member to be replaced; where none has, those that joined by that name. */
  private calledIn<T extends Pick<Banned, 'name' | 'hostId'>>(nodes: readonly T[]): readonly T[] {
    const { peers } = this.parts
    const called = nodes.filter(({ name, hostId }) =>
      [peers.nameNow(hostId) ?? name, hostId].includes(this.replaces),
    )
    return called.length > 0 ? called : nodes.filter(({ name }) => name === this.replaces)
  }

  /** To join, or to replace a member; undefined where it is not clear which, or that one is there. */
  private wayIn(who: Newcomer, sight: Sight): RingChange | undefined {
    const { record } = sight
    const { peers, requests } = this.parts
    if (this.replaces === '') return this.ownPlace(who, sight)
    const called = this.calledIn(record.members)
    const [old] = called
    if (old !== undefined && requests.stays(old.hostId)) return undefined
    if (old?.state === 'joining') {
      if (peers.identity(old.hostId) === undefined && this.isMeeting(sight.now)) return undefined
      const how = 'Stop it first, or start this node without --replace'
      const reason = `${old.name} is joining, and alive`
      this.refuse('replace', { reason, steps: [{ do: 'mend', how }] })
      return undefined
    }
    if (old !== undefined && called.length === 1)
      return { kind: 'replace', hostId: old.hostId, by: who, loseData: false }
    const isMet = called.every(({ hostId }) => peers.identity(hostId) !== undefined)
    if (!isMet && this.isMeeting(sight.now)) return undefined
    const dead = called.filter(({ hostId }) => !peers.isPresent(hostId))
    const ids = dead.map(({ hostId }) => `\`--replace ${hostId}\``).join(' or ')
    const named = ids === '' ? '--replace and one of the names in `murmur status`' : ids
    const how = `Start it with ${named}, or without --replace: it then joins as a further node`
    const reason = `${called.length} members of the ring are called ${this.replaces}`
    this.refuse('replace', { reason, steps: [{ do: 'mend', how }] })
    return undefined
  }

  /**
   * To join; or, for a node that has lost its disk, such as a container that was started again without a volume, to replace the
   * member that it was: one that is down or has left, and had this name and address. Its rows are then copied once, and to the same tokens. One
   * that is known to keep nothing is removed anyway.
   *
   * @returns undefined as long as this node has not heard of that member
   */
  private ownPlace(who: Newcomer, { record, now }: Sight): RingChange | undefined {
    const { peers } = this.parts
    const mayBeFormer = ({ hostId, name, address }: RecordMember): boolean =>
      peers.identity(hostId) === undefined && (name === who.name || address === who.address)
    if (record.members.some(mayBeFormer) && this.isMeeting(now)) return undefined
    const former = this.findPredecessor(who, record)
    if (former === undefined) return { kind: 'join', who }
    const { hostId, dc, rack } = former
    const isUnknown = peers.identity(hostId) === undefined
    // Gossip forgets one that left long ago. It will have kept what this node keeps.
    const isLost = !peers.isEphemeral(isUnknown ? this.self : hostId)
    const fits = dc === who.dc && rack === who.rack
    // A join would need the former one too: where its rows may be lost, the operator is asked.
    return isLost && fits
      ? { kind: 'replace', hostId, by: who, loseData: false }
      : { kind: 'join', who }
  }

  /**
   * The absent member that last ran with this name and address. The record has those with which a
   * member joined, so they count only if gossip knows no later ones.
   */
  private findPredecessor(who: NameAndAddress, record: RingRecord): RecordMember | undefined {
    const { peers } = this.parts
    return peers.awayFrom(record, this.self).find((member) => {
      const { name, address } = peers.identity(member.hostId) ?? member
      return name === who.name && address === who.address && member.state === 'normal'
    })
  }

  /** Whether this node has just started, and may not have met all members: none of them is dead for that. */
  private isMeeting(now: Millis): boolean {
    if (now >= this.since('join', 'meets the members', now) + MEETING) return false
    this.joinAt = now + MEETING_AGAIN
    return true
  }

  /** Why this node would be refused, if that can be foreseen. It does not wait for a member that has come back. */
  private foreseen({ current }: Sight, wish: RingChange): AdvisedRefusal | undefined {
    const { peers } = this.parts
    const named = heldNamedNow(current, peers)
    // A full preview would place the tokens of the joiner, which takes long in a large ring.
    const seen =
      wish.kind === 'join' ? turnedAway(named.record, wish.who) : preview(named, wish, this.self)
    if (seen?.kind !== 'refused') return undefined
    const isBack = wish.kind === 'replace' && peers.isPresent(wish.hostId)
    if (!isBack) return { reason: seen.why, steps: seen.steps }
    const how = 'Start it again without --replace, and it joins as a further node'
    const reason = `${nameIn(named.record, wish.hostId)} is up, and keeps its place`
    return { reason, steps: [{ do: 'mend', how }] }
  }

  /** Why this node may not join members that keep another kind of data: it could not copy their rows. */
  private unlikeMembers({ members }: RingRecord): AdvisedRefusal | undefined {
    const { peers } = this.parts
    const own = peers.keeps(this.self)
    const there = members.filter(({ hostId }) => peers.isPresent(hostId) && peers.get(hostId)?.ring)
    const unlike = there.filter(({ hostId }) => peers.keeps(hostId) !== own)
    const [first] = unlike
    if (first === undefined) return undefined
    const names = unlike.map(({ name }) => name).join(', ')
    const theirs = keeping(peers.keeps(first.hostId))
    return {
      reason: `this node keeps ${keeping(own)} beside it, and members of the ring ${theirs}: ${names}`,
      steps: [{ do: 'mend', how: 'Start it again with the same settings as the members' }],
    }
  }

  /** A failing disk may work again, and then its node joins. An old copy stays one. */
  private refuseOldCopy(name: string): void {
    const reason = 'its data directory is an old copy, with which a node never votes'
    if (this.settings.replaces === '')
      return this.refuse('join', { reason, steps: joiningAnew(name) })
    const how = 'Start it again with the same settings, and with an empty data directory'
    this.refuse('replace', { reason, steps: [{ do: 'mend', how }] })
  }

  /** Tells the operator once why this node cannot come in. */
  private refuse(wish: RingChange['kind'], refusal: AdvisedRefusal): void {
    const { reason } = refusal
    if (reason === this.refusal) return
    this.refusal = reason
    this.parts.outbox.event({ kind: 'ring.refused', wish, ...refusal })
  }

  /** A member reports the feature level of its program, if the record has another one. */
  private understanding(sight: Sight): readonly Intent[] {
    const { self: hostId, settings } = this
    const { features } = settings
    const member = memberOf(sight.record, hostId)
    if (member === undefined || member.features === features) return []
    if (features < sight.record.features) return []
    return [this.requestFor({ kind: 'understand', hostId, features }, sight, hostId)]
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
      : [this.requestFor({ kind: 'replaceVoters', hostIds: down }, sight)]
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
    return [this.requestFor({ kind: 'remove', hostIds, loseData }, sight, this.self)]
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
      return fresh && `${nameIn(record, fresh)} has not been down for long enough here`
    }
    case 'rebalance':
      if (!autoRebalance) return 'autoRebalance is off'
      return isWorthLevelling(record) ? undefined : 'the ring is even enough'
    case 'replaceVoters':
    case 'cancel':
      // Operators cancel what the voters asked for in their name.
      return undefined
    default:
      return `nobody asked for it, and no policy would ${wish.kind}`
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
