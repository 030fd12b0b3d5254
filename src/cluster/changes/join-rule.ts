/**
 * How a node outside the ring requests to enter it: by a join, by replacing the member that
 * `--replace` names, or by replacing the member that it was before it lost its disk.
 */
import { command, joinMessages, msg, setting } from '../../base/message.js'
import { manualStep, type AdvisedRefusal } from '../../base/advice.js'
import { NEVER, type Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import {
  givenUpBy,
  newcomerIn,
  newcomerOf,
  type Intent,
  type Newcomer,
  type RingChange,
} from '../intent.js'
import { turnedAway } from '../plan/membership.js'
import { heldNamedNow } from '../record/named-now.js'
import {
  type Banned,
  bannedIn,
  memberOf,
  nameIn,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import { joiningAnew, whyBanned } from '../recovery-advice.js'
import { keeping } from './copy-fact.js'
import { joinOf, preview } from './preview.js'

import { requestFor, type RuleParts, type Sight } from './rule-inputs.js'

/**
 * Delay before a node repeats its join request. The cause of the last failure may be gone by then.
 */
const JOIN_AGAIN: Millis = 30_000
/**
 * For how long, and how often, a new node checks whether gossip has discovered the members that it
 * might replace.
 */
const MEETING: Millis = 3000
const MEETING_AGAIN: Millis = 1000
const SECOND: Millis = 1000

type NameAndAddress = Pick<Newcomer, 'name' | 'address'>

interface JoinSettings {
  /** Name or host ID of the dead member to replace, or ''. */
  readonly replaces: string
  readonly features: number
}

export class JoinRule {
  private readonly self: HostId
  private readonly parts: RuleParts
  private readonly settings: JoinSettings
  /**
   * Name or host ID of the member to replace. If that member was still joining, this becomes the
   * member that it was replacing, or ''.
   */
  private replaces: string
  /**
   * The unfinished join of a dead node that this node cancels and takes over, with the previous
   * value of `replaces`.
   */
  private takeover:
    | { readonly move: string; readonly joiner: HostId; readonly replaces: string }
    | undefined
  /**
   * The member that this node identified as its own former instance when it last chose how to join.
   */
  private predecessor: HostId | undefined
  private searchedAtRevision = -1
  private joinAt: Millis = 0
  private wasMember = false
  /** The last rejection reported to the operator. */
  private refusal = ''
  /** When this node started waiting for gossip to discover a member. */
  private meetingSince: Millis | undefined
  /** The result of the last evaluation. */
  private wanted: readonly Intent[] = []
  /** When the rule must be evaluated again, even if nothing changes. */
  wakeAt: Millis = NEVER

  constructor(self: HostId, parts: RuleParts, settings: JoinSettings) {
    this.self = self
    this.parts = parts
    this.settings = settings
    this.replaces = settings.replaces
  }

  /** Returns the requests that should be pending now. */
  evaluate(sight: Sight): readonly Intent[] {
    const isMember = memberOf(sight.record, this.self) !== undefined
    this.wasMember ||= isMember
    this.wakeAt = NEVER
    this.wanted = isMember ? [] : this.joining(sight)
    return this.wanted
  }

  /** Whether this node, which is not a member, intends to replace a member. */
  isSeekingPlace(record: RingRecord): boolean {
    const hasPredecessor = memberOf(record, this.predecessor ?? '') !== undefined
    return hasPredecessor || this.wanted.some(({ wish }) => wish.kind === 'replace')
  }

  /** Builds the requests by which this node enters the ring, according to its startup settings. */
  private joining(sight: Sight): readonly Intent[] {
    const { record, votes, now } = sight
    const { peers, requests } = this.parts
    const banned = bannedIn(record, this.self)
    if (banned !== undefined) {
      // A running node that was just decommissioned already gets an event for that.
      if (!this.wasMember || banned.epoch !== record.epoch)
        this.refuse('join', {
          reason: whyBanned('This node', banned),
          steps: joiningAnew(banned.name),
        })
      return []
    }
    const identity = peers.identity(this.self)
    if (sight.isOldCopy && identity !== undefined) this.refuseOldCopy(identity.name)
    // A node with a failing or stale disk must not join, since it could not serve as a replica.
    if (!votes || identity === undefined || this.isUpToOthers(sight)) return []
    this.reconsiderWayIn(identity, sight)
    if (now < this.joinAt) {
      this.wakeAt = this.joinAt
      return this.wanted.filter((each) => requests.mine.includes(each))
    }
    if (this.isEarly(sight)) return []
    this.joinAt = now + JOIN_AGAIN
    if (this.replaces !== '') this.follow(sight)
    const wish = this.wayIn(newcomerOf(identity, this.settings.features), sight)
    this.wakeAt = this.joinAt
    const problem = wish && (this.unlikeMembers(record) ?? this.foreseen(sight, wish))
    if (wish !== undefined && problem !== undefined) this.refuse(wish.kind, problem)
    const isAsked = wish !== undefined && problem === undefined
    return [
      ...this.endingUnfinished(sight),
      ...(isAsked
        ? [requestFor(this.parts.requests, wish, sight, this.self, identity.generation)]
        : []),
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
    // Only an update about an absent member can reveal a predecessor, and the search is slow in a
    // large ring.
    const { silentRevision } = this.parts.peers
    if (this.predecessor === undefined && silentRevision === this.searchedAtRevision) return
    this.searchedAtRevision = silentRevision
    const predecessor = this.replaces === '' ? this.findPredecessor(who, record)?.hostId : undefined
    if (predecessor !== this.predecessor) this.joinAt = now
    this.predecessor = predecessor
  }

  /**
   * Returns true, and schedules a recheck, if this ephemeral node should wait until the removal of
   * a dead ephemeral member is requested. One record then makes both changes. If both nodes counted
   * as voters, a crash-looping instance would cost the ring its majority.
   */
  private isEarly({ record, now }: Sight): boolean {
    const { peers, requests } = this.parts
    if (!peers.isEphemeral(this.self)) return false
    const asked = requests.pending(record, now).flatMap(({ wish }) => givenUpBy(wish))
    const hostIds = record.members.map(({ hostId }) => hostId)
    const isEarly =
      hostIds.some((id) => (peers.lostAt(id) ?? now) > now && !asked.includes(id)) ||
      (hostIds.some((id) => peers.identity(id) === undefined) && this.isMeeting(now))
    if (isEarly) this.wakeAt = now + SECOND
    return isEarly
  }

  /**
   * Whether an operator has cancelled this node's join request, or another node has requested the
   * join on its behalf.
   */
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
   * Handles a member to be replaced that is itself still joining, and so cannot be replaced yet.
   * This node cancels that join and takes over its goal: to join, or to replace a third node.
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
    return [requestFor(this.parts.requests, { kind: 'cancel', move: move.id }, sight, this.self)]
  }

  /**
   * Returns the nodes whose current name or host ID equals `replaces`, or else those that joined
   * under that name.
   */
  private calledIn<T extends Pick<Banned, 'name' | 'hostId'>>(nodes: readonly T[]): readonly T[] {
    const { peers } = this.parts
    const called = nodes.filter(({ name, hostId }) =>
      [peers.nameNow(hostId) ?? name, hostId].includes(this.replaces),
    )
    return called.length > 0 ? called : nodes.filter(({ name }) => name === this.replaces)
  }

  /**
   * Chooses between a join and a replacement. Returns undefined if the member to replace is
   * ambiguous, not discovered yet, or cannot be replaced now.
   */
  private wayIn(who: Newcomer, sight: Sight): RingChange | undefined {
    const { record } = sight
    const { peers, requests } = this.parts
    if (this.replaces === '') return this.ownPlace(who, sight)
    const called = this.calledIn(record.members)
    const [old] = called
    if (old !== undefined && requests.stays(old.hostId)) return undefined
    if (old?.state === 'joining') {
      if (peers.identity(old.hostId) === undefined && this.isMeeting(sight.now)) return undefined
      const how = msg`Stop it first, or start this node without ${setting('replace')}`
      const reason = `${old.name} is still joining and is up`
      this.refuse('replace', { reason, steps: [manualStep(how)] })
      return undefined
    }
    if (old !== undefined && called.length === 1)
      return { kind: 'replace', hostId: old.hostId, by: who, loseData: false }
    const isMet = called.every(({ hostId }) => peers.identity(hostId) !== undefined)
    if (!isMet && this.isMeeting(sight.now)) return undefined
    const dead = called.filter(({ hostId }) => !peers.isPresent(hostId))
    const ids = joinMessages(
      dead.map(({ hostId }) => setting('replace', hostId)),
      ' or ',
    )
    const named =
      dead.length > 0
        ? ids
        : msg`${setting('replace')} and one of the names in ${command('status')}`
    const how = msg`Start it with ${named}, or without ${setting('replace')} to join as an additional
      node`
    const reason = `${called.length} ring members are named ${this.replaces}`
    this.refuse('replace', { reason, steps: [manualStep(how)] })
    return undefined
  }

  /**
   * Chooses a plain join, unless this node has lost its disk (such as a container restarted without
   * a volume). In that case it replaces its former instance: the absent member with the same name
   * and address. The node then keeps its tokens, and the rows are streamed only once. An ephemeral
   * former instance is not replaced, because it is removed automatically.
   *
   * @returns undefined while gossip has not yet discovered a possible former instance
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
    // Gossip forgets members that left long ago. Assume that such a member was ephemeral only if
    // this node is.
    const isLost = !peers.isEphemeral(isUnknown ? this.self : hostId)
    const fits = dc === who.dc && rack === who.rack
    // A plain join would need the former instance too. If its rows might be lost, the operator must
    // decide.
    return isLost && fits
      ? { kind: 'replace', hostId, by: who, loseData: false }
      : { kind: 'join', who }
  }

  /**
   * Finds the absent member that last ran with this name and address. The record has the values
   * from the time of the join, which are used only if gossip has no newer ones.
   */
  private findPredecessor(who: NameAndAddress, record: RingRecord): RecordMember | undefined {
    const { peers } = this.parts
    return peers.awayFrom(record, this.self).find((member) => {
      const { name, address } = peers.identity(member.hostId) ?? member
      return name === who.name && address === who.address && member.state === 'normal'
    })
  }

  /**
   * Returns true, and schedules a retry, during the discovery window after startup, in which an
   * unknown member must not be taken for dead.
   */
  private isMeeting(now: Millis): boolean {
    this.meetingSince ??= now
    if (now >= this.meetingSince + MEETING) return false
    this.joinAt = now + MEETING_AGAIN
    return true
  }

  /**
   * Predicts whether the change would be rejected, and why. Replacing a member that is up again is
   * rejected immediately.
   */
  private foreseen({ current }: Sight, wish: RingChange): AdvisedRefusal | undefined {
    const { peers } = this.parts
    const named = heldNamedNow(current, peers)
    // A full preview would place the tokens of the joiner, which takes long in a large ring.
    const seen =
      wish.kind === 'join' ? turnedAway(named.record, wish.who) : preview(named, wish, this.self)
    if (seen?.kind !== 'refused') return undefined
    const isBack = wish.kind === 'replace' && peers.isPresent(wish.hostId)
    if (!isBack) return { reason: seen.why, steps: seen.steps }
    const how = msg`Restart it without ${setting('replace')} to join as an additional node`
    const reason = `${nameIn(named.record, wish.hostId)} is up and cannot be replaced`
    return { reason, steps: [manualStep(how)] }
  }

  /**
   * Rejects the join if the members use a different kind of store, since this node could not stream
   * their rows.
   */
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
      reason: `this node uses ${keeping(own)}, but members of the ring use ${theirs}: ${names}`,
      steps: [{ do: 'mend', how: 'Restart it with the same storage settings as the members' }],
    }
  }

  /**
   * Reports that a stale disk prevents the join. Unlike a failing disk, a stale disk never
   * recovers.
   */
  private refuseOldCopy(name: string): void {
    const reason =
      'its data directory is stale (restored from an earlier copy), so it can never vote'
    if (this.settings.replaces === '')
      return this.refuse('join', { reason, steps: joiningAnew(name) })
    const how = 'Restart it with the same settings and an empty data directory'
    this.refuse('replace', { reason, steps: [manualStep(how)] })
  }

  /** Emits an event with the reason why this node cannot join, unless it repeats the last one. */
  private refuse(wish: RingChange['kind'], refusal: AdvisedRefusal): void {
    const { reason } = refusal
    if (reason === this.refusal) return
    this.refusal = reason
    this.parts.outbox.event({ kind: 'ring.refused', wish, ...refusal })
  }
}
