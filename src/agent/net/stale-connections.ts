/**
 * Replaces the connections to a member that has come up or changed its internal address. They may
 * lead to a host that has vanished without a reset, as a deleted pod does. Each further message
 * would restart such a connection's idle timer, and Linux retransmits for about 15 minutes.
 */
import { INTERNAL_ADDRESS_METADATA_KEY } from '../../base/metadata-keys.ts'
import type { NodeEvent } from '../../node/node.ts'
import type { StreamTransport } from './streams.ts'

export function retireStaleConnections(
  event: NodeEvent,
  streams: Pick<StreamTransport, 'retireConnections'>,
): void {
  if (
    event.kind === 'member.up' ||
    (event.kind === 'member.facts' && event.keys.includes(INTERNAL_ADDRESS_METADATA_KEY))
  )
    streams.retireConnections(event.member.address)
}
