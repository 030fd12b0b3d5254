/**
 * Whether this node's member table has all that another's has. That is so if their hashes are equal.
 * Under churn they may never be, so it also suffices that each live member in the other's
 * anti-entropy digests has been admitted with its metadata, or has proved unreachable.
 */
import type { InstanceId } from '../identity.ts'
import { isPresentStateVersion, NO_MEMBER, SELF, type MemberTable } from '../table/members.ts'
import type { UnverifiedMembers } from '../table/unverified-members.ts'
import type { MemberDigest, Message } from '../wire/message.ts'

/** One frame holds about 3,000 digests, so a longer list than this may have been cut short. */
const LONG_DIGEST_LIST = 2000
/** A long list counts only once at most this fraction of its members is unknown. */
const MAX_UNKNOWN_FRACTION = 0.05

interface AwaitedMember {
  readonly metadataVersion: number
  /** Whether this node held it down when the other listed it as live, as after an isolated start. */
  readonly isDisputed: boolean
  isIntroduced: boolean
}

export interface LocalTable {
  readonly members: MemberTable
  readonly unverifiedMembers: UnverifiedMembers
}

export class TableComparison {
  private readonly local: LocalTable
  /** The table hash in the other's latest message. */
  private digest: number | undefined
  /** Undefined until its digests arrive; bounded by one frame. */
  private awaited: Map<InstanceId, AwaitedMember> | undefined

  constructor(local: LocalTable) {
    this.local = local
  }

  /** Called after a message of the other node has been processed. */
  handleMessage(message: Message): void {
    this.digest = message.digest
    if (message.memberDigests !== null) this.updateAwaited(message.memberDigests.digests)
    for (const rumor of message.rumors) {
      const awaited = rumor.kind === 'introduction' && this.awaited?.get(rumor.identity.tag)
      if (awaited) awaited.isIntroduced = true
    }
  }

  hasAll(): boolean {
    const { digest, awaited } = this
    if (digest === this.local.members.digest) return true
    if (awaited === undefined) return false
    for (const [instanceId, member] of awaited) {
      if (this.isAwaited(instanceId, member)) return false
      awaited.delete(instanceId)
    }
    return true
  }

  /** Later digests only shorten the list, so that members which start later cannot prolong it. */
  private updateAwaited(digests: readonly MemberDigest[]): void {
    const awaited = new Map<InstanceId, AwaitedMember>()
    for (const { about, stateVersion, metadataVersion } of digests) {
      const member = this.awaited
        ? this.awaited.get(about)
        : { metadataVersion, isDisputed: this.isDown(about), isIntroduced: false }
      if (member && isPresentStateVersion(stateVersion) && this.isAwaited(about, member))
        awaited.set(about, member)
    }
    const mayBePartial =
      digests.length > LONG_DIGEST_LIST && awaited.size > digests.length * MAX_UNKNOWN_FRACTION
    if (!mayBePartial) this.awaited = awaited
  }

  private isDown(instanceId: InstanceId): boolean {
    const { members } = this.local
    const index = members.indexOfInstance(instanceId)
    return index !== NO_MEMBER && members.state(index) === 'down'
  }

  private isAwaited(instanceId: InstanceId, member: AwaitedMember): boolean {
    const { members, unverifiedMembers } = this.local
    const index = members.indexOfInstance(instanceId)
    if (index === NO_MEMBER) return !member.isIntroduced || unverifiedMembers.has(instanceId)
    if (index === SELF) return false
    if (!members.isPresent(index)) return member.isDisputed && this.isDown(instanceId)
    return members.metadataVersion(index) < member.metadataVersion
  }
}
