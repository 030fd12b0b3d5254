/**
 * Creates the RPC transport through which the data plane and the embedding application call other
 * nodes.
 */
import type { Host, RpcUse } from '../../../../agent/feature.ts'
import { RpcError, type Rpc } from '../../../../base/rpc.ts'
import { getClusterId } from '../../../../cluster/record/record.ts'
import type { Traffic } from './rpc-socket.ts'
import { TcpRpc } from './tcp-rpc.ts'

export type RpcHost = Pick<Host, 'node' | 'transport' | 'configuration' | 'address'>

/**
 * Creates a transport that identifies itself as this node and dials through the same stream layer
 * as gossip. A platform without sockets has a transport of its own.
 */
export function createNodeRpc(
  { node, transport, configuration: { cluster }, address }: RpcHost,
  use: RpcUse = {},
): Rpc & { readonly traffic?: Traffic } {
  if ('openRpc' in transport) return transport.openRpc(use)
  const { streams } = transport
  const rpc = new TcpRpc({
    links: use.links,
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
  if (use.accepts === true) streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  return rpc
}
