/**
 * Decodes received bytes, and drops what must not reach the protocol: malformed input, messages of
 * other clusters and rings, and this node's own messages.
 */
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import type { Address, Channel, Millis } from '../../base/machine.ts'
import type { Counters } from '../counters.ts'
import {
  MAX_DATAGRAM_BYTES,
  MAX_RECEIVED_FRAME_BYTES,
  type MessageSender,
} from '../dissemination/message-sender.ts'
import { NO_INSTANCE, type Identity, type InstanceId } from '../identity.ts'
import type { SeedList } from '../membership/seeds.ts'
import type { Outbox } from '../outbox.ts'
import type { PendingPings } from '../probes/pending-pings.ts'
import { NO_MEMBER, SELF, type MemberTable } from '../table/members.ts'
import type { UnverifiedMembers } from '../table/unverified-members.ts'
import type { ClusterIdentity } from '../wire/cluster-identity.ts'
import { decodeGossipMessage } from '../wire/codec.ts'
import type { Message } from '../wire/message.ts'

/** Limit on remembered addresses of other clusters. The oldest is evicted first. */
const MAX_FOREIGN_ADDRESSES = 64
/** Minimum time between two `cluster.foreign` events for the same address. */
const FOREIGN_REPORT_INTERVAL_MS: Millis = 30_000

interface MessageFilterDeps {
  readonly members: MemberTable
  readonly clusterIdentity: ClusterIdentity
  readonly messageSender: MessageSender
  readonly pendingPings: PendingPings
  readonly seeds: SeedList
  readonly unverifiedMembers: UnverifiedMembers
  readonly counters: Counters
  readonly outbox: Outbox
}

export class MessageFilter {
  private readonly deps: MessageFilterDeps
  /** When each address of another cluster was last reported; bounded by `MAX_FOREIGN_ADDRESSES`. */
  private readonly foreignReportedAt = new BoundedMap<Address, Millis>(MAX_FOREIGN_ADDRESSES)

  constructor(deps: MessageFilterDeps) {
    this.deps = deps
  }

  /** @returns undefined if the message is dropped */
  decodeAndFilter(
    from: Address,
    bytes: Uint8Array,
    via: Channel,
    now: Millis,
  ): Message | undefined {
    const { counters, clusterIdentity, members } = this.deps
    const limit = via === 'stream' ? MAX_RECEIVED_FRAME_BYTES : MAX_DATAGRAM_BYTES
    const message = decodeGossipMessage(bytes, limit, (tag) => this.findKnownIdentity(tag))
    if ('kind' in message) counters.add(`junk.${message.reason}`)
    else if (clusterIdentity.isFromUnseenRing(message) && !this.isExpectedSender(message))
      counters.add('unasked')
    else if (!clusterIdentity.admit(message, now))
      this.rejectForeignMessage(message, from, via, now)
    else if (message.sender === members.ownInstanceId) counters.add('echoes')
    else return message
    return undefined
  }

  /**
   * Whether the sender is a configured seed or was discovered through one. A node without a ring
   * accepts only such senders, because its address may have belonged to a member of another ring
   * that is still trying to reconnect.
   */
  private isExpectedSender({ body, sender }: Message): boolean {
    const { seeds, members, pendingPings } = this.deps
    if (!seeds.includesOthers || members.indexOfInstance(sender) !== NO_MEMBER) return true
    if (body.kind === 'ping') return seeds.includesSelf && body.target === NO_INSTANCE
    return 'seq' in body && pendingPings.wasSent(body.seq)
  }

  /**
   * Looks up a known identity so that the decoder can skip parsing it. This node's own identity is
   * never returned, because only the full identity reveals whether another node uses the same host
   * ID.
   */
  private findKnownIdentity(tag: InstanceId): Identity | undefined {
    const { members, unverifiedMembers } = this.deps
    const index = members.indexOfInstance(tag)
    if (index === NO_MEMBER) return unverifiedMembers.findIdentity(tag)
    return index === SELF ? undefined : members.identity(index)
  }

  /**
   * Rejects a message from another cluster, or from another ring with the same cluster name.
   * Replies with this node's cluster identity, so that both sides emit a rate-limited event.
   */
  private rejectForeignMessage(message: Message, from: Address, via: Channel, now: Millis): void {
    const { clusterIdentity, counters, seeds, messageSender, outbox } = this.deps
    const { foreignReportedAt } = this
    const { name: ownName, id: ownId } = clusterIdentity
    counters.add('junk.foreign')
    const { cluster, id } = getSenderCluster(message)
    if (cluster === '' || (cluster === ownName && (id === '' || id === ownId))) return
    if (message.body.kind === 'foreign') seeds.markForeign(from)
    else
      messageSender.send(
        { kind: 'foreign', cluster: ownName, id: ownId },
        { to: from, via, skipRumors: true },
      )
    const last = foreignReportedAt.get(from)
    if (last !== undefined && now - last < FOREIGN_REPORT_INTERVAL_MS) return
    foreignReportedAt.delete(from)
    foreignReportedAt.set(from, now)
    outbox.event({ kind: 'cluster.foreign', address: from, cluster, id, own: ownName, ownId })
  }
}

/** Returns the cluster name and ring ID in a message. Each is '' if absent. */
function getSenderCluster({ body, clusterName, clusterId }: Message): {
  cluster: string
  id: string
} {
  if (body.kind === 'foreign') return { cluster: body.cluster, id: body.id }
  return { cluster: clusterName, id: clusterId }
}
