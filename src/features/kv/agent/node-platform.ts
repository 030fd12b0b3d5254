/** What every data plane takes from its agent: RPC on the agent's port. */
import type { Host } from '../../../agent/feature.ts'
import { createNodeRpc, type RpcHost } from '../../common/agent/rpc/node-rpc.ts'
import type { DataPlanePlatform } from './data-plane-platform.ts'

export function createNodePlatform(host: RpcHost & Pick<Host, 'links'>): DataPlanePlatform {
  return { openRpc: () => createNodeRpc(host, { links: host.links, accepts: true }) }
}
