/**
 * How a node outside the ring requests to enter it: by a join, by replacing the member that
 * `--replace` names, or by replacing the member that it was before it lost its disk. A standby
 * agent omits the first.
 */
import { isIpReference } from '../../../base/address.ts'
import { findMatchingNodes } from '../../../gossip/member-status.ts'
import { command, joinMessages, msg, setting } from '../../../base/text/message.ts'
import { manualStep, type AdvisedRejection } from '../../../base/text/advice.ts'
import { NEVER, type Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { entersRing } from '../../../gossip/role.ts'
import {
  getRemovedHosts,
  getJoiningNode,
  createJoiningNode,
  type ChangeRequest,
  type JoiningNode,
  type RingChange,
} from '../../change-request.ts'
import { precheckJoin } from '../../plan/membership.ts'
import { listMoveParts } from '../../record/batch.ts'
import { withCurrentNames } from '../../record/current-names.ts'
import {
  type BannedNode,
  findBannedNode,
  findRingMember,
  getNodeName,
  isTieBreaker,
  type RecordMember,
  type RingRecord,
} from '../../record/record.ts'
import {
  listRejoinAsNewNodeSteps,
  listStaleJoinerSteps,
  describeBan,
  describeDeparture,
} from '../../recovery-advice.ts'
import { adviseStoreChange, describeStoreKind } from '../wire/streaming-metadata.ts'
import { findJoinMove, previewChange } from '../preview/preview.ts'

import type { RuleDeps, RuleContext } from './rule-inputs.ts'
import { encodeStandby } from '../wire/standby-metadata.ts'
import { STANDBY_METADATA_KEY } from '../../../base/metadata-keys.ts'

/**
 * Delay before a node repeats its join request. The cause of the last failure may be gone by then.
 */
const JOIN_RETRY_MS: Millis = 30_000
/**
 * For how long, and how often, a new node checks whether gossip has discovered the members that it
 * might replace.
 */
const DISCOVERY_WINDOW_MS: Millis = 3000
const DISCOVERY_POLL_MS: Millis = 1000
const REMOVAL_POLL_MS: Millis = 1000

type NodeAttributes = Pick<JoiningNode, 'name' | 'address' | 'dc' | 'rack'>

interface JoinSettings {
  /** Name, host ID or address of the dead member to replace, or ''. */
  readonly replaces: string
  /** Whether a member with this node's name, in its rack, can only be its former instance. */
  readonly uniqueName?: boolean
  /** Whether this node neither bootstraps a ring nor asks to join one as an additional member. */
  readonly standby?: boolean
  readonly features: number
}

export class JoinRule {
  private readonly self: HostId
  private readonly deps: RuleDeps
  private readonly settings: JoinSettings
  /**
   * Name, host ID or address of the member to replace. If that member was still joining, this becomes the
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
  /** Whether this node found a member with its unique name up when it last chose how to join. */
  private waitsForNamesake = false
  /** Whether this standby agent found no member to replace when it last chose how to join. */
  private isIdle = false
  /** The value of `isIdle` that this node gossips; undefined if it gossips none. */
  private publishedIdle: boolean | undefined
  private searchedAtRevision = -1
  private joinAt: Millis = 0
  private wasMember = false
  /** The last rejection reported to the operator. */
  private lastRejectionReason = ''
  /** When this node started waiting for gossip to discover a member. */
  private discoveryStartedAt: Millis | undefined
  /** The result of the last evaluation. */
  private desiredRequests: readonly ChangeRequest[] = []
  /** When the rule must be evaluated again, even if nothing changes. */
  wakeAt: Millis = NEVER

  constructor(self: HostId, deps: RuleDeps, settings: JoinSettings) {
    this.self = self
    this.deps = deps
    this.settings = settings
    this.replaces = settings.replaces
  }

  /** Returns the requests that should be pending now. */
  evaluate(context: RuleContext): readonly ChangeRequest[] {
    // An application host must not even replace a dead member whose name or address it has inherited.
    const identity = this.deps.peers.identity(this.self)
    if (identity !== undefined && !entersRing(identity)) return []
    const isMember = findRingMember(context.record, this.self) !== undefined
    this.wasMember ||= isMember
    this.wakeAt = NEVER
    // If the voters postpone this node's join, it asks again without delay.
    if (isMember) this.joinAt = 0
    this.desiredRequests = isMember ? [] : this.buildJoinRequests(context)
    this.publishStandby(context.record)
    return this.desiredRequests
  }

  /** Gossips whether this node is a standby agent, if that has changed. */
  publishStandby(record: RingRecord | undefined): void {
    if (this.settings.standby !== true) return
    const isIdle = record && findRingMember(record, this.self) ? undefined : this.isIdle
    if (isIdle === this.publishedIdle) return
    this.publishedIdle = isIdle
    this.deps.outbox.publish(
      STANDBY_METADATA_KEY,
      isIdle === undefined ? null : encodeStandby(isIdle),
    )
  }

  /** Whether this node, which is not a member, intends to replace a member. */
  isSeekingReplacement(record: RingRecord): boolean {
    const hasPredecessor = findRingMember(record, this.predecessor ?? '') !== undefined
    return hasPredecessor || this.desiredRequests.some(({ change }) => change.kind === 'replace')
  }

  /** Builds the requests by which this node enters the ring, according to its startup settings. */
  private buildJoinRequests(context: RuleContext): readonly ChangeRequest[] {
    const { record, canVote, now } = context
    const { peers, requests } = this.deps
    const banned = findBannedNode(record, this.self)
    if (banned !== undefined) {
      // A running node that was just decommissioned already gets an event for that.
      if (!this.wasMember || banned.epoch !== record.epoch)
        this.reportRejection('join', {
          reason: describeBan('This node', banned),
          steps: listRejoinAsNewNodeSteps(banned.name),
        })
      return []
    }
    const identity = peers.identity(this.self)
    if (context.isDiskStale && identity !== undefined) this.reportStaleDisk(identity.name)
    // A node with a failing or stale disk must not join, since it could not serve as a replica.
    if (!canVote || identity === undefined || this.detectOperatorOverride(context)) return []
    this.reconsiderJoinMethod(identity, context)
    if (now < this.joinAt) {
      this.wakeAt = this.joinAt
      return this.desiredRequests.filter((each) => requests.local.undecided.includes(each))
    }
    if (this.deferForEphemeralRemoval(context)) return []
    if (this.deferForAddresses(context)) return []
    this.joinAt = now + JOIN_RETRY_MS
    if (this.replaces !== '') this.takeOverUnfinishedJoin(context)
    const node = createJoiningNode(identity, this.settings.features)
    const change = this.chooseJoinChange(node, context)
    this.wakeAt = this.joinAt
    const { standby = false, replaces } = this.settings
    const staysOutside = standby && replaces === '' && change?.kind === 'join'
    this.isIdle = staysOutside && !this.isAddressTaken(node, record)
    if (staysOutside) return []
    const shouldRequest = change !== undefined && this.checkAdmissible(change, context)
    const cancellation = this.buildTakeoverCancellation(context)
    if (!shouldRequest) return cancellation
    return [...cancellation, requests.findOrCreate(change, context, this.self, identity.generation)]
  }

  /** Whether a member with this node's address still counts as up. It may be its former instance. */
  private isAddressTaken({ address }: NodeAttributes, { members }: RingRecord): boolean {
    const { peers } = this.deps
    return members.some(
      ({ hostId }) => peers.isPresent(hostId) && peers.address(hostId) === address,
    )
  }

  /** Returns whether the ring is expected to accept the change. If not, reports the reason. */
  private checkAdmissible(change: RingChange, context: RuleContext): boolean {
    const problem = this.checkStoreKind(context.record) ?? this.predictRejection(context, change)
    if (problem !== undefined) this.reportRejection(change.kind, problem)
    return problem === undefined
  }

  /** Makes this node choose again at once how to join, if gossip has disproved its last choice. */
  private reconsiderJoinMethod(node: NodeAttributes, { record, now }: RuleContext): void {
    const { takeover } = this
    if (takeover !== undefined && this.deps.peers.isPresent(takeover.joiner)) {
      const isCancelled = listMoveParts(record).some(
        ({ id, stage }) => id === takeover.move && stage === 'back',
      )
      if (!isCancelled && findRingMember(record, takeover.joiner) !== undefined) {
        this.replaces = takeover.replaces
        this.takeover = undefined
        this.joinAt = now
      }
    }
    // Only an update about an absent member can reveal a predecessor, and the search is slow in a
    // large ring.
    const { eventlessRevision } = this.deps.peers
    const isUnchanged = eventlessRevision === this.searchedAtRevision && !this.waitsForNamesake
    if (this.predecessor === undefined && isUnchanged) return
    this.searchedAtRevision = eventlessRevision
    const predecessor =
      this.replaces === '' ? this.findPredecessor(node, record)?.hostId : undefined
    if (predecessor !== this.predecessor) this.joinAt = now
    this.predecessor = predecessor
  }

  /**
   * Returns true, and schedules a recheck, if this ephemeral node should wait until the removal of
   * a dead ephemeral member is requested. One record then makes both changes. If both nodes counted
   * as voters, a crash-looping instance would cost the ring its majority.
   */
  private deferForEphemeralRemoval({ record, now }: RuleContext): boolean {
    const { peers, requests } = this.deps
    if (!peers.isEphemeral(this.self)) return false
    const beingRemoved = requests
      .refreshPending(record, now)
      .flatMap(({ change }) => getRemovedHosts(change))
    const hostIds = record.members.map(({ hostId }) => hostId)
    const isRemovalExpected = hostIds.some(
      (id) => (peers.getEphemeralDeadline(id) ?? now) > now && !beingRemoved.includes(id),
    )
    const isUndiscovered = (id: HostId): boolean => peers.identity(id) === undefined
    const mustWait =
      isRemovalExpected || (hostIds.some(isUndiscovered) && this.deferForDiscovery(now))
    if (mustWait) this.wakeAt = now + REMOVAL_POLL_MS
    return mustWait
  }

  /**
   * Returns whether an operator has cancelled this node's join request, or another node has
   * requested the join on its behalf. May refresh the pending requests to find out.
   */
  private detectOperatorOverride({ record, now }: RuleContext): boolean {
    const { requests } = this.deps
    const addsThisNode = ({ change }: ChangeRequest): boolean =>
      getJoiningNode(change)?.hostId === this.self
    const isOwn = ({ author }: ChangeRequest): boolean => author === this.self
    return (
      requests.history.cancelled.some((each) => isOwn(each) && addsThisNode(each)) ||
      requests.refreshPending(record, now).some((each) => !isOwn(each) && addsThisNode(each))
    )
  }

  /**
   * Handles a member to be replaced that is itself still joining, and so cannot be replaced yet.
   * This node cancels that join and takes over its goal: to join, or to replace a third node.
   */
  private takeOverUnfinishedJoin({ record, now }: RuleContext): void {
    const { peers } = this.deps
    const [replaced, ...otherMatches] = this.matchReplaceTarget(record.members)
    const move = replaced && findJoinMove(record, replaced.hostId)
    if (replaced === undefined) {
      const cancelled = record.banned.filter(({ as }) => as === 'cancelled')
      if (this.matchReplaceTarget(cancelled).length > 0) this.replaces = ''
      return
    }
    if (move === undefined || otherMatches.length > 0 || peers.isPresent(replaced.hostId)) return
    if (peers.identity(replaced.hostId) === undefined && this.deferForDiscovery(now)) return
    this.takeover = { move: move.id, joiner: replaced.hostId, replaces: this.replaces }
    this.replaces = move.kind === 'replace' ? (move.nodes[0] ?? '') : ''
  }

  private buildTakeoverCancellation(context: RuleContext): readonly ChangeRequest[] {
    const move = listMoveParts(context.record).find(({ id }) => id === this.takeover?.move)
    if (move === undefined || move.stage === 'back') return []
    return [this.deps.requests.findOrCreate({ kind: 'cancel', move: move.id }, context, this.self)]
  }

  /** Returns the nodes that `replaces` refers to now, or else those that joined under that name. */
  private matchReplaceTarget<T extends RecordMember | BannedNode>(
    nodes: readonly T[],
  ): readonly T[] {
    const { peers } = this.deps
    const candidates = nodes.map((node) => ({
      node,
      hostId: node.hostId,
      name: peers.getCurrentName(node.hostId) ?? node.name,
      address:
        'state' in node ? peers.getLastKnownAddress(node) : (peers.address(node.hostId) ?? ''),
    }))
    const matches = findMatchingNodes(candidates, this.replaces).map(({ node }) => node)
    return matches.length > 0 ? matches : nodes.filter(({ name }) => name === this.replaces)
  }

  /**
   * Returns true, and schedules a recheck, if `replaces` is an address and gossip may yet show that a
   * member has moved to it or away from it.
   */
  private deferForAddresses({ record, now }: RuleContext): boolean {
    const mustWait =
      isIpReference(this.replaces) &&
      record.members.some(({ hostId }) => this.deps.peers.identity(hostId) === undefined) &&
      this.deferForDiscovery(now)
    if (mustWait) this.wakeAt = this.joinAt
    return mustWait
  }

  /**
   * Chooses between a join and a replacement. Returns undefined if the member to replace is
   * ambiguous, not discovered yet, or cannot be replaced now.
   */
  private chooseJoinChange(node: JoiningNode, context: RuleContext): RingChange | undefined {
    const { record } = context
    const { peers, requests } = this.deps
    if (this.replaces === '') return this.chooseJoinOrSelfReplacement(node, context)
    const matches = this.matchReplaceTarget(record.members)
    const [replaced] = matches
    if (replaced !== undefined && requests.removalTargets.wasFoundUp(replaced.hostId))
      return undefined
    if (replaced?.state === 'joining') {
      if (peers.identity(replaced.hostId) === undefined && this.deferForDiscovery(context.now))
        return undefined
      const how = msg`Stop it first, or start this node without ${setting('replace')}`
      const reason = `${replaced.name} is still joining and is up`
      this.reportRejection('replace', { reason, steps: [manualStep(how)] })
      return undefined
    }
    if (replaced !== undefined && matches.length === 1)
      return { kind: 'replace', hostId: replaced.hostId, by: node, loseData: false }
    const areAllKnown = matches.every(({ hostId }) => peers.identity(hostId) !== undefined)
    if (!areAllKnown && this.deferForDiscovery(context.now)) return undefined
    const departed = matches.length === 0 ? this.matchReplaceTarget(record.banned) : []
    const [latest] = departed.toSorted((a, b) => b.epoch - a.epoch)
    if (latest === undefined) this.reportNoUniqueTarget(matches)
    else this.reportDepartedTarget(latest)
    return undefined
  }

  /** Reports that `replaces` names a former member. */
  private reportDepartedTarget(departed: BannedNode): void {
    const how = msg`Start it without ${setting('replace')} to join as an additional node`
    const reason = `${describeDeparture(departed.name, departed)}, so there is nothing to replace`
    this.reportRejection('replace', { reason, steps: [manualStep(how)] })
  }

  /** Reports that no member, or several, match `replaces`. */
  private reportNoUniqueTarget(matches: readonly RecordMember[]): void {
    const dead = matches.filter(({ hostId }) => !this.deps.peers.isPresent(hostId))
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
    const reason = `${matches.length} ring members are named ${this.replaces}`
    this.reportRejection('replace', { reason, steps: [manualStep(how)] })
  }

  /**
   * Chooses a plain join, unless this node has lost its disk (such as a container restarted without
   * a volume). In that case it replaces its former instance: the absent member with the same name
   * and address, or just the same name if that is unique. The node then keeps its tokens, and the rows are streamed only once. An ephemeral
   * former instance is not replaced, because it is removed automatically.
   *
   * @returns undefined while gossip has not yet discovered a possible former instance, or while
   *   that is still up
   */
  private chooseJoinOrSelfReplacement(
    node: JoiningNode,
    { record, now }: RuleContext,
  ): RingChange | undefined {
    const { peers } = this.deps
    const mayBeFormer = (member: RecordMember): boolean =>
      peers.identity(member.hostId) === undefined &&
      (member.name === node.name || peers.getLastKnownAddress(member) === node.address)
    if (record.members.some(mayBeFormer) && this.deferForDiscovery(now)) return undefined
    const namesake = this.findNamesake(node, record)
    this.waitsForNamesake = namesake !== undefined && peers.isPresent(namesake.hostId)
    if (this.waitsForNamesake) {
      const how = `Stop the other agent named ${node.name}. This node then replaces it`
      const reason = `a member named ${node.name} is up, and that name must be unique`
      this.reportRejection('replace', { reason, steps: [manualStep(how)] })
      return undefined
    }
    const former = this.findPredecessor(node, record)
    if (former === undefined) return { kind: 'join', who: node }
    const { hostId, dc, rack } = former
    const isUnknown = peers.identity(hostId) === undefined
    // Gossip forgets members that left long ago. Assume that such a member was ephemeral only if
    // this node is.
    const hadDisk = !peers.isEphemeral(isUnknown ? this.self : hostId)
    const isSameLocation = dc === node.dc && rack === node.rack
    const isSameRole = isTieBreaker(former) === (node.tokens === 0)
    // A plain join would need the former instance too. If its rows might be lost, the operator must
    // decide.
    return hadDisk && isSameLocation && isSameRole
      ? { kind: 'replace', hostId, by: node, loseData: false }
      : { kind: 'join', who: node }
  }

  /**
   * Finds the absent member that last ran with this name and address. The record has the values
   * from the time of the join, which are used only if gossip has no newer ones. A unique name needs
   * no matching address.
   */
  private findPredecessor(node: NodeAttributes, record: RingRecord): RecordMember | undefined {
    const { peers } = this.deps
    const namesake = this.findNamesake(node, record)
    return peers.listAbsentMembers(record, this.self).find((member) => {
      const name = peers.getCurrentName(member.hostId) ?? member.name
      const address = peers.getLastKnownAddress(member)
      const isSameNode = member === namesake || (name === node.name && address === node.address)
      return isSameNode && member.state === 'normal'
    })
  }

  /**
   * Finds the member in this node's rack that has its name, if the name is declared unique. A name
   * that several members have after all identifies none of them.
   */
  private findNamesake(node: NodeAttributes, record: RingRecord): RecordMember | undefined {
    if (this.settings.uniqueName !== true) return undefined
    const [namesake, ...others] = record.members.filter(
      ({ hostId, name, dc, rack }) =>
        (this.deps.peers.getCurrentName(hostId) ?? name) === node.name &&
        dc === node.dc &&
        rack === node.rack,
    )
    return others.length === 0 ? namesake : undefined
  }

  /**
   * Returns true, and schedules a retry, during the discovery window after startup, in which an
   * unknown member must not be taken for dead.
   */
  private deferForDiscovery(now: Millis): boolean {
    this.discoveryStartedAt ??= now
    if (now >= this.discoveryStartedAt + DISCOVERY_WINDOW_MS) return false
    this.joinAt = now + DISCOVERY_POLL_MS
    return true
  }

  /**
   * Predicts whether the change would be rejected, and why. Replacing a member that is up again is
   * rejected immediately.
   */
  private predictRejection(
    { current }: RuleContext,
    change: RingChange,
  ): AdvisedRejection | undefined {
    const { peers } = this.deps
    const named = withCurrentNames(current, peers)
    // A full preview would place the tokens of the joiner, which takes long in a large ring.
    const prediction =
      change.kind === 'join'
        ? precheckJoin(named.record, change.who)
        : previewChange(named, change, this.self, (hostId) => peers.isUnavailable(hostId))
    if (prediction?.kind !== 'refused') return undefined
    const isBack = change.kind === 'replace' && peers.isPresent(change.hostId)
    if (!isBack) return { reason: prediction.why, steps: prediction.steps }
    const how = msg`Restart it without ${setting('replace')} to join as an additional node`
    const reason = `${getNodeName(named.record, change.hostId)} is up and cannot be replaced`
    return { reason, steps: [manualStep(how)] }
  }

  /**
   * Rejects the join if the members use a different kind of store, since this node could not stream
   * their rows.
   */
  private checkStoreKind({ members }: RingRecord): AdvisedRejection | undefined {
    const { peers } = this.deps
    const localKind = peers.getStoreKind(this.self)
    const presentMembers = members.filter(
      ({ hostId }) => peers.isPresent(hostId) && peers.get(hostId)?.ring,
    )
    const mismatched = presentMembers.filter(
      ({ hostId }) => peers.getStoreKind(hostId) !== localKind,
    )
    const [first] = mismatched
    if (first === undefined) return undefined
    const names = mismatched.map(({ name }) => name).join(', ')
    const memberKind = peers.getStoreKind(first.hostId)
    const memberStore = describeStoreKind(memberKind)
    return {
      reason: `this node uses ${describeStoreKind(localKind)}, but members of the ring use ${memberStore}: ${names}`,
      steps: [manualStep(adviseStoreChange(localKind, memberKind))],
    }
  }

  /**
   * Reports that a stale disk prevents the join. Unlike a failing disk, a stale disk never
   * recovers.
   */
  private reportStaleDisk(name: string): void {
    const reason =
      'its data directory is stale (restored from an earlier copy), so it can never vote'
    const kind = this.settings.replaces === '' ? 'join' : 'replace'
    this.reportRejection(kind, { reason, steps: listStaleJoinerSteps(name, kind) })
  }

  /** Emits an event with the reason why this node cannot join, unless it repeats the last one. */
  private reportRejection(change: RingChange['kind'], rejection: AdvisedRejection): void {
    const { reason } = rejection
    if (reason === this.lastRejectionReason) return
    this.lastRejectionReason = reason
    this.deps.outbox.emit({ kind: 'ring.refused', wish: change, ...rejection })
  }
}
