/**
 * Liveness connections: one idle TCP connection to each monitored peer. When a process exits, its
 * operating system closes the connection, so its observers notice immediately. Occasional keepalive
 * pings stop firewalls from dropping the connection.
 */
import {
  HELD_STREAM_IDLE_TIMEOUT_MS,
  NEVER,
  type Address,
  type Millis,
} from '../../base/machine.ts'
import type { InstanceId } from '../identity.ts'
import { NO_MEMBER, type MemberTable, type MemberIndex } from '../table/members.ts'

/** Two keepalives fit within the idle timeout of a held stream. */
const KEEPALIVE_INTERVAL_MS: Millis = 0.4 * HELD_STREAM_IDLE_TIMEOUT_MS

/**
 * Monitored peers change constantly while a cluster forms, so a connection is opened only to a peer
 * that stays selected this long.
 */
const CONNECT_DELAY_MS: Millis = 1000

/**
 * Delay before reopening a broken connection. It doubles with each consecutive break, up to the
 * maximum, in case something on the path closes idle connections.
 */
const RECONNECT_DELAY_MS: Millis = 30_000
const MAX_RECONNECT_DELAY_MS: Millis = 32 * RECONNECT_DELAY_MS

export interface MonitoredInstance {
  readonly index: MemberIndex
  readonly instanceId: InstanceId
}

interface LivenessConnection extends MonitoredInstance {
  /** Whether a connection to this instance was ever opened. */
  opened: boolean
  /** When to open the connection or send the next keepalive. */
  nextPingAt: Millis
  /** The reconnect delay to apply after the next break. */
  reconnectDelayMs: Millis
  /** Whether the connection closed since the last ping on it. */
  isBroken: boolean
}

export class LivenessConnections {
  private readonly members: MemberTable
  /** Bounded by the number of monitored peers. */
  private peers: readonly MonitoredInstance[] = []
  /** One per monitored peer, and bounded likewise. */
  private connections: LivenessConnection[] = []
  wakeAt: Millis = NEVER

  constructor(members: MemberTable) {
    this.members = members
  }

  /** Updates the connections to match the currently monitored peers. */
  setPeers(peers: readonly MonitoredInstance[], now: Millis): void {
    if (peers === this.peers) return
    const previous = this.connections
    this.peers = peers
    this.connections = peers.map(({ index, instanceId }) => {
      const existing = previous.find((connection) => connection.instanceId === instanceId)
      if (existing !== undefined) return existing
      return {
        index,
        instanceId,
        opened: false,
        nextPingAt: now + CONNECT_DELAY_MS,
        reconnectDelayMs: RECONNECT_DELAY_MS,
        isBroken: false,
      }
    })
    this.updateWakeAt()
  }

  /** Returns the peers whose connection is due to be opened or to get a keepalive. */
  takeDuePeers(now: Millis): MemberIndex[] {
    if (now < this.wakeAt) return []
    const due = this.connections.filter(({ nextPingAt }) => nextPingAt <= now)
    for (const connection of due) {
      if (!connection.isBroken) connection.reconnectDelayMs = RECONNECT_DELAY_MS
      connection.opened = true
      connection.isBroken = false
      connection.nextPingAt = now + KEEPALIVE_INTERVAL_MS
    }
    this.updateWakeAt()
    return due.map(({ index }) => index)
  }

  /**
   * Handles a closed stream. It is ignored if no connection to the current instance was opened yet:
   * the stream then belonged to a previous instance, and the notification arrived after the
   * restart.
   * @returns the monitored peer at that address, or `NO_MEMBER`
   */
  handleClosed(address: Address, now: Millis): MemberIndex {
    for (const connection of this.connections) {
      const { index, instanceId } = connection
      if (!this.members.isPresent(index) || this.members.instanceId(index) !== instanceId) continue
      if (this.members.identity(index).address !== address || !connection.opened) continue
      if (!connection.isBroken) {
        connection.isBroken = true
        connection.nextPingAt = now + connection.reconnectDelayMs
        connection.reconnectDelayMs = Math.min(
          2 * connection.reconnectDelayMs,
          MAX_RECONNECT_DELAY_MS,
        )
        this.updateWakeAt()
      }
      return index
    }
    return NO_MEMBER
  }

  private updateWakeAt(): void {
    this.wakeAt = this.connections.reduce(
      (earliest, { nextPingAt }) => Math.min(earliest, nextPingAt),
      NEVER,
    )
  }
}
