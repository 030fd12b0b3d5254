/**
 * Detects partial partitions: members that are up, but that this node reaches only through others.
 *
 * The evidence is a run of probes that a relay acked, with no direct ack in between. Packet loss
 * does not produce it, because a late probe is repeated over TCP, which retransmits. Nor does a
 * paused or restarting member, which does not respond to the relays either. One direct ack ends the
 * run. Without a relayed ack, this component sends and publishes nothing.
 *
 * Each node publishes its broken links as metadata. From that, any node can report the partition
 * and find the members that reach both ends of a link.
 */
import { decodePrefix, encodeToBytes, list, u48 } from '../../base/wire/codec.ts'
import { NEVER, type Millis } from '../../base/machine.ts'
import { BROKEN_LINKS_METADATA_KEY } from '../../base/metadata-keys.ts'
import type { BaselineSwitches } from '../baseline.ts'
import type { NodeMetadata } from '../dissemination/node-metadata.ts'
import type { HostId, InstanceId } from '../identity.ts'
import { NO_MEMBER, SELF, type MemberIndex, type MemberTable } from '../table/members.ts'
import { findMetadataEntry } from '../wire/metadata-set.ts'

/** Further links are not tracked, which bounds the metadata and the additional probes. */
export const MAX_BROKEN_LINKS = 128
/** A link is broken after this many relayed acks in a row, at most one per probe period. */
const RELAYED_ACKS_TO_CONFIRM = 4
/** A broken link is probed once in this many probe periods, to notice that it has healed. */
const RECHECK_PERIODS = 3
const MAX_PROBES_PER_PERIOD = 4
/** How many relays `findRelays` returns at most. */
const MAX_RELAYS = 3

const BrokenLinksCodec = list(u48, MAX_BROKEN_LINKS)

/** Returns the instances that a member cannot reach directly, given its metadata value. */
export function decodeBrokenLinks(bytes: Uint8Array | null | undefined): readonly InstanceId[] {
  return (bytes && decodePrefix(BrokenLinksCodec, bytes)) ?? []
}

/** The link to a member whose latest ack came through a relay. */
interface RelayedLink {
  relayedAcks: number
  /** When the last ack that counted in `relayedAcks` arrived. */
  countedAt: Millis
  /** The relay that forwarded the latest ack. */
  relay: InstanceId
  nextProbeAt: Millis
}

function isBroken(link: RelayedLink): boolean {
  return link.relayedAcks >= RELAYED_ACKS_TO_CONFIRM
}

export class BrokenLinks {
  private readonly probePeriod: Millis
  private readonly maxLinks: number
  private readonly members: MemberTable
  private readonly nodeMetadata: NodeMetadata
  /** By the instance at the other end; bounded by `MAX_BROKEN_LINKS`. */
  private readonly links = new Map<InstanceId, RelayedLink>()
  wakeAt: Millis = NEVER

  constructor(
    probePeriod: Millis,
    deps: { readonly members: MemberTable; readonly nodeMetadata: NodeMetadata },
    baseline: BaselineSwitches = {},
  ) {
    this.maxLinks = baseline.noLinkTracking ? 0 : MAX_BROKEN_LINKS
    this.probePeriod = probePeriod
    this.members = deps.members
    this.nodeMetadata = deps.nodeMetadata
  }

  /** Records that `relay` forwarded an ack of `target` before any direct ack arrived. */
  handleRelayedAck(target: InstanceId, relay: InstanceId, now: Millis): void {
    const link = this.links.get(target)
    if (link === undefined) {
      if (this.links.size >= this.maxLinks) return
      const nextProbeAt = now + this.probePeriod
      this.links.set(target, { relayedAcks: 1, countedAt: now, relay, nextProbeAt })
      this.wakeAt = Math.min(this.wakeAt, nextProbeAt)
      return
    }
    link.relay = relay
    // A burst of probes says no more than one of them.
    if (isBroken(link) || now - link.countedAt < this.probePeriod / 2) return
    link.relayedAcks++
    link.countedAt = now
  }

  /** Records an ack from the member itself, which proves that the link works in both directions. */
  handleDirectAck(sender: InstanceId): void {
    this.links.delete(sender)
  }

  /**
   * Drops the links to members that are no longer present, and publishes the broken ones. This runs
   * once per probe period, so that links that break together cause few metadata updates.
   *
   * @returns the members to probe now
   */
  wake(now: Millis): readonly MemberIndex[] {
    if (now < this.wakeAt) return []
    const { links, members, probePeriod } = this
    for (const target of links.keys()) if (!this.isPresent(target)) links.delete(target)
    this.publish(now)
    this.wakeAt = links.size === 0 ? NEVER : now + probePeriod
    const due = [...links]
      .filter(([, link]) => link.nextProbeAt <= now)
      .sort(([, a], [, b]) => a.nextProbeAt - b.nextProbeAt)
      .slice(0, MAX_PROBES_PER_PERIOD)
    for (const [, link] of due)
      link.nextProbeAt = now + probePeriod * (isBroken(link) ? RECHECK_PERIODS : 1)
    return due.map(([target]) => members.indexOfInstance(target))
  }

  /** Returns the relay that last reached a member that did not ack directly, or `NO_MEMBER`. */
  getLastRelay(target: InstanceId): MemberIndex {
    const relay = this.links.get(target)?.relay
    return relay !== undefined && this.isPresent(relay)
      ? this.members.indexOfInstance(relay)
      : NO_MEMBER
  }

  /**
   * Returns up to `MAX_RELAYS` members that reach both this node and the given member, or undefined
   * unless the direct link is broken. The relay that last forwarded an ack comes first.
   *
   * @param canRelay whether a member runs the service that would relay the request
   */
  findRelays(
    hostId: HostId,
    canRelay: (relay: HostId) => boolean = () => true,
  ): readonly HostId[] | undefined {
    if (this.links.size === 0) return undefined
    const { members } = this
    const index = members.indexOfHost(hostId)
    if (index === NO_MEMBER) return undefined
    const target = members.instanceId(index)
    const link = this.links.get(target)
    if (link === undefined || !isBroken(link)) return undefined

    const unreachedByTarget = this.getPublishedLinks(index)
    const isSuitable = (relay: MemberIndex): boolean =>
      members.isPresent(relay) &&
      canRelay(members.identity(relay).hostId) &&
      !this.links.has(members.instanceId(relay)) &&
      !unreachedByTarget.includes(members.instanceId(relay)) &&
      !this.getPublishedLinks(relay).includes(target)
    const lastRelay = this.getLastRelay(target)
    const relays = lastRelay !== NO_MEMBER && isSuitable(lastRelay) ? [lastRelay] : []
    for (let other = SELF + 1; other < members.end && relays.length < MAX_RELAYS; other++)
      if (other !== lastRelay && isSuitable(other)) relays.push(other)
    return relays.map((relay) => members.identity(relay).hostId)
  }

  private getPublishedLinks(index: MemberIndex): readonly InstanceId[] {
    const entry = findMetadataEntry(this.members.metadata(index), BROKEN_LINKS_METADATA_KEY)
    return decodeBrokenLinks(entry?.value)
  }

  private isPresent(instanceId: InstanceId): boolean {
    const index = this.members.indexOfInstance(instanceId)
    return index !== NO_MEMBER && this.members.isPresent(index)
  }

  /** Publishing an unchanged value has no effect. */
  private publish(now: Millis): void {
    const broken = [...this.links].filter(([, link]) => isBroken(link)).map(([target]) => target)
    const value =
      broken.length === 0 ? null : encodeToBytes(BrokenLinksCodec, broken, 8 * MAX_BROKEN_LINKS)
    this.nodeMetadata.publish(BROKEN_LINKS_METADATA_KEY, value, now)
  }
}
