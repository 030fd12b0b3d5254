/** How the data plane of a node, and the program around it, ask others. */
import type { Address } from '../../base/machine.js'
import { RpcError } from '../../base/rpc.js'
import type { Node } from '../../cluster/node.js'
import { clusterIdOf } from '../../cluster/record/record.js'
import type { Wires } from '../net/wires.js'
import { TcpRpc } from './tcp-rpc.js'

/** Introduces itself as this node, and connects as the gossip of the node does. */
export function rpcOf(node: Node, { streams }: Wires, cluster: string, address: Address): TcpRpc {
  return new TcpRpc({
    introduce: () => {
      const held = node.record
      const clusterId = held === undefined ? '' : clusterIdOf(held.record, held.digest)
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
