/**
 * Watches a server elsewhere by a connection that nothing is sent over: its end is the first sign that the server died.
 * Many servers close quiet connections, so an end counts only if no other one can be made.
 */
import { connect, type Socket } from 'node:net'
import type { Millis } from '../../base/machine.js'
import { errorText } from '../../base/thrown.js'

/** Between two tries where nobody listens. */
const AGAIN: Millis = 500
/** Between two connections to a server that ends each of them within this time. */
const SOON: Millis = 1000
/** Longest wait until a connection stands. */
const PATIENCE: Millis = 2000
/** After so long without a word the system asks whether the other host is still there: one that lost its power never says so. */
const QUIET: Millis = 5000

export class HeldConnection {
  private readonly host: string
  private readonly port: number
  /** Told whether a connection could be made, and if not, why. */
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
    // What the server says first is of no interest, but has to be read for its end to be heard.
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
