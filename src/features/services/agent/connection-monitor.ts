/**
 * Monitors a server through an idle TCP connection, whose close is the first sign that the
 * server died. Many servers close idle connections, so a close counts as a failure only if
 * reconnecting fails.
 */
import { connect, type Socket } from 'node:net'
import type { Millis } from '../../../base/machine.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/** If the server closes a connection within this time, the next one is delayed by as much. */
const SHORT_LIVED_MS: Millis = 1000
const CONNECT_TIMEOUT_MS: Millis = 2000
/** TCP keepalive detects a host that lost power, which sends no FIN or RST. */
const TCP_KEEPALIVE_MS: Millis = 5000

export interface ConnectionMonitorOptions {
  readonly host: string
  readonly port: number
  /** Delay after a failed connection attempt. */
  readonly retryDelayMs: Millis
  /** Receives the result of each connection attempt: undefined, or the reason why it failed. */
  onResult(failure: string | undefined): void
}

/**
 * Whether the socket is connected to itself. That happens when the kernel chooses a closed local
 * destination port as the source port.
 */
export function isSelfConnection(socket: Socket): boolean {
  return socket.localPort === socket.remotePort && socket.localAddress === socket.remoteAddress
}

export class ConnectionMonitor {
  private readonly options: ConnectionMonitorOptions
  private socket: Socket | undefined
  private readonly scope: Scope

  constructor(parent: Scope, options: ConnectionMonitorOptions) {
    this.scope = parent.child()
    this.options = options
    this.connect()
    this.scope.defer(() => this.socket?.destroy())
  }

  close(): void {
    void this.scope.close()
  }

  private connect(): void {
    let openedAt: number | undefined
    let reason = `connection timed out after ${CONNECT_TIMEOUT_MS / 1000} s`
    const { host, port, retryDelayMs } = this.options
    const socket = connect({
      host,
      port,
      timeout: CONNECT_TIMEOUT_MS,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEPALIVE_MS,
    })
    this.socket = socket
    socket.unref()
    // Discard any greeting from the server. Unread data would hide the close.
    socket.resume()
    socket.on('connect', () => {
      if (isSelfConnection(socket)) return void socket.destroy(new Error('nothing is listening'))
      socket.setTimeout(0)
      openedAt = performance.now()
      this.options.onResult(undefined)
    })
    socket.on('timeout', () => socket.destroy())
    socket.on('error', (error) => (reason = errorMessage(error)))
    socket.on('close', () => {
      if (this.scope.isClosed) return
      const wasShortLived = openedAt !== undefined && performance.now() - openedAt < SHORT_LIVED_MS
      const delayMs = openedAt === undefined ? retryDelayMs : wasShortLived ? SHORT_LIVED_MS : 1
      this.scope.after(delayMs, () => this.connect())
      // Called last, because the callback may close this monitor.
      if (openedAt === undefined) this.options.onResult(reason)
    })
  }
}
