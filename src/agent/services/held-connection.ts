/**
 * Monitors a remote server through an idle TCP connection, whose close is the first sign that the
 * server died. Many servers close idle connections, so a close counts as a failure only if
 * reconnecting fails.
 */
import { connect, type Socket } from 'node:net'
import type { Millis } from '../../base/machine.js'
import { errorText } from '../../base/thrown.js'

/** Delay after a failed connection attempt. */
const AGAIN: Millis = 500
/** If the server closes a connection within this time, the next one is delayed by as much. */
const SOON: Millis = 1000
const PATIENCE: Millis = 2000
/** TCP keepalive detects a host that lost power, which sends no FIN or RST. */
const QUIET: Millis = 5000

export class HeldConnection {
  private readonly host: string
  private readonly port: number
  /** Receives the result of each connection attempt, with the reason if it failed. */
  private readonly tell: (isOpen: boolean, words: string) => void
  private socket: Socket | undefined
  private timer: NodeJS.Timeout | undefined
  private closed = false

  constructor(host: string, port: number, tell: (isOpen: boolean, words: string) => void) {
    this.host = host
    this.port = port
    this.tell = tell
    this.open()
  }

  close(): void {
    this.closed = true
    clearTimeout(this.timer)
    this.socket?.destroy()
  }

  private open(): void {
    let openedAt: number | undefined
    let words = `connection timed out after ${PATIENCE / 1000} s`
    const socket = connect({
      ...{ host: this.host, port: this.port, timeout: PATIENCE },
      ...{ keepAlive: true, keepAliveInitialDelay: QUIET },
    })
    this.socket = socket
    socket.unref()
    // Discard any greeting from the server. Unread data would hide the close.
    socket.resume()
    socket.on('connect', () => {
      socket.setTimeout(0)
      openedAt = performance.now()
      this.tell(true, '')
    })
    socket.on('timeout', () => socket.destroy())
    socket.on('error', (error) => (words = errorText(error)))
    socket.on('close', () => {
      if (this.closed) return
      if (openedAt === undefined) this.tell(false, words)
      const isBrief = openedAt !== undefined && performance.now() - openedAt < SOON
      const pause = openedAt === undefined ? AGAIN : isBrief ? SOON : 0
      this.timer = setTimeout(() => this.open(), pause).unref()
    })
  }
}
