/** Connects the protocol of safe stops to a running agent. */
import { RpcError } from '../../base/rpc.js'
import { SafeStop } from '../../stops/safe-stop.js'
import { getRecentActivity } from '../api/ring-reports.js'
import type { Host, PeerRpc } from '../feature.js'

/** @param getRpc returns undefined until the features are open */
export function createSafeStop(host: Host, getRpc: () => PeerRpc | undefined): SafeStop {
  return new SafeStop({
    self: () => host.node.self,
    view: () => host.sources.view(),
    ring: () => host.sources.ring(),
    recent: () => getRecentActivity(host.sources),
    isStopping: () => host.isStopping,
    call: (...request) =>
      getRpc()?.call(...request) ?? Promise.reject(new RpcError('closed', 'there is no transport')),
  })
}
