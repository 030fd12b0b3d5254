/**
 * Checks the membership library as an application uses it: the events, applied to a map by name,
 * always give `members()`. At the end, that list has exactly the running members of the cluster.
 */
import { SELF } from '../../src/gossip/table/members.ts'
import { decodeTags } from '../../src/gossip/tags.ts'
import type { ClusterMember } from '../../src/membership/member-list.ts'
import type { VirtualHost } from '../engine/host.ts'
import { LibraryNode } from '../engine/library-node.ts'
import { findLiveClusters } from './agreement.ts'
import type { Check, HostStep } from './check.ts'
import type { CheckContext } from './check-context.ts'

interface Application {
  readonly peersByName: Map<string, ClusterMember>
  appliedEvents: number
}

export class MemberEventsCheck implements Check {
  readonly name = 'member events'
  private readonly context: CheckContext
  private readonly applications = new WeakMap<LibraryNode, Application>()

  constructor(context: CheckContext) {
    this.context = context
  }

  onStep({ host, node }: HostStep): void {
    if (!(node instanceof LibraryNode)) return
    const application = this.applications.get(node) ?? { peersByName: new Map(), appliedEvents: 0 }
    this.applications.set(node, application)
    if (application.appliedEvents === node.listChanges.length) return
    const { peersByName } = application
    for (const { kind, member } of node.listChanges.slice(application.appliedEvents)) {
      if (peersByName.has(member.name) === (kind === 'join'))
        this.context.report(host, `emitted ${kind} for ${member.name} out of order`)
      if (kind === 'join' || kind === 'update') peersByName.set(member.name, member)
      else peersByName.delete(member.name)
    }
    application.appliedEvents = node.listChanges.length
    this.compare(host, node.machine.list.toArray().slice(1), [...peersByName.values()])
  }

  onEnd(hosts: readonly VirtualHost[]): void {
    for (const liveNodes of findLiveClusters(hosts)) {
      const running = liveNodes.map(({ table }): ClusterMember => {
        const { hostId: id, name, address, dc, rack } = table.identity(SELF)
        return { id, name, address, dc, rack, metadata: decodeTags(table.metadata(SELF)) }
      })
      for (const { host } of liveNodes) {
        if (!(host.node instanceof LibraryNode)) continue
        this.compare(host, host.node.machine.list.toArray(), running)
        if (running.length > 1 && host.node.membersAtJoin === undefined)
          this.context.report(host, 'has not resolved `joined`')
      }
    }
  }

  private compare(
    host: VirtualHost,
    listed: readonly ClusterMember[],
    expected: readonly ClusterMember[],
  ): void {
    const serialize = (members: readonly ClusterMember[]): string =>
      members
        .map((member) => JSON.stringify(member))
        .sort()
        .join()
    const formatNames = (members: readonly ClusterMember[]): string =>
      members
        .map(({ id, name }) => `${name} (${id.slice(0, 8)})`)
        .sort()
        .join(', ')
    if (serialize(listed) !== serialize(expected))
      this.context.report(host, `lists ${formatNames(listed)} instead of ${formatNames(expected)}`)
  }
}
