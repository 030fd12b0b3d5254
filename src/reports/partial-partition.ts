/**
 * Assembles the broken links that members publish (`gossip/probes/broken-links.ts`) into a picture
 * of a partial partition, for the doctor and for the check whether a node can stop.
 */
import type { Address } from '../base/machine.ts'
import { BROKEN_LINKS_METADATA_KEY, findMetadataValue } from '../base/metadata-keys.ts'
import { compareNatural } from '../base/text/natural-order.ts'
import { withoutGossipOnly } from '../gossip/gossip-only.ts'
import { computeInstanceId, type HostId } from '../gossip/identity.ts'
import { findInternalAddressUsedBy } from '../gossip/internal-address.ts'
import { isLiveMember } from '../gossip/member-status.ts'
import { decodeBrokenLinks } from '../gossip/probes/broken-links.ts'
import type { GossipView, MemberView } from '../gossip/view.ts'
import { createFinding, type Finding } from './finding.ts'

const MAX_LISTED_RELAYS = 3
const MAX_REPORTED_LINKS = 16

export interface BrokenLink {
  readonly ends: readonly [MemberView, MemberView]
  /** Up to `MAX_LISTED_RELAYS` members that reach both ends. */
  readonly relays: readonly MemberView[]
}

export interface PartialPartition {
  /** Each link once, those with the fewest relays first. */
  readonly links: readonly BrokenLink[]
  /** For each end of a broken link, the members that it cannot reach directly. */
  readonly unreachable: ReadonlyMap<MemberView, ReadonlySet<MemberView>>
}

/** A link between two live agents is broken if either of them says so. */
export function findPartialPartition(view: Pick<GossipView, 'members'>): PartialPartition {
  const live = withoutGossipOnly(view).members.filter(isLiveMember)
  const unreachable = collectUnreachable(live)
  const reaches = (from: MemberView, to: MemberView): boolean =>
    from !== to && unreachable.get(from)?.has(to) !== true
  const links: BrokenLink[] = []
  const listed = new Set<HostId>()
  for (const one of [...unreachable.keys()].sort(compareNames)) {
    listed.add(one.hostId)
    for (const other of [...(unreachable.get(one) ?? [])].sort(compareNames)) {
      if (listed.has(other.hostId)) continue
      const relays: MemberView[] = []
      for (const relay of live) {
        if (reaches(one, relay) && reaches(other, relay)) relays.push(relay)
        if (relays.length === MAX_LISTED_RELAYS) break
      }
      links.push({ ends: [one, other], relays })
    }
  }
  return { links: links.sort((a, b) => a.relays.length - b.relays.length), unreachable }
}

function collectUnreachable(live: readonly MemberView[]): Map<MemberView, Set<MemberView>> {
  const unreachable = new Map<MemberView, Set<MemberView>>()
  const reporters = live.filter((member) => getPublishedLinks(member).length > 0)
  if (reporters.length === 0) return unreachable
  const byInstance = new Map(
    live.map((member) => [computeInstanceId(member.hostId, member.generation), member]),
  )
  const add = (from: MemberView, to: MemberView): void =>
    void unreachable.set(from, (unreachable.get(from) ?? new Set<MemberView>()).add(to))
  for (const reporter of reporters)
    for (const instanceId of getPublishedLinks(reporter)) {
      const target = byInstance.get(instanceId)
      if (target === undefined || target === reporter) continue
      add(reporter, target)
      add(target, reporter)
    }
  return unreachable
}

function getPublishedLinks({ facts }: MemberView): readonly number[] {
  return decodeBrokenLinks(findMetadataValue(facts, BROKEN_LINKS_METADATA_KEY))
}

/** Within a datacenter, members use each other's internal addresses. */
function getAddressUsedBy(sender: MemberView, member: MemberView): Address {
  return findInternalAddressUsedBy(sender, member) ?? member.address
}

function compareNames(a: MemberView, b: MemberView): number {
  return compareNatural(a.name, b.name)
}

/** Reports all broken links as one finding, because they usually have one cause. */
export function checkBrokenLinks(
  view: GossipView,
  isRelevant: (link: BrokenLink) => boolean = () => true,
): Finding[] {
  const links = findPartialPartition(view).links.filter(isRelevant)
  if (links.length === 0) return []
  const reported = links.slice(0, MAX_REPORTED_LINKS).map(({ ends: [one, other], relays }) => ({
    between: [one.name, other.name] as const,
    addresses: [getAddressUsedBy(other, one), getAddressUsedBy(one, other)] as const,
    relays: relays.map(({ name }) => name),
  }))
  return [createFinding('link.broken', { links: reported, total: links.length })]
}
