/**
 * RPC between application instances. It uses the agent's port, but separate connections from row
 * traffic, because a call may take long and must not delay row requests.
 */
import type { Address, Millis } from '../../../base/machine.ts'
import { RpcError, type CallOptions, type Rpc, type Service } from '../../../base/rpc.ts'
import { ServiceRouter } from '../../common/core/rpc/service-router.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { wasStopPlanned } from '../../../reports/stability.ts'
import type { AgentEventListener } from '../../../agent/events/journal.ts'
import { deferred, type Deferred } from '../../../agent/system/deferred.ts'
import type { Scope } from '../../../agent/system/scope.ts'
import type { Host, PeerRpc } from '../../../agent/feature.ts'
import { createNodeRpc } from '../../common/agent/rpc/node-rpc.ts'

/** How long an agent that has announced its stop keeps running for the calls in flight. */
const FINISH_TIMEOUT_MS: Millis = 5000
const FINISH_POLL_INTERVAL_MS: Millis = 20
/**
 * How long a call waits for a member that has announced its stop. By then that member has responded
 * or closed the connection, unless its host has died.
 */
const STOPPING_MEMBER_TIMEOUT_MS: Millis = 2 * FINISH_TIMEOUT_MS

interface ApplicationRpcDeps {
  readonly scope: Scope
  readonly rpc: Pick<Rpc, 'ask' | 'close'>
  addressOf(hostId: HostId): Address | undefined
  /** Whether the host is a live member, in this agent's view. */
  isPresent(hostId: HostId): boolean
  /** Whether a member that is down has announced its stop. */
  wasStopPlanned(hostId: HostId): boolean
  /** Subscribes to all agent events. */
  subscribe(listener: AgentEventListener): () => void
  serve(prefix: string, service: Partial<Service>): void
}

interface OutgoingCall {
  readonly to: HostId
  /** Rejected to fail the call. */
  readonly failure: Deferred<never>
  /** Set once the recipient has announced its stop. */
  cancelTimeout?: () => void
}

export class ApplicationRpc {
  private readonly deps: ApplicationRpcDeps
  /** Bounded by the callers. */
  private readonly inFlight = new Set<OutgoingCall>()
  /** The number of operations that `finishCalls` waits for. */
  private unfinishedCount = 0

  constructor(deps: ApplicationRpcDeps) {
    this.deps = deps
    deps.subscribe(({ event, hostId }) => {
      if (!event.startsWith('member.')) return
      const hasFailed = event === 'member.down' && !deps.wasStopPlanned(hostId)
      this.endCallsToAbsentHosts(hasFailed ? hostId : undefined)
    })
  }

  /** Handles all methods that begin with `prefix` and a slash. */
  serve(prefix: string, service: Pick<Service, 'answer'>): void {
    this.deps.serve(prefix, {
      answer: (...request) => this.finishBeforeStop(() => service.answer(...request)),
    })
  }

  /** Runs an operation that `finishCalls` waits for. */
  async finishBeforeStop<T>(operation: () => Promise<T>): Promise<T> {
    this.unfinishedCount++
    try {
      return await operation()
    } finally {
      this.unfinishedCount--
    }
  }

  /**
   * Waits for the calls that this agent is answering.
   *
   * @returns how many are unfinished at the timeout
   */
  async finishCalls(): Promise<number> {
    await this.deps.scope.until(() => this.unfinishedCount === 0, {
      intervalMs: FINISH_POLL_INTERVAL_MS,
      timeoutMs: FINISH_TIMEOUT_MS,
    })
    // Responses are written at the end of the event loop tick.
    await this.deps.scope.sleep(0)
    return this.unfinishedCount
  }

  /**
   * Sends a request.
   *
   * @throws {RpcError} also as soon as the host is found to have failed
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
    const call: OutgoingCall = { to, failure: deferred<never>() }
    this.inFlight.add(call)
    try {
      const response = this.deps.rpc.ask(address, method, body, options)
      return await Promise.race([response, call.failure.promise])
    } finally {
      this.inFlight.delete(call)
      call.cancelTimeout?.()
    }
  }

  close(): Promise<void> {
    return this.deps.rpc.close()
  }

  /**
   * The connection to a dead or paused host can stay open, so its calls would otherwise wait until
   * they time out. A host that stops on purpose still responds, so its calls get more time.
   *
   * @param failed the host that has just been found to have failed, if any
   */
  private endCallsToAbsentHosts(failed: HostId | undefined): void {
    for (const call of this.inFlight) {
      if (this.deps.isPresent(call.to)) continue
      const fail = (): void => call.failure.reject(new RpcError('broken', 'the node is down'))
      if (call.to === failed) fail()
      else call.cancelTimeout ??= this.deps.scope.after(STOPPING_MEMBER_TIMEOUT_MS, fail)
    }
  }
}

export function openApplicationRpc(host: Host): ApplicationRpc {
  const { node, features } = host
  const dataPlane = features.states.find((state) => state.dataPlane)?.dataPlane
  const rpc = createNodeRpc(host, { links: host.links, accepts: dataPlane === undefined })
  const services = new ServiceRouter()
  if (dataPlane === undefined) rpc.serve(services)
  return new ApplicationRpc({
    scope: host.scope,
    rpc,
    addressOf: (hostId) => node.addressOf(hostId),
    isPresent: (hostId) => node.isPresent(hostId),
    wasStopPlanned: (hostId) => wasStopPlanned(node.evidence(hostId)),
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
