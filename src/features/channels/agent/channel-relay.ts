/**
 * Routes channel messages around a broken link, through a member that reaches both ends.
 *
 * The relay forwards each chunk as it arrives, on one ordered lane per sender, so a route preserves
 * order. Nothing is retried on another route, so delivery stays at most once. When the route
 * changes, a message on the old one may arrive late, and `delivery-order.ts` rejects it.
 */
import type { Millis } from '../../../base/machine.ts'
import { RpcError, ServiceRejection, unknownMethodError, type Service } from '../../../base/rpc.ts'
import { MAX_TIMER_MS } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { ApplicationRpc } from './application-rpc.ts'
import {
  ABSENT_CODE,
  decodeRelayedChunk,
  encodeRelayedChunk,
  RELAYED_METHOD,
  SERVICE_PREFIX,
} from './channel-codec.ts'

export const RELAY_SERVICE_PREFIX = 'channel-relay'
const FORWARD_METHOD = `${RELAY_SERVICE_PREFIX}/forward`
/** The rejection code if the relay forwarded a chunk but got no response. */
const UNANSWERED_CODE = 'channel.unanswered'
const NO_CHUNK = new Uint8Array()

/** Creates the service with which an agent forwards the messages of other instances. */
export function createRelayService(rpc: Pick<ApplicationRpc, 'ask'>): Pick<Service, 'answer'> {
  return {
    async answer(method, body, caller) {
      const relayed = method === FORWARD_METHOD ? decodeRelayedChunk(body) : undefined
      if (relayed === undefined) throw unknownMethodError(method)
      const options = {
        timeout: relayed.timeout,
        lane: `${RELAY_SERVICE_PREFIX}/${caller}`,
        isOrdered: true,
      }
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
    const { rpc, hostId } = this.deps
    const bodyPrefix = encodeRelayedChunk({
      to,
      generation: this.deps.getGeneration(hostId),
      timeout: Math.min(Math.ceil(timeout), MAX_TIMER_MS),
      chunk: NO_CHUNK,
    })
    const sendChunks = (peer: HostId, method: string, lane: string): Promise<Uint8Array[]> => {
      const options = { timeout, lane, isOrdered: true, bodyPrefix }
      return Promise.all(chunks.map((chunk) => rpc.ask(peer, method, chunk, options)))
    }
    const route = this.chooseRoute(to)
    if (route === undefined) return sendChunks(to, RELAYED_METHOD, SERVICE_PREFIX)
    // With one lane per recipient, a slow one does not hold up messages to the others.
    const lane = `${RELAY_SERVICE_PREFIX}/${to}`
    return this.awaitRelay(route, to, sendChunks(route.relay, FORWARD_METHOD, lane))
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

  private async awaitRelay(
    route: RelayRoute,
    to: HostId,
    responses: Promise<Uint8Array[]>,
  ): Promise<Uint8Array[]> {
    this.routes.set(to, route)
    route.messagesInFlight++
    try {
      return await responses
    } catch (error) {
      const isUnanswered = error instanceof RpcError && error.code === UNANSWERED_CODE
      throw isUnanswered ? new RpcError('broken', error.message, error) : error
    } finally {
      if (--route.messagesInFlight === 0 && this.routes.get(to) === route) this.routes.delete(to)
    }
  }
}
