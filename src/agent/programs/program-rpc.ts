/**
 * RPC between application instances. It uses the agent's port, but separate connections from row
 * traffic, because a call may take long and must not delay row requests.
 */
import type { Address } from '../../base/machine.js'
import { RpcError, type CallOptions, type Rpc, type Service } from '../../base/rpc.js'
import { ServiceRouter } from '../../base/service-router.js'
import type { Node } from '../../cluster/node.js'
import type { HostId } from '../../gossip/identity.js'
import type { Configuration } from '../configuration/configuration.js'
import type { Listener } from '../events/journal.js'
import type { Wires } from '../net/wires.js'
import { deferred, type Deferred } from '../system/deferred.js'
import type { AgentDataPlane } from '../data/agent-data-plane.js'
import { rpcOf } from '../data/node-rpc.js'

interface ProgramHosts {
  readonly rpc: Pick<Rpc, 'ask' | 'close'>
  addressOf(hostId: HostId): Address | undefined
  /** Whether the host is a live member, in this agent's view. */
  isPresent(hostId: HostId): boolean
  /** Subscribes to all agent events. */
  subscribe(listener: Listener): () => void
  serve(prefix: string, service: Partial<Service>): void
}

export class ProgramRpc {
  private readonly hosts: ProgramHosts
  /** Each call's recipient, and a deferred that fails the call. Bounded by the callers. */
  private readonly asked = new Set<{ readonly to: HostId; readonly end: Deferred<never> }>()
  private readonly forget: () => void

  constructor(hosts: ProgramHosts) {
    this.hosts = hosts
    this.forget = hosts.subscribe(({ event }) => {
      if (event.startsWith('member.')) this.giveUp()
    })
  }

  /** Handles all methods that begin with `prefix` and a slash. */
  serve(prefix: string, service: Partial<Service>): void {
    this.hosts.serve(prefix, service)
  }

  /**
   * Sends a request.
   *
   * @throws {RpcError} also as soon as the host is marked down
   */
  async ask(
    to: HostId,
    method: string,
    body: Uint8Array,
    options: CallOptions,
  ): Promise<Uint8Array> {
    // Check liveness first, because a down member keeps its address.
    const address = this.hosts.isPresent(to) ? this.hosts.addressOf(to) : undefined
    if (address === undefined) throw new RpcError('unreachable', `${to} is not a live member`)
    const asked = { to, end: deferred<never>() }
    this.asked.add(asked)
    try {
      const answer = this.hosts.rpc.ask(address, method, body, options)
      return await Promise.race([answer, asked.end.promise])
    } finally {
      this.asked.delete(asked)
    }
  }

  close(): Promise<void> {
    this.forget()
    return this.hosts.rpc.close()
  }

  /**
   * The connection to a dead or paused host can stay open, so its calls would otherwise wait until
   * they time out.
   */
  private giveUp(): void {
    for (const { to, end } of this.asked)
      if (!this.hosts.isPresent(to)) end.reject(new RpcError('broken', 'the node is down'))
  }
}

/** The components of a running agent that application RPC needs. */
interface AgentAround {
  readonly configuration: Pick<Configuration, 'cluster'>
  readonly node: Node
  readonly address: Address
  readonly wires: Wires
  readonly data: Pick<AgentDataPlane, 'serve'> | undefined
  subscribe(listener: Listener): () => void
}

export function openProgramRpc(around: AgentAround): ProgramRpc {
  const { configuration, node, address, wires, data } = around
  const rpc = rpcOf(node, wires, configuration.cluster, address)
  const services = new ServiceRouter()
  if (data === undefined) {
    rpc.serve(services)
    wires.streams.share((socket, first) => rpc.claim(socket, first))
  }
  return new ProgramRpc({
    rpc,
    addressOf: (of) => node.addressOf(of),
    isPresent: (of) => node.isPresent(of),
    subscribe: (listener) => around.subscribe(listener),
    // A data plane already receives all RPC connections, so register with it if there is one.
    serve: (prefix, service) =>
      (data ?? { serve: services.add.bind(services) }).serve(prefix, service),
  })
}
