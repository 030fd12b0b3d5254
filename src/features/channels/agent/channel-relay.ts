/**
 * Routes channel messages around a broken link, through a member that reaches both ends.
 *
 * The relay forwards each chunk as it arrives, on one connection per sender, so a route preserves
 * order. Nothing is retried on another route, so delivery stays at most once. When the route
 * changes, a message on the old one may arrive late, and `delivery-order.ts` rejects it.
 */
import type { Millis } from '../../../base/machine.js'
import { RpcError, ServiceRejection, unknownMethodError, type Service } from '../../../base/rpc.js'
import { MAX_TIMER_MS } from '../../../base/timers.js'
import type { HostId } from '../../../gossip/identity.js'
import type { ApplicationRpc } from './application-rpc.js'
import {
  ABSENT_CODE,
  decodeRelayedChunk,
  encodeRelayedChunk,
  RELAYED_METHOD,
  SEND_METHOD_PREFIX,
  SERVICE_PREFIX,
} from './channel-codec.js'

export const RELAY_SERVICE_PREFIX = 'channel-relay'
const FORWARD_METHOD = `${RELAY_SERVICE_PREFIX}/forward`
/** The rejection code if the relay forwarded a chunk but got no response. */
const UNANSWERED_CODE = 'channel.unanswered'

/** Creates the service with which an agent forwards the messages of other instances. */
export function createRelayService(rpc: Pick<ApplicationRpc, 'ask'>): Pick<Service, 'answer'> {
  return {
    async answer(method, body, caller) {
      const relayed = method === FORWARD_METHOD ? decodeRelayedChunk(body) : undefined
      if (relayed === undefined) throw unknownMethodError(method)
      const options = { timeout: relayed.timeout, lane: `${RELAY_SERVICE_PREFIX}/${caller}` }
      try {
        return await rpc.ask(relayed.to, RELAYED_METHOD, body, options)
      } catch (error) {
        throw error instanceof RpcError ? toRelayRejection(error) : error
      }
    },
  }
}

/** Tells the sender whether its message certainly was not delivered, or may have been. */
function toRelayRejection({ kind, code, message }: RpcError): ServiceRejection {
  if (kind === 'refused') return new ServiceRejection(code, message)
  const isUndelivered = kind === 'unreachable' || kind === 'foreign'
  return new ServiceRejection(isUndelivered ? ABSENT_CODE : UNANSWERED_CODE, message)
}

export interface ChannelRouterDeps {
  readonly hostId: HostId
  readonly rpc: Pick<ApplicationRpc, 'ask'>
  /** Returns the usable relays to a member, best first, or undefined if the direct link works. */
  findRelays(to: HostId): readonly HostId[] | undefined
  /** Whether a member is up and reachable without a relay. */
  isDirectlyReachable(hostId: HostId): boolean
  /** Returns a member's generation, or 0 if it is unknown. */
  getGeneration(hostId: HostId): number
}

interface RelayRoute {
  readonly relay: HostId
  messagesInFlight: number
}

/** Sends the chunks of a message directly or through a relay. */
export class ChannelRouter {
  private readonly deps: ChannelRouterDeps
  /** By recipient, while relayed messages to it are in flight. Bounded by the members. */
  private readonly routes = new Map<HostId, RelayRoute>()

  constructor(deps: ChannelRouterDeps) {
    this.deps = deps
  }

  /**
   * Sends all chunks synchronously, so that no other message can come between them.
   *
   * @returns the response to each chunk
   * @throws {RpcError}
   */
  send(to: HostId, chunks: readonly Uint8Array[], timeout: Millis): Promise<Uint8Array[]> {
    const route = this.chooseRoute(to)
    if (route !== undefined) return this.sendThroughRelay(route, to, chunks, timeout)
    const options = { timeout, lane: SERVICE_PREFIX }
    return Promise.all(
      chunks.map((chunk) => this.deps.rpc.ask(to, SEND_METHOD_PREFIX + to, chunk, options)),
    )
  }

  /**
   * A working relay stays in use until its messages have been answered, even if the link has
   * healed. Otherwise a later message could overtake them, and they would be rejected.
   */
  private chooseRoute(to: HostId): RelayRoute | undefined {
    const current = this.routes.get(to)
    const relays = this.deps.findRelays(to)
    if (current !== undefined && this.deps.isDirectlyReachable(current.relay))
      if (relays?.includes(current.relay) ?? true) return current
    this.routes.delete(to)
    const relay = relays?.[0]
    return relay === undefined ? undefined : { relay, messagesInFlight: 0 }
  }

  private async sendThroughRelay(
    route: RelayRoute,
    to: HostId,
    chunks: readonly Uint8Array[],
    timeout: Millis,
  ): Promise<Uint8Array[]> {
    const generation = this.deps.getGeneration(this.deps.hostId)
    const header = { to, generation, timeout: Math.min(Math.ceil(timeout), MAX_TIMER_MS) }
    // With one lane per recipient, a slow one does not hold up messages to the others.
    const options = { timeout, lane: `${RELAY_SERVICE_PREFIX}/${to}` }
    const forward = (chunk: Uint8Array): Promise<Uint8Array> =>
      this.deps.rpc.ask(
        route.relay,
        FORWARD_METHOD,
        encodeRelayedChunk({ ...header, chunk }),
        options,
      )
    this.routes.set(to, route)
    route.messagesInFlight++
    try {
      return await Promise.all(chunks.map(forward))
    } catch (error) {
      const isUnanswered = error instanceof RpcError && error.code === UNANSWERED_CODE
      throw isUnanswered ? new RpcError('broken', error.message, error) : error
    } finally {
      if (--route.messagesInFlight === 0 && this.routes.get(to) === route) this.routes.delete(to)
    }
  }
}
