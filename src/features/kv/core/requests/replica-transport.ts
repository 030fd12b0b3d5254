/**
 * Carries a coordinator's requests to replicas, and decodes the replies. It also serves the methods
 * that wrap a plain request: forwarding and digest reads.
 */
import type { Millis } from '../../../../base/machine.ts'
import { RpcError, type Rpc } from '../../../../base/rpc.ts'
import { withTimeout, type ServiceClock } from '../../../../base/timers.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Hash } from '../digester.ts'
import { MIN_HLC_TIME } from '../hybrid-clock.ts'
import { DigestReads, restoreOmittedVersion, usesDigest } from './digest-reads.ts'
import { Forwarder } from './forwarder.ts'
import { FORWARD_METHOD, type ForwardRequest } from './forwarding-codec.ts'
import { ReplicaRouter } from './replica-router.ts'
import {
  BATCH_READ_METHOD,
  decodeReply,
  DIGEST_READ_METHOD,
  encodeRequest,
  getRequestMethod,
  REPLICA_REQUEST_METHOD,
} from './request-codec.ts'
import type { BatchReply, ReplicaCallOptions, ReplicaRequest } from './request.ts'

export interface ReplicaTransportDeps {
  readonly cluster: Pick<
    ClusterView,
    'self' | 'dc' | 'record' | 'isPresent' | 'addressOf' | 'findRelays' | 'untilLeavesRing'
  >
  readonly rpc: Pick<Rpc, 'ask'>
  readonly time: Pick<ServiceClock, 'now' | 'after'>
  /** Creates a SHA-256 that is faster than the default one. */
  readonly hash?: () => Hash
  /** Handles a request to this node. */
  readonly answer: (method: string, body: Uint8Array) => Promise<Uint8Array>
}

interface SendOptions extends ReplicaCallOptions {
  readonly operation?: number
}

export class ReplicaTransport {
  private readonly deps: ReplicaTransportDeps
  private readonly router: ReplicaRouter
  private readonly forwarder: Forwarder
  private readonly digestReads: DigestReads

  constructor(deps: ReplicaTransportDeps) {
    const { cluster, time } = deps
    const call = this.call.bind(this)
    this.deps = deps
    this.router = new ReplicaRouter({ cluster, time, call })
    this.forwarder = new Forwarder({
      isPresent: (id) => cluster.isPresent(id),
      call,
      after: time.after,
      untilLeavesRing: cluster.untilLeavesRing,
    })
    this.digestReads = new DigestReads(deps.hash)
  }

  /** Sends a request to a replica, which may be this node. Resolves to undefined without a reply. */
  send(
    request: ReplicaRequest,
    timeout: Millis,
    options?: SendOptions,
  ): Promise<BatchReply | undefined> {
    const method = getRequestMethod(request)
    if (method !== BATCH_READ_METHOD && this.router.mayForward(request.to))
      return this.sendRouted(request, method, timeout, options)
    return this.ask(request.to, method, encodeRequest(request), timeout).then(
      (bytes) => decodeReply(request, bytes),
      request.batch === undefined ? ignoreFailure : toBatchRefusal,
    )
  }

  /** Handles a forwarded request or a digest read. Returns undefined for any other method. */
  handleRequest(method: string, body: Uint8Array): Promise<Uint8Array> | undefined {
    if (method === FORWARD_METHOD) return this.forwarder.handleRequest(body)
    if (method !== DIGEST_READ_METHOD) return undefined
    return this.digestReads.handleRequest(body, (read) =>
      this.deps.answer(REPLICA_REQUEST_METHOD, read),
    )
  }

  private async sendRouted(
    request: ReplicaRequest,
    method: ForwardRequest['method'],
    timeout: Millis,
    { isBackground = false, knownVersion, operation }: SendOptions = {},
  ): Promise<BatchReply | undefined> {
    const hasDigest = usesDigest(knownVersion)
    const routed = await this.router.send({
      ...request,
      method: hasDigest ? DIGEST_READ_METHOD : method,
      encode: () =>
        hasDigest ? this.digestReads.encodeRequest(request, knownVersion) : encodeRequest(request),
      operation,
      timeout,
      isBackground,
    })
    const reply = routed && decodeReply(request, routed.bytes)
    if (reply === undefined) return undefined
    if (hasDigest) return restoreOmittedVersion(reply, knownVersion)
    return routed?.isRepeated === true ? { ...reply, isRepeated: true } : reply
  }

  private call(...request: Parameters<ReplicaTransport['ask']>): Promise<Uint8Array | undefined> {
    return this.ask(...request).catch(ignoreFailure)
  }

  /** Calls a node directly, which may be this one. Rejects if no reply arrives. */
  private ask(to: HostId, method: string, body: Uint8Array, timeout: Millis): Promise<Uint8Array> {
    const { cluster, rpc, time, answer } = this.deps
    if (to === cluster.self)
      return withTimeout(answer(method, body), timeout, time.after).then(
        (reply) => reply ?? Promise.reject(new Error(`no response to ${method}`)),
      )
    const address = cluster.addressOf(to)
    if (address === undefined) return Promise.reject(new Error(`${to} has no known address`))
    // A forwarded request waits for requests in the `rows` lane. If it queued in that lane too, two
    // nodes with full connections could wait for each other.
    const lane = method === FORWARD_METHOD ? 'forward' : 'rows'
    return rpc.ask(address, method, body, { timeout, lane })
  }
}

/** A replica that does not serve a batch gives its reason in an RPC error. */
function toBatchRefusal(error: unknown): BatchReply | undefined {
  if (!(error instanceof RpcError) || error.kind !== 'refused') return undefined
  return { answer: { kind: 'refused', why: error.message }, moment: MIN_HLC_TIME }
}

function ignoreFailure(): undefined {
  return undefined
}
