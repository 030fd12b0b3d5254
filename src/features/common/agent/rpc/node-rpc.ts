/**
 * Creates the RPC transport through which the data plane and the embedding application call other
 * nodes.
 */
import type { Address } from '../../../../base/machine.js'
import { RpcError } from '../../../../base/rpc.js'
import type { Node } from '../../../../node/node.js'
import { getClusterId } from '../../../../cluster/record/record.js'
import type { AgentTransport } from '../../../../agent/net/transport.js'
import { TcpRpc } from './tcp-rpc.js'

/**
 * Creates a transport that identifies itself as this node and dials through the same stream layer
 * as gossip.
 */
export function createNodeRpc(
  node: Node,
  { streams }: AgentTransport,
  cluster: string,
  address: Address,
): TcpRpc {
  return new TcpRpc({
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
