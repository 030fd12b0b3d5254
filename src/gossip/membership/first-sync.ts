/**
 * Observes whether this node has synchronized with a fixed member since it started. Until then, what
 * its table lacks may well exist. Application hosts do not count: they may have restarted with it,
 * and know as little. It sends nothing, and a later partition does not undo the result.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import type { HostId, InstanceId } from '../identity.ts'
import { isGone } from '../precedence.ts'
import { isExpectedBack } from '../role.ts'
import { NO_MEMBER, type MemberIndex } from '../table/members.ts'
import type { RestoredGossipState } from '../table/persisted-state.ts'
import type { Message } from '../wire/message.ts'
import type { SeedList } from './seeds.ts'
import { TableComparison, type LocalTable } from './table-comparison.ts'

/** Any one comparison suffices, and each is checked at every message. */
const MAX_COMPARISONS = 8

interface FirstSyncDeps extends LocalTable {
  readonly seeds: Pick<SeedList, 'includesOthers'>
}

export class FirstSync {
  private readonly deps: FirstSyncDeps
  private storedPeers: readonly HostId[]
  /** With the peers that have sent their digests. */
  private readonly comparisons = new BoundedMap<InstanceId, TableComparison>(MAX_COMPARISONS)
  /** The table hash in the latest message of a fixed member. */
  private peerDigest: number | undefined
  isComplete = false

  constructor(deps: FirstSyncDeps, restored: RestoredGossipState | null) {
    this.deps = deps
    this.storedPeers = (restored?.members ?? []).flatMap(({ identity, state }) =>
      isExpectedBack(identity) && !isGone(state) ? identity.hostId : [],
    )
  }

  /** Whether there is a seed other than this node, or a stored peer that has not departed. */
  get expectsPeer(): boolean {
    const { members, seeds } = this.deps
    const mayExist = (hostId: HostId): boolean => {
      const index = members.indexOfHost(hostId)
      return index === NO_MEMBER || !isGone(members.state(index))
    }
    return seeds.includesOthers || this.storedPeers.some(mayExist)
  }

  /** Called after a member's message has been processed. */
  handleMessage(index: MemberIndex, message: Message): void {
    if (this.isComplete) return
    const { members } = this.deps
    if (members.isPresent(index) && members.isFixed(index)) {
      this.peerDigest = message.digest
      if (message.memberDigests !== null && !this.comparisons.has(message.sender))
        this.comparisons.set(message.sender, new TableComparison(this.deps))
      this.comparisons.get(message.sender)?.handleMessage(message)
    }
    this.isComplete =
      this.peerDigest === members.digest ||
      [...this.comparisons.values()].some((comparison) => comparison.hasAll())
    if (!this.isComplete) return
    this.comparisons.clear()
    this.storedPeers = []
  }
}
