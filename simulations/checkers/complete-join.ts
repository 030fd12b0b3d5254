/**
 * Checks that a gossip-only member lists the established members of its cluster when `joined`
 * resolves. It applies if DNS names them all as seeds, and no datagram is lost.
 */
import type { Millis } from '../../src/base/machine.ts'
import type { VirtualHost } from '../engine/host.ts'
import { LibraryNode } from '../engine/library-node.ts'
import { findLiveNodes, getClusterKey } from './agreement.ts'
import type { CheckContext } from './check-context.ts'
import type { Check, HostStep } from './check.ts'
import { findWorstLoss } from './time-bounds.ts'

/** A member is established if it started at least this long before the new one. */
const ESTABLISHED_AFTER_MS: Millis = 3000

export class CompleteJoinCheck implements Check {
  readonly name = 'joined'
  private readonly context: CheckContext
  private readonly applies: boolean
  /** Bounded by the hosts. */
  private readonly startedAt = new Map<VirtualHost, Millis>()
  private readonly checked = new WeakSet<LibraryNode>()

  constructor(context: CheckContext) {
    this.context = context
    const { dnsLag, links } = context.scenario
    this.applies = dnsLag !== undefined && findWorstLoss(links) === 0
  }

  onStart({ host, now }: HostStep): void {
    this.startedAt.set(host, now)
  }

  onStep({ host, node, now }: HostStep): void {
    if (!this.applies || !(node instanceof LibraryNode) || this.checked.has(node)) return
    const listed = node.membersAtJoin?.map(({ id }) => id)
    if (listed === undefined) return
    this.checked.add(node)
    const latestStart = (this.startedAt.get(host) ?? now) - ESTABLISHED_AFTER_MS
    const older = [...this.startedAt].flatMap(([other, at]) => (at <= latestStart ? [other] : []))
    for (const { host: other } of findLiveNodes(older))
      if (getClusterKey(other) === getClusterKey(host) && !listed.includes(other.hostId))
        this.context.report(host, `resolved \`joined\` without ${other.name}`)
  }
}
