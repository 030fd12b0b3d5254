/**
 * The network as its lasting links and the active faults make it: which nodes have a bad connection
 * of their own, and which cannot hear each other. Both follow from the properties of the links alone.
 */
import { at } from '../../../src/base/assert.ts'
import type { Millis } from '../../../src/base/machine.ts'
import { typicalDelay } from '../../engine/delay.ts'
import type { Fault } from '../../engine/fault.ts'
import {
  createLinkMatcher,
  groupAlikeNodes,
  listRepresentativeLinks,
  type LinkMatcher,
  type LinkSelector,
  type LocatedNode,
} from '../../engine/link-selection.ts'
import { LinkTable } from '../../engine/link-table.ts'
import { FAULT_FREE_LINK, type Link, type LinkOverride } from '../../engine/links.ts'

export type ActiveLinkFault = Extract<
  Fault,
  { kind: 'link' | 'cut' | 'flipflop' | 'refuse' | 'lag' | 'partition' }
>

interface LinkQuality {
  /** The fraction of datagrams that are lost, 0..1. */
  readonly loss: number
  readonly latency: Millis
}

/** A link is poor if it is this much worse than the best link of its kind, in either respect. */
const POOR_LINK_MARGIN: LinkQuality = { loss: 0.1, latency: 250 }

/** A limited bandwidth counts as the time that a datagram of this size takes. */
const DATAGRAM_BYTES = 1400

export class NetworkState {
  /** The nodes whose links to all others, or from all others, are poor. */
  readonly impaired: ReadonlySet<string>
  private readonly table: LinkTable<Link>
  private readonly cuts: readonly LinkMatcher[]
  private readonly lags: readonly { matches: LinkMatcher; by: Millis }[]

  /** @param faults in the order in which they began */
  constructor(
    nodes: readonly LocatedNode[],
    links: readonly LinkOverride[],
    faults: readonly ActiveLinkFault[],
  ) {
    const overrides = [...links, ...faults.filter((fault) => fault.kind === 'link')]
    this.table = new LinkTable(FAULT_FREE_LINK, overrides)
    this.cuts = faults.filter(({ kind }) => kind !== 'link' && kind !== 'lag').map(matchFault)
    this.lags = faults.flatMap((fault) =>
      fault.kind === 'lag' ? { matches: matchFault(fault), by: fault.by } : [],
    )
    const groups = groupAlikeNodes(nodes, [...links, ...faults.flatMap(listSelectors)])
    this.impaired = new Set(this.findImpairedNodes(groups).map(({ name }) => name))
  }

  /**
   * Whether the member's connection is bad, or the link to it is cut. As in the Lifeguard paper, an
   * observer's own bad connection is no excuse, while something still passes in one direction.
   */
  hides(observer: LocatedNode, member: LocatedNode): boolean {
    if (this.impaired.has(member.name)) return true
    const directions = [this.measure(observer, member), this.measure(member, observer)]
    const cutCount = directions.filter(({ loss }) => loss === 1).length
    return cutCount === 2 || (cutCount === 1 && !this.impaired.has(observer.name))
  }

  private measure(from: LocatedNode, to: LocatedNode): LinkQuality {
    const { loss, delay, capacity } = this.table.get(from, to)
    const lag = this.lags.reduce((sum, { matches, by }) => (matches(from, to) ? sum + by : sum), 0)
    const sendTime = capacity === null ? 0 : (1000 * DATAGRAM_BYTES) / capacity
    const isCut = this.cuts.some((matches) => matches(from, to))
    return { loss: isCut ? 1 : loss, latency: typicalDelay(delay) + lag + sendTime }
  }

  /** Links within and between datacenters are of different kinds, so that distance is no fault. */
  private findImpairedNodes(groups: readonly (readonly LocatedNode[])[]): LocatedNode[] {
    const links = listRepresentativeLinks(groups).map(([from, to]) => ({
      isLocal: from.dc === to.dc,
      ...this.measure(from, to),
    }))
    const bestLocal = findBestQuality(links.filter(({ isLocal }) => isLocal))
    const bestRemote = findBestQuality(links.filter(({ isLocal }) => !isLocal))
    const isPoor: LinkMatcher = (from, to) => {
      const { loss, latency } = this.measure(from, to)
      const best = from.dc === to.dc ? bestLocal : bestRemote
      return (
        loss >= best.loss + POOR_LINK_MARGIN.loss ||
        latency >= best.latency + POOR_LINK_MARGIN.latency
      )
    }
    return groups.flatMap((group) => {
      const node = at(group, 0)
      const peers = groups.flatMap((others) => others.find((other) => other !== node) ?? [])
      const isImpaired =
        peers.every((peer) => isPoor(node, peer)) || peers.every((peer) => isPoor(peer, node))
      return isImpaired ? group : []
    })
  }
}

function findBestQuality(links: readonly LinkQuality[]): LinkQuality {
  return {
    loss: links.reduce((least, { loss }) => Math.min(least, loss), Infinity),
    latency: links.reduce((least, { latency }) => Math.min(least, latency), Infinity),
  }
}

export function isLinkFault(fault: Fault): fault is ActiveLinkFault {
  return ['link', 'cut', 'flipflop', 'refuse', 'lag', 'partition'].includes(fault.kind)
}

/** Returns selectors that distinguish the same nodes as the fault does. */
export function listSelectors(fault: ActiveLinkFault): LinkSelector[] {
  return fault.kind === 'partition' ? fault.sides.map((from) => ({ from })) : [fault]
}

export function matchFault(fault: ActiveLinkFault): LinkMatcher {
  if (fault.kind !== 'partition') return createLinkMatcher(fault)
  const sides = new Map(fault.sides.flatMap((side, index) => side.map((name) => [name, index])))
  return (from, to) => sides.get(from.name) !== sides.get(to.name)
}
