/**
 * Until when a client may rely on a lock, by the heartbeats of its agent.
 *
 * An agent passes a lock on long before its lease ends if the stream breaks, or if it stops or
 * restarts. A client therefore relies on a heartbeat for only a second, in case it misses that. But
 * on a direct connection, one to the agent's own Unix socket, the kernel reports each of these at
 * once. Silence there means that the agent is paused, so the client may rely on the whole lease. TCP
 * is never direct: a firewall can hide the end of a stream even on loopback.
 */
import { resolve } from 'node:path'
import type { Millis } from '../base/machine.ts'
import { parseSocketPath } from './address.ts'

/** How long a client may rely on a heartbeat. The agent sends one every 300 ms. */
export const HEARTBEAT_TIMEOUT_MS: Millis = 1000
/** The fraction by which the client's clock may run faster than the agent's. */
const MAX_CLOCK_DRIFT = 0.02

/**
 * The request header with the address to which the client has connected, percent-encoded. It asks
 * for heartbeats with times. It is no query parameter, because agents reject unknown ones.
 */
export const CONNECTED_TO_HEADER = 'murmur-connected-to'

export function formatConnectedTo(address: string): string {
  const path = parseSocketPath(address)
  return encodeURI(path === undefined ? address : `unix:${resolve(path)}`)
}

/** The monotonic clock that all processes of a host share. */
export function readHostClock(): Millis {
  return Number(process.hrtime.bigint() / 1_000_000n)
}

/** Times on the host clock of the agent. */
export interface HeartbeatTimes {
  readonly now: Millis
  /** The end of the lease, if the connection seems direct to the agent. */
  readonly until?: Millis | undefined
}

export class LockDeadline {
  /** On the client's clock. Undefined if the agent's heartbeats have no times. */
  endsAt: Millis | undefined
  /** Whether the agent has named the end of its lease, on a clock that the client shares. */
  isDirect = false
  private readonly requestedAt: Millis
  /** A tunnel from another host can seem direct to the agent, but has another clock. */
  private sharesClock: boolean | undefined
  /** The last heartbeat's time on both clocks, if it had been as fast as the fastest so far. */
  private last: { readonly agent: Millis; readonly client: Millis } | undefined

  constructor(requestedAt: Millis) {
    this.requestedAt = requestedAt
  }

  /** A heartbeat counts from when it was sent, so one that was delayed or buffered adds no time. */
  addHeartbeat({ now, until }: HeartbeatTimes, readAt: Millis): void {
    const { last } = this
    this.sharesClock ??= this.requestedAt <= now && now <= readAt
    const expectedAt = last && last.client + (now - last.agent) * (1 + MAX_CLOCK_DRIFT)
    const sentAt = Math.min(readAt, expectedAt ?? readAt)
    const leaseEnd = this.sharesClock ? until : undefined
    this.last = { agent: now, client: sentAt }
    this.isDirect = leaseEnd !== undefined
    this.endsAt = leaseEnd ?? sentAt + HEARTBEAT_TIMEOUT_MS
  }
}
