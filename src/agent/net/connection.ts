/**
 * One framed TCP connection, with a bounded send buffer and a single close reason. An ordinary idle
 * connection closes silently. A liveness connection is kept open while idle to detect the exit of
 * the peer's process at once, so its close is reported.
 */
import type { Socket } from 'node:net'
import { HELD, type Address, type Ending, type Hold, type Millis } from '../../base/machine.js'
import { errorCodes } from '../../base/thrown.js'
import { FRAME_LIMIT, FrameReader, frameHeader } from './frames.js'
import { TurnWriter } from './turn-writer.js'

/** Two frames of the maximum size, such as a proposal followed by the chosen record. */
const UNSENT = 2 * (FRAME_LIMIT + 4)
/** How long a closing connection may keep sending buffered data. */
const LAST_WORDS: Millis = 1000

export interface ConnectionListener {
  frame(bytes: Uint8Array): void
  oversized(): void
  /** The memory allocated for an incomplete frame has changed by this many bytes. */
  holds(change: number): void
  /** Called once. */
  ended(why: Ending | 'idle'): void
}

export class Connection {
  readonly peer: Address
  private readonly socket: Socket
  private readonly writer: TurnWriter
  private readonly listener: ConnectionListener
  /** Does not apply to liveness connections. */
  private readonly idle: Millis
  private readonly reader = new FrameReader()
  /** The reason reported when the socket closes. */
  private why: Ending | 'idle' = 'lost'
  private lastUse: Millis = performance.now()
  /** Memory allocated for an incomplete frame. */
  private room = 0
  /**
   * Set on this node's own liveness connections: whether a reply is outstanding, and whether one
   * was ever received.
   */
  private held: { isWaiting: boolean; wasAnswered: boolean } | undefined

  constructor(peer: Address, socket: Socket, idle: Millis, listener: ConnectionListener) {
    this.peer = peer
    this.socket = socket
    this.writer = new TurnWriter(socket)
    this.idle = idle
    this.listener = listener
    socket.setTimeout(idle, () => this.timeOut())
    socket.on('data', (piece: Buffer) => this.take(piece))
    socket.on('end', () => this.ended())
    socket.on('error', (error) => {
      const [code] = errorCodes(error)
      if (code === 'ECONNRESET' && this.held !== undefined) this.ended()
      else this.why = code === 'ECONNREFUSED' ? 'refused' : 'lost'
    })
    socket.on('close', () => {
      this.setAside(0)
      listener.ended(this.why)
    })
  }

  /**
   * Sends a frame.
   * @returns false if the send buffer is full, in which case the connection is destroyed
   */
  send(bytes: Uint8Array): boolean {
    if (this.writer.unsent + bytes.length + 4 > UNSENT) {
      this.drop()
      return false
    }
    this.lastUse = performance.now()
    this.writer.write(frameHeader(bytes.length))
    this.writer.write(bytes)
    return true
  }

  /**
   * Makes this a liveness connection. Call it right after sending a frame: the opener expects a
   * reply within `idle`, after which the connection may stay silent.
   */
  hold(how: Hold): void {
    if (how === 'own') this.held = { isWaiting: true, wasAnswered: this.held?.wasAnswered ?? false }
    this.socket.setTimeout(how === 'own' ? this.idle : HELD)
  }

  take(piece: Buffer): void {
    this.lastUse = performance.now()
    if (this.held?.isWaiting === true) {
      this.held = { isWaiting: false, wasAnswered: true }
      this.socket.setTimeout(HELD)
    }
    const frames = this.reader.push(piece)
    this.setAside(this.reader.room)
    if (frames === 'oversized') {
      this.listener.oversized()
      this.drop()
      return
    }
    for (const frame of frames) this.listener.frame(frame)
  }

  /** Closes the connection after sending buffered data, or after `LAST_WORDS`. */
  end(): void {
    this.writer.flush()
    this.socket.end()
    this.socket.setTimeout(LAST_WORDS, () => this.socket.destroy())
  }

  /** Destroys the connection, discarding unsent data. */
  drop(): void {
    this.why = 'lost'
    this.socket.destroy()
  }

  private setAside(room: number): void {
    const change = room - this.room
    this.room = room
    if (change !== 0) this.listener.holds(change)
  }

  private timeOut(): void {
    const isUnanswered = this.socket.connecting || this.held?.isWaiting === true
    if (!isUnanswered && this.writer.unsent === 0) this.why = 'idle'
    this.socket.destroy()
  }

  /**
   * Both sides use the same idle timeout, so a close by the peer after a long silence counts as
   * idle, not as lost.
   */
  private ended(): void {
    if (this.held?.wasAnswered === true) this.why = 'ended'
    if (this.held !== undefined) return
    const quiet = performance.now() - this.lastUse
    if (this.writer.unsent === 0 && quiet > this.idle / 2) this.why = 'idle'
  }
}
