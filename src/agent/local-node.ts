/** Creates an agent's node from its configuration and its stored state, on any platform. */
import type { NodeOptions } from '../node/node-components.ts'
import { Node } from '../node/node.ts'
import type { Millis } from '../base/machine.ts'
import type { Configuration } from './configuration/configuration.ts'
import { getNodeName } from './configuration/ring-placement.ts'
import type { LocalNode } from './feature.ts'

/** What a node starts from besides its configuration: its disk, its address, clocks and randomness. */
export interface NodeStart
  extends
    Required<
      Pick<NodeOptions, 'hostId' | 'address' | 'restored' | 'restoredRing' | 'wall' | 'random'>
    >,
    Pick<NodeOptions, 'features'> {}

export function createLocalNode(
  configuration: Configuration,
  start: NodeStart,
  now: Millis,
): LocalNode {
  const { cluster, dc, rack, tokens, gossip, expect, replace, ring } = configuration
  const { lockTtl, ephemeral, uniqueName, standby } = configuration
  const { hostId } = start
  const name = getNodeName(configuration) || hostId.slice(0, 8)
  const identity = { cluster, name, dc, rack, tokens }
  const keepsData = configuration.kv || configuration.externalData
  const role = { expect, replaces: replace, uniqueName, standby, ephemeral, keepsData, lockTtl }
  const options = { ...start, ...identity, ...role, settings: gossip, ringSettings: ring }
  return { node: new Node(options, now), hostId, name }
}
