/**
 * One TCP connection: frames in, frames out within a bound, and one reason at its end. An idle connection with nothing
 * unsent may end without anybody caring. A node can also hold an idle connection to learn at once when the process of the
 * peer ends; then each end has to be reported.
 */
import type { Socket } from 'node:net'
import { HELD, type Address, type Ending, type Hold, type Millis } from '../../base/machine.js'
import { errorCodes } from '../../base/thrown.js'
import { FRAME_LIMIT, FrameReader, frameHeader } from './frames.js'
import { TurnWriter } from './turn-writer.js'

/** Most bytes that wait for the system to take them: two frames of the largest size, such as a proposal and the record that is chosen. */
const UNSENT = 2 * (FRAME_LIMIT + 4)
/** How long a connection that ends may still send what was written. */
const LAST_WORDS: Millis = 1000

export interface ConnectionListener {
  frame(bytes: Uint8Array): void
  oversized(): void
  /** The memory set aside for a frame that is not whole yet has changed by so many bytes. */
  holds(change: number): void
  /** Called once. */
  ended(why: Ending | 'idle'): void
}

export class Connection {
  readonly peer: Address
  private readonly socket: Socket
  private readonly writer: TurnWriter
  private readonly listener: ConnectionListener
  /** A connection that was quiet for so long is closed, unless it is held. */
  private readonly idle: Millis
  private readonly reader = new FrameReader()
  /** What `ended` is told. */
  private why: Ending | 'idle' = 'lost'
  private lastUse: Millis = performance.now()
  /** Bytes set aside for a frame that is not whole yet. */
  private room = 0
  /** Present while this node holds the connection: whether it waits for an answer of the peer, and has ever had one. */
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

  /** Sends a frame. @returns false if too many bytes wait already: then the connection is dropped */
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

  /** Holds the connection open. Right after a frame was sent: its answer is due within `idle`, and silence may follow. */
  hold(how: Hold): void {
    if (how === 'own') this.held = { isWaiting: true, wasAnswered: this.held?.wasAnswered ?? false }
    this.socket.setTimeout(how === 'own' ? this.idle : HELD)
  }

  /** Reads bytes that the peer has sent. */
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

  /** Ends the connection once what was written went out, or LAST_WORDS are over. */
  end(): void {
    this.writer.flush()
    this.socket.end()
    this.socket.setTimeout(LAST_WORDS, () => this.socket.destroy())
  }

  /** Breaks the connection: what was not sent is lost. */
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
   * The peer has closed the connection. Both sides close an idle one after the same time, so the peer may do so shortly
   * before this node.
   */
  private ended(): void {
    if (this.held?.wasAnswered === true) this.why = 'ended'
    if (this.held !== undefined) return
    const quiet = performance.now() - this.lastUse
    if (this.writer.unsent === 0 && quiet > this.idle / 2) this.why = 'idle'
  }
}
