/**
 * Finds out when a new member's table is complete. Its sources are the seeds that responded, or else
 * the first member that made contact. The table is complete with respect to a source if their hashes
 * are equal. Under churn they may never be, so it also suffices that each live member in the
 * source's anti-entropy digests has been admitted with its metadata, or has proved unreachable.
 *
 * The first source may be just as new, so every seed gets the time to respond to its first ping.
 */
import { NEVER, type Millis } from '../../base/machine.js'
import type { AntiEntropy } from '../dissemination/anti-entropy.js'
import type { InstanceId } from '../identity.js'
import type { Prober } from '../probes/prober.js'
import { isPresentStateVersion, NO_MEMBER, SELF } from '../table/members.js'
import type { MemberIndex, MemberTable } from '../table/members.js'
import type { UnverifiedMembers } from '../table/unverified-members.js'
import type { MemberDigest, Message } from '../wire/message.js'
import type { SeedList } from './seeds.js'

/** The interval doubles with each retry, up to `MAX_RETRIES` times. */
const RETRY_INTERVAL_MS: Millis = 500
/** A source that is still incomplete after this many retries is ignored if another is complete. */
const MAX_RETRIES = 4
/** The longest wait for further seeds after the first source, since a name may never resolve. */
const MAX_SEED_WAIT_MS: Millis = 5000

/**
 * One frame holds about 3,000 digests, so a longer list than this may have been cut short.
 */
const LONG_DIGEST_LIST = 2000
/** A long list counts only once at most this fraction of its members is unknown. */
const MAX_UNKNOWN_FRACTION = 0.05

interface AwaitedMember {
  readonly metadataVersion: number
  isIntroduced: boolean
}

interface Source {
  /** The table hash in its latest message. */
  digest: number | undefined
  /** Undefined until its digests arrive; bounded by one frame. */
  awaited: Map<InstanceId, AwaitedMember> | undefined
  retries: number
}

interface InitialSyncDeps {
  readonly members: MemberTable
  readonly unverifiedMembers: UnverifiedMembers
  readonly antiEntropy: Pick<AntiEntropy, 'startSync'>
  readonly prober: Pick<Prober, 'probe'>
  readonly seeds: Pick<SeedList, 'hasUntried'>
}

export class InitialSync {
  private readonly deps: InitialSyncDeps
  /** Bounded by the seeds. */
  private readonly sources: Map<MemberIndex, Source>
  private awaitsSeedsUntil: Millis = NEVER
  isComplete = false
  wakeAt: Millis = NEVER

  constructor(deps: InitialSyncDeps) {
    this.deps = deps
    this.sources = deps.members.untilIndexFreed.createMap()
  }

  addSource(index: MemberIndex, now: Millis): void {
    if (this.isComplete || this.sources.has(index) || !this.deps.members.isPresent(index)) return
    this.sources.set(index, { digest: undefined, awaited: undefined, retries: 0 })
    this.wakeAt = Math.min(this.wakeAt, now + RETRY_INTERVAL_MS)
    this.awaitsSeedsUntil = Math.min(this.awaitsSeedsUntil, now + MAX_SEED_WAIT_MS)
  }

  /** Called after a member's message has been processed. */
  handleMessage(index: MemberIndex, message: Message, now: Millis): void {
    if (this.isComplete) return
    if (this.sources.size === 0) this.addSource(index, now)
    const source = this.sources.get(index)
    if (source !== undefined) {
      source.digest = message.digest
      if (message.memberDigests !== null) this.updateAwaited(source, message.memberDigests.digests)
      for (const rumor of message.rumors) {
        const awaited = rumor.kind === 'introduction' && source.awaited?.get(rumor.identity.tag)
        if (awaited) awaited.isIntroduced = true
      }
    }
    this.checkCompletion(now)
  }

  /** Repeats the exchanges. Equal tables get no reply, so a probe fetches the source's hash too. */
  wake(now: Millis): void {
    if (now < this.wakeAt) return
    const { members, unverifiedMembers, antiEntropy, prober } = this.deps
    this.wakeAt = now + RETRY_INTERVAL_MS
    for (const index of this.sources.keys())
      if (!members.isPresent(index)) this.sources.delete(index)
    this.checkCompletion(now)
    if (unverifiedMembers.hasBacklog) return
    for (const [index, source] of this.sources) {
      if (this.hasAllOf(source)) continue
      this.wakeAt = now + RETRY_INTERVAL_MS * (1 << Math.min(source.retries++, MAX_RETRIES))
      antiEntropy.startSync(index, 'datagram', now)
      prober.probe(index, now)
    }
  }

  /** Later digests only shorten the list, so that members which start later cannot prolong it. */
  private updateAwaited(source: Source, digests: readonly MemberDigest[]): void {
    const awaited = new Map<InstanceId, AwaitedMember>()
    for (const { about, stateVersion, metadataVersion } of digests) {
      const member = source.awaited
        ? source.awaited.get(about)
        : { metadataVersion, isIntroduced: false }
      if (member && isPresentStateVersion(stateVersion) && this.isAwaited(about, member))
        awaited.set(about, member)
    }
    const mayBePartial =
      digests.length > LONG_DIGEST_LIST && awaited.size > digests.length * MAX_UNKNOWN_FRACTION
    if (!mayBePartial) source.awaited = awaited
  }

  private isAwaited(instanceId: InstanceId, member: AwaitedMember): boolean {
    const { members, unverifiedMembers } = this.deps
    const index = members.indexOfInstance(instanceId)
    if (index === NO_MEMBER) return !member.isIntroduced || unverifiedMembers.has(instanceId)
    if (index === SELF || !members.isPresent(index)) return false
    return members.metadataVersion(index) < member.metadataVersion
  }

  private hasAllOf({ digest, awaited }: Source): boolean {
    if (digest === this.deps.members.digest) return true
    if (awaited === undefined) return false
    for (const [instanceId, member] of awaited) {
      if (this.isAwaited(instanceId, member)) return false
      awaited.delete(instanceId)
    }
    return true
  }

  private checkCompletion(now: Millis): void {
    if (now < this.awaitsSeedsUntil && this.deps.seeds.hasUntried) return
    const incomplete = [...this.sources.values()].filter((source) => !this.hasAllOf(source))
    if (incomplete.length === this.sources.size) return
    if (incomplete.some(({ retries }) => retries < MAX_RETRIES)) return
    this.isComplete = true
    this.sources.clear()
    this.wakeAt = NEVER
  }
}
