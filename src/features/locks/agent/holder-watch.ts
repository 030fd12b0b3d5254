/**
 * Implements the setting `holderTimeout`: finds the lock streams whose client's host has stopped
 * acknowledging heartbeats. The kernel itself closes their connections only after about 15 minutes.
 *
 * The host of a paused client acknowledges until its buffer is full, and then responds to the
 * probes of its zero window, so that client keeps its locks.
 */
import type { Log } from '../../../agent/events/log.ts'
import type { readSocketTable } from '../../../agent/net/proc-net.ts'
import type { Scope } from '../../../agent/system/scope.ts'
import { isLoopback } from '../../../base/address.ts'
import type { Millis } from '../../../base/machine.ts'
import { msg, setting, type MessageText } from '../../../base/text/message.ts'
import {
  identifyConnection,
  readRetransmissions,
  type TcpConnection,
  type Retransmissions,
  type SocketEndpoints,
} from './retransmissions.ts'

const POLL_INTERVAL_MS: Millis = 1000
/** A single read can miss a row, because the kernel changes the table meanwhile. */
const MAX_MISSED_POLLS = 2

interface HolderWatchDeps {
  readonly scope: Scope
  readonly timeoutMs: Millis
  readonly log: Pick<Log, 'say'>
  /** Reports that the platform cannot tell. Absent unless the user has asked for the timeout. */
  readonly warn: ((text: MessageText) => void) | undefined
  /** Replaces the kernel's tables in tests. */
  readonly readTable?: typeof readSocketTable
}

/** Consecutive polls in which the kernel was retransmitting the same data. */
interface Stall {
  readonly firstCount: number
  readonly last: Retransmissions
  /** Counted in polls, so that a pause of this agent adds nothing. */
  readonly durationMs: Millis
}

interface WatchedStream {
  readonly connection: TcpConnection
  readonly onTimeout: () => void
  stall: Stall | undefined
  missedPolls: number
}

export class HolderWatch {
  private readonly deps: HolderWatchDeps
  /** Bounded by the lock streams and sessions. */
  private readonly streams = new Set<WatchedStream>()
  private stopPolling: (() => void) | undefined
  private hasWarned = false

  constructor(deps: HolderWatchDeps) {
    this.deps = deps
  }

  /**
   * Watches a stream, unless its client is on this host.
   * @returns a function that ends the watch
   */
  watch(socket: SocketEndpoints, onTimeout: WatchedStream['onTimeout']): () => void {
    const connection = identifyConnection(socket)
    if (connection === undefined || isLoopback(connection.remoteHost)) return () => undefined
    const stream = { connection, onTimeout, stall: undefined, missedPolls: 0 }
    this.streams.add(stream)
    this.stopPolling ??= this.deps.scope.every(POLL_INTERVAL_MS, () => this.poll())
    return () => this.remove(stream)
  }

  private remove(stream: WatchedStream): void {
    this.streams.delete(stream)
    if (this.streams.size > 0) return
    this.stopPolling?.()
    this.stopPolling = undefined
  }

  private async poll(): Promise<void> {
    const streams = [...this.streams]
    const connections = streams.map(({ connection }) => connection)
    const rows = await readRetransmissions(connections, this.deps.readTable)
    for (const stream of streams) {
      if (!this.streams.has(stream)) continue
      const row = rows.get(stream.connection.key)
      stream.missedPolls = row === undefined ? stream.missedPolls + 1 : 0
      if (stream.missedPolls === MAX_MISSED_POLLS) this.warnOfMissingRow(stream.connection)
      stream.stall = row && updateStall(stream.stall, row)
      if (!hasTimedOut(stream.stall, this.deps.timeoutMs)) continue
      this.remove(stream)
      stream.onTimeout()
      this.deps.log.say(
        'info',
        `Disconnected the lock client at ${stream.connection.remoteHost}, whose host has acknowledged ` +
          `no heartbeat for ${this.deps.timeoutMs} ms.`,
      )
    }
  }

  private warnOfMissingRow({ remoteHost, table }: TcpConnection): void {
    if (this.hasWarned) return
    this.hasWarned = true
    this.deps.warn?.(
      msg`${setting('holderTimeout')} has no effect on the client at ${remoteHost}, because this agent
      cannot find the connection in Linux's /proc/self/net/${table}. If that host dies, its locks can
      stay held for many minutes. Connect the client to an agent on its own host.`,
    )
  }
}

function updateStall(stall: Stall | undefined, row: Retransmissions): Stall | undefined {
  if (row.count === 0) return undefined
  return stall !== undefined && continuesStall(stall.last, row)
    ? { ...stall, last: row, durationMs: stall.durationMs + POLL_INTERVAL_MS }
    : { firstCount: row.count, last: row, durationMs: 0 }
}

/**
 * Whether the kernel has retransmitted again, or still waits on the same timer. A new timer with the
 * same count means that the peer has responded: with progress, or by closing its window.
 */
function continuesStall(last: Retransmissions, row: Retransmissions): boolean {
  if (row.count !== last.count) return row.count > last.count
  return row.nextInMs <= Math.max(0, last.nextInMs - POLL_INTERVAL_MS / 2)
}

/** The count must have risen, because it stays as it was once the peer has closed its window. */
function hasTimedOut(stall: Stall | undefined, timeoutMs: Millis): boolean {
  return stall !== undefined && stall.durationMs >= timeoutMs && stall.last.count > stall.firstCount
}
