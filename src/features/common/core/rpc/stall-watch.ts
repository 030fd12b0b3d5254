/**
 * Notices that a connection has died silently, as when a firewall forgets it or drops its large
 * packets. A connection has stalled if it brings no response to a ping, although the peer answers
 * probes. The ping tells that from a call that takes long, and the probe from a peer that is slow.
 * Neither of those would gain from a new connection.
 */
import type { LinkObserver } from '../../../../base/link-observer.ts'
import type { Address, Millis } from '../../../../base/machine.ts'
import { getBackoffFactor, StopSignal, type WorkerClock } from '../../../../base/timers.ts'

/** A connection is pinged once calls have been pending for this long, and nothing has arrived. */
export const PING_AFTER_MS: Millis = 500

export interface WatchedConnection {
  /** A counter that increases whenever data arrives on the connection. */
  receivedCount(): number
  hasCalls(): boolean
  /** Sends a request that the peer answers at once. */
  ping(): void
  /** Called at most once. The owner must start no further calls on the connection. */
  onStalled(): void
}

export class StallWatch {
  private readonly clock: WorkerClock
  private readonly links: LinkObserver
  private readonly peer: Address
  private readonly connection: WatchedConnection
  private readonly stopped = new StopSignal()
  private isWatching = false

  constructor(
    clock: WorkerClock,
    links: LinkObserver,
    peer: Address,
    connection: WatchedConnection,
  ) {
    this.clock = clock
    this.links = links
    this.peer = peer
    this.connection = connection
  }

  /** Call whenever a call starts. The watch lasts until no call is pending. */
  start(): void {
    if (!this.isWatching && !this.stopped.isStopped) void this.watch()
  }

  /** Ends the watch for good. */
  stop(): void {
    this.stopped.stop()
  }

  private async watch(): Promise<void> {
    this.isWatching = true
    do {
      if (!(await this.findStall())) continue
      this.stop()
      this.links.reportFailure(this.peer)
      this.connection.onStalled()
    } while (this.connection.hasCalls() && !this.stopped.isStopped)
    this.isWatching = false
  }

  /** Resolves to false if data arrives, or no call waits for a peer that is silent altogether. */
  private async findStall(): Promise<boolean> {
    const { clock, connection, links, peer, stopped } = this
    const received = connection.receivedCount()
    const staysSilent = async (duration: Millis): Promise<boolean> => {
      await clock.sleep(duration, stopped)
      return !stopped.isStopped && connection.receivedCount() === received
    }
    if (!(await staysSilent(PING_AFTER_MS))) return false
    connection.ping()
    for (let misses = 0; ; misses++) {
      if (!(await staysSilent(links.getResponseTimeout(peer) * getBackoffFactor(misses))))
        return false
      if (await links.answersProbes(peer)) break
      if (!connection.hasCalls()) return false
    }
    // The peer may have just resumed, and so may this process, whose timers then run before its input.
    return (await staysSilent(links.getResponseTimeout(peer))) && staysSilent(0)
  }
}
