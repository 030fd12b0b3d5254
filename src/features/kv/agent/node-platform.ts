/** The platform of a real agent's data plane: TCP on the agent's port, and its data directory. */
import type { Host } from '../../../agent/feature.js'
import { createNodeRpc } from '../../common/agent/rpc/node-rpc.js'
import type { DataPlanePlatform } from './data-plane-platform.js'

export function createNodePlatform(host: Host): DataPlanePlatform {
  return {
    openRpc() {
      const rpc = createNodeRpc(host, host.links)
      host.transport.streams.setInterceptor((socket, first) => rpc.claim(socket, first))
      return rpc
    },
  }
}
