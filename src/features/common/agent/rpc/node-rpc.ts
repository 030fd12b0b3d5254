/**
 * Creates the RPC transport through which the data plane and the embedding application call other
 * nodes.
 */
import type { Host } from '../../../../agent/feature.js'
import type { LinkObserver } from '../../../../base/link-observer.js'
import { RpcError } from '../../../../base/rpc.js'
import { getClusterId } from '../../../../cluster/record/record.js'
import { TcpRpc } from './tcp-rpc.js'

/**
 * Creates a transport that identifies itself as this node and dials through the same stream layer
 * as gossip.
 *
 * @param links absent if the caller judges the outcome of its calls itself
 */
export function createNodeRpc(
  { node, transport: { streams }, configuration: { cluster }, address }: Host,
  links?: LinkObserver,
): TcpRpc {
  return new TcpRpc({
    links,
    introduce: () => {
      const ring = node.record
      const clusterId = ring === undefined ? '' : getClusterId(ring.record, ring.digest)
      return { cluster, clusterId, address }
    },
    dial: (to) => {
      const socket = streams.dial(to)
      if (socket === undefined)
        throw new RpcError('unreachable', `${to} is unreachable from this node`)
      return socket
    },
  })
}
