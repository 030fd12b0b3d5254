/** Runs agents with the built-in store and default settings, and controls them through the API. */
import { join } from 'node:path'
import { callAgent } from '../../src/cli/client/api.ts'
import type { NodeStatus } from '../../src/reports/status.ts'
import { describeServers, type Servers } from '../requests/comparison.ts'
import { createBenchKeyspace } from '../requests/keyspace.ts'
import {
  getHost,
  SEEDS,
  type MemberState,
  type NodeName,
  type System,
  type View,
} from './system.ts'

const CLI_PATH = join(import.meta.dirname, '../../dist/murmur.js')

const gossipAddress = (node: NodeName): string => `${getHost(node)}:7946`
const apiAddress = (node: NodeName): string => `${getHost(node)}:7980`
const apiUrl = (node: NodeName): string => `http://${apiAddress(node)}`
const withoutPort = (address: string): string => address.replace(/:\d+$/, '')

export class Murmur implements System {
  prepareNode(node: NodeName): [string, ...string[]] {
    return [
      process.execPath,
      ...[CLI_PATH, 'agent', '--name', node, '--data-dir', node, '--kv'],
      ...['--bind', gossipAddress(node), '--api', apiAddress(node)],
      // Cassandra's nodes do not encrypt either.
      ...['--seeds', SEEDS.map(gossipAddress).join(), '--encryption', 'off'],
      ...(SEEDS.includes(node) ? ['--expect', String(SEEDS.length)] : []),
    ]
  }

  async readVersion(): Promise<string> {
    const { release } = await callAgent(apiUrl('n1'), 'GET /v1/info', {})
    return release
  }

  async readView(node: NodeName): Promise<View | undefined> {
    const { ready } = await callAgent(apiUrl(node), 'GET /readyz', {})
    if (!ready) return undefined
    const { epoch, nodes } = await callAgent(apiUrl(node), 'GET /v1/status', {})
    if (epoch === null) return undefined
    const members = nodes.filter(({ state }) => state !== 'left')
    return new Map(members.map((member) => [withoutPort(member.address), getState(member)]))
  }

  createKeyspace(): Promise<void> {
    return createBenchKeyspace({ names: SEEDS, apiAddress })
  }

  describeServers(pid: (node: NodeName) => number): Servers {
    return describeServers({ names: SEEDS, pid, apiAddress }, '/v1/kv/bench/')
  }

  async decommission(node: NodeName, exit: Promise<unknown>): Promise<void> {
    await callAgent(apiUrl('n1'), 'POST /v1/changes', { body: { kind: 'leave', node } })
    await exit
  }
}

function getState({ state, liveness }: Pick<NodeStatus, 'state' | 'liveness'>): MemberState {
  return state === 'normal' && liveness !== 'suspect' ? liveness : 'changing'
}
