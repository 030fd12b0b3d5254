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

/** The wait before a node asks to join again: what ended its request may be over by then. */
const JOIN_AGAIN: Millis = 30_000
/** How long, and how often, a new node looks for the members of whom it may replace one. */
const MEETING: Millis = 3000
const MEETING_AGAIN: Millis = 1000
const SECOND: Millis = 1000

type NameAndAddress = Pick<Newcomer, 'name' | 'address'>

interface JoinSettings {
  /** Name or host id of the dead member whose place this node takes, or ''. */
  readonly replaces: string
  readonly features: number
}

export class JoinRule {
  private readonly self: HostId
  private readonly parts: RuleParts
  private readonly settings: JoinSettings
  /** Name or host id of the member to be replaced. One that was still joining hands on what it was about to do. */
  private replaces: string
  /** The join of a dead node that this one cancels to take its place, and `replaces` before that. */
  private takeover:
    { readonly move: string; readonly joiner: HostId; readonly replaces: string } | undefined
  /** The member that this node took for its former self when it last chose how to join. */
  private predecessor: HostId | undefined
  private searchedAtRevision = -1
  private joinAt: Millis = 0
  private wasMember = false
  /** The refusal that the operator was told of last. */
  private refusal = ''
  /** When this node first waited to meet a member. */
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

  /** Whether this node, which is not a member, wants the place of one that is. */
  isSeekingPlace(record: RingRecord): boolean {
    const hasPredecessor = memberOf(record, this.predecessor ?? '') !== undefined
    return hasPredecessor || this.wanted.some(({ wish }) => wish.kind === 'replace')
  }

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
    if (isEarly) this.wakeAt = now + SECOND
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
    return [requestFor(this.parts.requests, { kind: 'cancel', move: move.id }, sight, this.self)]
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
    this.meetingSince ??= now
    if (now >= this.meetingSince + MEETING) return false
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
    const how = msg`Restart it without ${setting('replace')} to join as an additional node`
    const reason = `${nameIn(named.record, wish.hostId)} is up and cannot be replaced`
    return { reason, steps: [manualStep(how)] }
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
      reason: `this node uses ${keeping(own)}, but members of the ring use ${theirs}: ${names}`,
      steps: [{ do: 'mend', how: 'Restart it with the same storage settings as the members' }],
    }
  }

  /** A failing disk may work again, and then its node joins. An old copy stays one. */
  private refuseOldCopy(name: string): void {
    const reason =
      'its data directory is stale (restored from an earlier copy), so it can never vote'
    if (this.settings.replaces === '')
      return this.refuse('join', { reason, steps: joiningAnew(name) })
    const how = 'Restart it with the same settings and an empty data directory'
    this.refuse('replace', { reason, steps: [manualStep(how)] })
  }

  /** Tells the operator once why this node cannot come in. */
  private refuse(wish: RingChange['kind'], refusal: AdvisedRefusal): void {
    const { reason } = refusal
    if (reason === this.refusal) return
    this.refusal = reason
    this.parts.outbox.event({ kind: 'ring.refused', wish, ...refusal })
  }
}
