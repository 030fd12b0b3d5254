/** Selects the members through which a channel message may be relayed. */
import type { Node } from '../../../cluster/node.js'
import { hasFeature } from '../../../cluster/record/features.js'
import { findBuild } from '../../../cluster/reports/build-info.js'
import type { HostId } from '../../../gossip/identity.js'
import { NO_MEMBER } from '../../../gossip/table/members.js'

/**
 * Like `Node.findRelays`, but only with agents that understand relayed messages. Channels also work
 * without a ring, in which case the agents' own feature levels decide.
 */
export function findChannelRelays(node: Node, to: HostId): readonly HostId[] | undefined {
  const relays = node.findRelays(to, (relay) => supportsRelays(node, relay))
  if (relays === undefined) return undefined
  const isEnabled = hasFeature(node.record?.record.features ?? Infinity, 'channelRelays')
  return isEnabled && supportsRelays(node, to) ? relays : []
}

function supportsRelays({ table }: Node, hostId: HostId): boolean {
  const index = table.indexOfHost(hostId)
  if (index === NO_MEMBER) return false
  const facts = table
    .metadata(index)
    .flatMap(({ value, ...entry }) => (value ? { ...entry, value } : []))
  return hasFeature(findBuild({ facts })?.featureLevel ?? 0, 'channelRelays')
}
