/**
 * RPC between application instances. It uses the agent's port, but separate connections from row
 * traffic, because a call may take long and must not delay row requests.
 */
import type { Address } from '../../../base/machine.js'
import { RpcError, type CallOptions, type Rpc, type Service } from '../../../base/rpc.js'
import { ServiceRouter } from '../../common/core/rpc/service-router.js'
import type { HostId } from '../../../gossip/identity.js'
import type { AgentEventListener } from '../../../agent/events/journal.js'
import { deferred, type Deferred } from '../../../agent/system/deferred.js'
import type { Host, PeerRpc } from '../../../agent/feature.js'
import { createNodeRpc } from '../../common/agent/rpc/node-rpc.js'

interface ApplicationRpcDeps {
  readonly rpc: Pick<Rpc, 'ask' | 'close'>
  addressOf(hostId: HostId): Address | undefined
  /** Whether the host is a live member, in this agent's view. */
  isPresent(hostId: HostId): boolean
  /** Subscribes to all agent events. */
  subscribe(listener: AgentEventListener): () => void
  serve(prefix: string, service: Partial<Service>): void
}

export class ApplicationRpc {
  private readonly deps: ApplicationRpcDeps
  /** Each call's recipient, and a deferred that fails the call. Bounded by the callers. */
  private readonly inFlight = new Set<{ readonly to: HostId; readonly failure: Deferred<never> }>()

  constructor(deps: ApplicationRpcDeps) {
    this.deps = deps
    deps.subscribe(({ event }) => {
      if (event.startsWith('member.')) this.failCallsToDownHosts()
    })
  }

  /** Handles all methods that begin with `prefix` and a slash. */
  serve(prefix: string, service: Partial<Service>): void {
    this.deps.serve(prefix, service)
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
    const address = this.deps.isPresent(to) ? this.deps.addressOf(to) : undefined
    if (address === undefined) throw new RpcError('unreachable', `${to} is not a live member`)
    const call = { to, failure: deferred<never>() }
    this.inFlight.add(call)
    try {
      const response = this.deps.rpc.ask(address, method, body, options)
      return await Promise.race([response, call.failure.promise])
    } finally {
      this.inFlight.delete(call)
    }
  }

  close(): Promise<void> {
    return this.deps.rpc.close()
  }

  /**
   * The connection to a dead or paused host can stay open, so its calls would otherwise wait until
   * they time out.
   */
  private failCallsToDownHosts(): void {
    for (const { to, failure } of this.inFlight)
      if (!this.deps.isPresent(to)) failure.reject(new RpcError('broken', 'the node is down'))
  }
}

export function openApplicationRpc(host: Host): ApplicationRpc {
  const { node, transport, sources } = host
  const dataPlane = sources.features.states.find((state) => state.dataPlane)?.dataPlane
  const rpc = createNodeRpc(host, host.links)
  const services = new ServiceRouter()
  if (dataPlane === undefined) {
    rpc.serve(services)
    transport.streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  }
  return new ApplicationRpc({
    rpc,
    addressOf: (hostId) => node.addressOf(hostId),
    isPresent: (hostId) => node.isPresent(hostId),
    subscribe: (listener) => host.subscribe(listener),
    // A data plane already receives all RPC connections, so register with it if there is one.
    serve: (prefix, service) =>
      (dataPlane ?? { serve: services.add.bind(services) }).serve(prefix, service),
  })
}

/** Sends one request over a connection of its own, which shows that such a connection can be made. */
export async function callOverNewConnection(
  host: Host,
  ...[to, method, body, timeout]: Parameters<PeerRpc['call']>
): Promise<Uint8Array> {
  const rpc = createNodeRpc(host)
  try {
    return await rpc.ask(to, method, body, { timeout })
  } finally {
    await rpc.close()
  }
}
