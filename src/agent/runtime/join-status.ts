/**
 * How far an agent has come in joining its cluster: the promise `joined`, its readiness, and the
 * reasons why it is not in a ring.
 */
import { RING_METADATA_KEY } from '../../base/metadata-keys.ts'
import { toSentence } from '../../base/text/sentence.ts'
import type { Node } from '../../node/node.ts'
import { findBannedNode, findRingMember, type BannedNode } from '../../cluster/record/record.ts'
import { describeFinding, type Finding } from '../../reports/finding.ts'
import {
  checkForeignSeeds,
  checkMissingRing,
  checkNotJoined,
  explainMissingRing,
} from '../../reports/no-ring.ts'
import type { ReplicaState } from '../../reports/replica-state.ts'
import { describeBannedNode } from '../../reports/start-flags.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { GossipView } from '../../gossip/view.ts'
import { isReliedOn } from '../../gossip/role.ts'
import type { LocalFindings } from '../health/local-findings.ts'
import {
  computeReadiness,
  listSeedProblems,
  type NotReadyReason,
  type Readiness,
} from '../health/readiness.ts'
import type { SeedState } from '../net/seeds.ts'
import type { AgentClock } from '../system/clock.ts'
import { deferred } from '../system/deferred.ts'
import type { CoreComponents } from './components.ts'

const STORE_PROBLEM_CODES = ['store.ahead', 'store.silent'] as const

export interface JoinStatusDeps {
  readonly findings: LocalFindings
  readonly clock: AgentClock
  readonly view: () => GossipView
  readonly listSeeds: () => readonly Pick<SeedState, 'seed' | 'addresses' | 'problem'>[]
  readonly areSeedsResolved: () => boolean
  readonly isStopping: () => boolean
  /** Returns undefined if this node is no replica. */
  readonly getReplicaState: () => ReplicaState | undefined
  /** Whether the disk of the rows hangs, which decides readiness in any state. */
  readonly isStalled: () => boolean
}

export class JoinStatus {
  readonly joined = deferred<undefined>()
  private readonly components: CoreComponents
  private readonly deps: JoinStatusDeps
  private readonly node: Node
  /** Whether any peer other than an application host has ever been up. */
  private hadPeer = false
  private hasJoined = false

  constructor(components: CoreComponents, deps: JoinStatusDeps) {
    this.components = components
    this.deps = deps
    this.node = components.node
  }

  handleMemberUp(hostId: HostId): void {
    const identity = this.node.identityOf(hostId)
    if (hostId !== this.node.self && (!identity || isReliedOn(identity))) this.hadPeer = true
    this.resolveJoinedIfDue()
  }

  /** Resolves `joined` once a peer has been up, or if there is no seed to wait for. */
  resolveJoinedIfDue(): void {
    if (this.hasJoined || this.isJoining) return
    const isActive = this.node.running && !this.deps.isStopping() && this.banEntry === undefined
    this.hasJoined =
      this.hadPeer ||
      (this.deps.areSeedsResolved() && isActive && this.listSeedProblems().length === 0)
    if (this.hasJoined) this.joined.resolve(undefined)
  }

  getReadiness(): Readiness {
    const { node } = this
    const record = node.record?.record
    const isMember = record !== undefined && findRingMember(record, this.node.self) !== undefined
    const outside = this.deps.findings.get('node.outside')
    const replicaState = this.deps.getReplicaState()
    const lostAddress = this.deps.findings.get('address.lost')
    const keys = this.deps.findings.get('key.unknown')
    return computeReadiness({
      isStopping: this.deps.isStopping(),
      hasStarted: node.running,
      banned: this.banReason,
      rejected: outside && toSentence(outside.what),
      lockedOut: keys && 'outdated' in keys.evidence ? describeFinding(keys).text : undefined,
      lostAddress: lostAddress && toSentence(lostAddress.what),
      storeProblems: STORE_PROBLEM_CODES.flatMap((code) => {
        const finding = this.deps.findings.get(code)
        return finding === undefined ? [] : { code, message: toSentence(finding.what) }
      }),
      seedProblems: this.listSeedProblems(),
      hasRing: record !== undefined,
      ringSize: isMember ? record.members.length : 0,
      isSearchingForPeers: node.isSearchingForPeers(this.deps.clock.now()),
      isInLockGrace: node.isInLockGrace(this.deps.clock.now()),
      isTakingItsPlace: this.isJoining || node.isTakingOver,
      replicaState: replicaState && (this.deps.isStalled() ? 'stalled' : replicaState),
    })
  }

  /** Returns the reason, if any, why this agent has not joined an existing ring. */
  findReasonNotInRing(): Finding | undefined {
    const reported = this.deps.findings.get('node.outside')
    if (this.node.record === undefined && reported !== undefined) return reported
    return checkNotJoined(this.node.view(this.deps.clock.now()), this.node.lazyRingView())
  }

  explainNoRing(): Finding | undefined {
    if (this.node.record !== undefined) return undefined
    const view = this.deps.view()
    const ring = this.node.lazyRingView()
    const [finding] = [...checkForeignSeeds(view, ring), ...checkMissingRing(view, ring)]
    return this.findReasonNotInRing() ?? finding ?? explainMissingRing(view, ring)
  }

  /** Whether this node has left the ring for good. */
  get hasLeftRing(): boolean {
    return this.banEntry?.as === 'left'
  }

  get banReason(): string | undefined {
    return this.banEntry && describeBannedNode(this.banEntry, this.node.view(this.deps.clock.now()))
  }

  /** The ring record's entry that bans this node, if any. */
  private get banEntry(): BannedNode | undefined {
    const record = this.node.record?.record
    return record && findBannedNode(record, this.node.self)
  }

  /**
   * Whether this agent is ephemeral and has not yet joined a ring that exists or is expected.
   * An application host needs only the ring's record.
   */
  private get isJoining(): boolean {
    const record = this.node.record?.record
    const { ephemeral, expect, standby } = this.components.configuration
    if (!ephemeral) return false
    if (record !== undefined)
      return !standby && findRingMember(record, this.node.self) === undefined
    return expect > 0 || this.node.getMetadata(RING_METADATA_KEY).size > 0
  }

  private listSeedProblems(): readonly NotReadyReason[] {
    return this.hadPeer ? [] : listSeedProblems(this.deps.listSeeds(), this.deps.view())
  }
}
