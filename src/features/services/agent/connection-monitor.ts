/**
 * Monitors a remote server through an idle TCP connection, whose close is the first sign that the
 * server died. Many servers close idle connections, so a close counts as a failure only if
 * reconnecting fails.
 */
import { connect, type Socket } from 'node:net'
import type { Millis } from '../../../base/machine.js'
import { errorMessage } from '../../../base/error-details.js'

/** Delay after a failed connection attempt. */
const RETRY_DELAY_MS: Millis = 500
/** If the server closes a connection within this time, the next one is delayed by as much. */
const SHORT_LIVED_MS: Millis = 1000
const CONNECT_TIMEOUT_MS: Millis = 2000
/** TCP keepalive detects a host that lost power, which sends no FIN or RST. */
const TCP_KEEPALIVE_MS: Millis = 5000

export class ConnectionMonitor {
  private readonly host: string
  private readonly port: number
  /** Receives the result of each connection attempt, with the reason if it failed. */
  private readonly onStatus: (isOpen: boolean, reason: string) => void
  private socket: Socket | undefined
  private timer: NodeJS.Timeout | undefined
  private closed = false

  constructor(host: string, port: number, onStatus: (isOpen: boolean, reason: string) => void) {
    this.host = host
    this.port = port
    this.onStatus = onStatus
    this.connect()
  }

  close(): void {
    this.closed = true
    clearTimeout(this.timer)
    this.socket?.destroy()
  }

  private connect(): void {
    let openedAt: number | undefined
    let reason = `connection timed out after ${CONNECT_TIMEOUT_MS / 1000} s`
    const socket = connect({
      ...{ host: this.host, port: this.port, timeout: CONNECT_TIMEOUT_MS },
      ...{ keepAlive: true, keepAliveInitialDelay: TCP_KEEPALIVE_MS },
    })
    this.socket = socket
    socket.unref()
    // Discard any greeting from the server. Unread data would hide the close.
    socket.resume()
    socket.on('connect', () => {
      socket.setTimeout(0)
      openedAt = performance.now()
      this.onStatus(true, '')
    })
    socket.on('timeout', () => socket.destroy())
    socket.on('error', (error) => (reason = errorMessage(error)))
    socket.on('close', () => {
      if (this.closed) return
      if (openedAt === undefined) this.onStatus(false, reason)
      const wasShortLived = openedAt !== undefined && performance.now() - openedAt < SHORT_LIVED_MS
      const delayMs = openedAt === undefined ? RETRY_DELAY_MS : wasShortLived ? SHORT_LIVED_MS : 0
      this.timer = setTimeout(() => this.connect(), delayMs).unref()
    })
  }
}
