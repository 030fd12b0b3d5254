/**
 * Schedules the fetches of metadata that rumors announce but do not carry. This node fetches from one
 * member at a time, and leaves it the time to reply. Whatever is announced meanwhile joins the next
 * fetch, so a slow cluster makes fewer and larger ones.
 */
import { NEVER, type Millis } from '../../base/machine.ts'
import type { InstanceId } from '../identity.ts'
import { NO_MEMBER, type MemberIndex, type MemberTable } from '../table/members.ts'
import type { FetchRequest } from '../wire/message.ts'

/** Fetches are batched for this long, so that the metadata of many nodes arrives over one stream. */
const BATCH_DELAY_MS: Millis = 50

/** Further fetches are dropped; the next anti-entropy run finds the gaps again. */
const MAX_PENDING_FETCHES = 1024

interface PendingFetch {
  readonly version: number
  /** The member that last announced this version. */
  readonly from: MemberIndex
  /** Whether this version has been requested from another member, which may lack it. */
  isRequested: boolean
}

interface Fetch {
  readonly from: MemberIndex
  readonly requests: readonly FetchRequest[]
}

export class MetadataFetches {
  private readonly members: MemberTable
  /** By the instance that owns the metadata, oldest first; bounded by `MAX_PENDING_FETCHES`. */
  private readonly pending = new Map<InstanceId, PendingFetch>()
  private nextFetchAt: Millis = -Infinity

  constructor(members: MemberTable) {
    this.members = members
  }

  /** Notes that the member `from` has a version of the metadata of `about` that this node lacks. */
  add(
    { about, version }: { readonly about: InstanceId; readonly version: number },
    from: MemberIndex,
    now: Millis,
  ): void {
    const known = this.pending.get(about)
    if (from === NO_MEMBER || version < (known?.version ?? 0)) return
    if (known === undefined && this.pending.size >= MAX_PENDING_FETCHES) return
    if (this.pending.size === 0) this.nextFetchAt = Math.max(this.nextFetchAt, now + BATCH_DELAY_MS)
    const isRequested = known?.version === version && known.isRequested
    this.pending.set(about, { version, from, isRequested })
  }

  /**
   * Returns the next fetch, if one is due. It goes to the source of the oldest gap, which is also asked
   * once for the gaps that others have announced.
   * @param getReplyTime how long to wait for a member's reply before the next fetch
   */
  takeDue(now: Millis, getReplyTime: (from: MemberIndex) => Millis): Fetch | undefined {
    if (now < this.wakeAt) return undefined
    const { members, pending } = this
    const requests: FetchRequest[] = []
    let from = NO_MEMBER
    for (const [about, fetch] of pending) {
      const owner = members.indexOfInstance(about)
      const afterVersion = owner === NO_MEMBER ? Infinity : members.metadataVersion(owner)
      const isNeeded = afterVersion < fetch.version && members.isPresent(fetch.from)
      if (isNeeded && from === NO_MEMBER) from = fetch.from
      if (isNeeded && (fetch.from === from || !fetch.isRequested))
        requests.push({ about, afterVersion })
      fetch.isRequested = true
      if (!isNeeded || fetch.from === from) pending.delete(about)
    }
    if (from === NO_MEMBER) return undefined
    this.nextFetchAt = now + getReplyTime(from)
    return { from, requests }
  }

  compensateForPause(duration: Millis): void {
    this.nextFetchAt += duration
  }

  get wakeAt(): Millis {
    return this.pending.size > 0 ? this.nextFetchAt : NEVER
  }
}
