/**
 * Lets a node download a large member table from only one peer at a time. A new node compares its table
 * with that of every seed, because they may differ. If each seed then sent all members to each node that
 * joins, a seed that is short of CPU time would fall so far behind that it is marked down.
 *
 * The download comes from the peer whose digests arrive first, which tends to be the least busy.
 */
import type { Channel, Millis } from '../../base/machine.js'
import type { InstanceId } from '../identity.js'
import { NO_MEMBER, type MemberTable } from '../table/members.js'
import type { MemberDigestSection } from '../wire/message.js'

/** Fewer members cost too little to be worth a wait for a peer that may have failed. */
const MIN_DOWNLOAD_MEMBERS = 32
/** After this time, any anti-entropy run requests the members that are still missing. */
const DOWNLOAD_TIMEOUT_MS: Millis = 5000

interface Download {
  /** Bounded by the digests of one frame. */
  readonly requested: ReadonlySet<InstanceId>
  readonly expiresAt: Millis
}

export class TableDownload {
  private readonly members: MemberTable
  private current: Download | undefined

  constructor(members: MemberTable) {
    this.members = members
  }

  /**
   * Returns the digests for anti-entropy to handle. If they list many unknown members, they either begin
   * a download, or lose the members that the current one has requested.
   */
  selectDigests(section: MemberDigestSection, via: Channel, now: Millis): MemberDigestSection {
    if (this.current !== undefined && now >= this.current.expiresAt) this.current = undefined
    const unknown = section.digests.map(({ about }) => about).filter((id) => this.isUnknown(id))
    // The requests take the channel of the digests, and a datagram may be lost.
    if (via === 'datagram' || unknown.length < MIN_DOWNLOAD_MEMBERS) return section
    if (this.current === undefined) {
      this.current = { requested: new Set(unknown), expiresAt: now + DOWNLOAD_TIMEOUT_MS }
      return section
    }
    const { requested } = this.current
    const isAwaited = (id: InstanceId): boolean => requested.has(id) && this.isUnknown(id)
    return { ...section, digests: section.digests.filter(({ about }) => !isAwaited(about)) }
  }

  private isUnknown(instanceId: InstanceId): boolean {
    return this.members.indexOfInstance(instanceId) === NO_MEMBER
  }
}
