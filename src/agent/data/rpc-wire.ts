/**
 * Sends and receives RPC frames on a socket. Callers that send many frames first await `room`,
 * which bounds the memory used by unsent bytes.
 */
import type { Socket } from 'node:net'
import { compareBytes } from '../../base/byte-order.js'
import { errorCodes } from '../../base/thrown.js'
import { TurnWriter } from '../net/turn-writer.js'
import { FRAME_BYTES, FrameCutter, framed } from './rpc-frame.js'
import type { Frame, FrameKind, FrameFault } from './rpc-frame.js'

/** Senders must wait while this many bytes are unsent. */
const UNSENT = 1024 * 1024

/** A connection is closed if the peer reads nothing for this long while data is waiting. */
export const UNTAKEN = 30_000

/** Cumulative counters of one transport. */
export interface Traffic {
  bytesIn: number
  bytesOut: number
  /** Connections closed because of malformed input. */
  junk: number
}

export interface WireListener {
  frame(frame: Frame): void
  /** Called once, when the connection has ended. */
  ended(why: WireEnding): void
}

/** Why a connection closed. `refused` means ECONNREFUSED. */
export type WireEnding = 'refused' | 'lost' | FrameFault

export class Wire {
  /** Total bytes received. Callers watch it to check that the peer is alive. */
  received = 0
  private readonly socket: Socket
  private readonly writer: TurnWriter
  private readonly traffic: Traffic
  private readonly cutter = new FrameCutter()
  private readonly listener: WireListener
  private greeting: Uint8Array
  private why: WireEnding = 'lost'
  private over = false
  /** Whether a socket timeout closes the connection even if nothing is waiting to be sent. */
  private mustSpeak = false
  /** Senders waiting for the socket to drain; bounded by the connection's calls. */
  private waiting: (() => void)[] = []

  /** @param greeting the bytes that must come before the first frame; empty for none */
  constructor(socket: Socket, traffic: Traffic, greeting: Uint8Array, listener: WireListener) {
    this.socket = socket
    this.writer = new TurnWriter(socket)
    this.traffic = traffic
    this.greeting = greeting
    this.listener = listener
    socket.on('data', (piece: Buffer) => this.take(piece))
    socket.on('drain', () => this.letGo())
    socket.on('timeout', () => {
      if (this.mustSpeak || this.writer.unsent > 0) socket.destroy()
    })
    socket.on('error', (error) => {
      if (errorCodes(error)[0] === 'ECONNREFUSED') this.why = 'refused'
    })
    socket.on('close', () => this.finish())
  }

  get ended(): boolean {
    return this.over
  }

  take(piece: Buffer): void {
    this.received += piece.length
    this.traffic.bytesIn += piece.length
    const junk = this.greeted(piece)
    if (junk === undefined) return
    this.traffic.junk++
    this.why = junk
    this.socket.destroy()
  }

  raw(bytes: Uint8Array): void {
    this.traffic.bytesOut += bytes.length
    this.writer.write(bytes)
  }

  send(kind: FrameKind, call: number, head?: Uint8Array, body?: Uint8Array): void {
    if (this.over || this.socket.destroyed) return
    for (const part of framed(kind, call, head, body)) this.raw(part)
  }

  /**
   * Whether a sender may proceed: the send buffer is below its limit and no other sender is
   * waiting, or the connection is closed.
   */
  get hasRoom(): boolean {
    return this.over || (this.waiting.length === 0 && this.writer.unsent < UNSENT)
  }

  /** Resolves when the socket has drained enough to send more. */
  room(): Promise<void> {
    if (this.hasRoom) return Promise.resolve()
    return new Promise((resolve) => this.waiting.push(resolve))
  }

  /** Pauses or resumes reading. While paused, TCP flow control blocks the sender. */
  pause(on: boolean): void {
    if (on) this.socket.pause()
    else this.socket.resume()
  }

  /**
   * Closes the connection after `silence` milliseconds of inactivity, or on a frame larger than
   * `most` bytes.
   */
  expect(silence: number, most?: number): void {
    this.mustSpeak = true
    this.cutter.limit = most ?? this.cutter.limit
    this.socket.setTimeout(silence)
  }

  /** Lifts the handshake limits. From now on the peer may be idle, but must read what is sent. */
  settle(): void {
    this.mustSpeak = false
    this.cutter.limit = FRAME_BYTES
    this.socket.setTimeout(UNTAKEN)
    // A host that loses power never closes its connections, which would then count against the
    // connection limit forever.
    this.socket.setKeepAlive(true, UNTAKEN)
  }

  /** Closes the connection after all frames were sent. */
  end(): void {
    this.writer.flush()
    this.socket.end()
    this.expect(1000)
  }

  drop(): void {
    this.socket.destroy()
  }

  private greeted(piece: Buffer): FrameFault | undefined {
    const size = Math.min(this.greeting.length, piece.length)
    if (compareBytes(piece.subarray(0, size), this.greeting.subarray(0, size)) !== 0)
      return 'damaged'
    this.greeting = this.greeting.subarray(size)
    return this.cutter.push(piece.subarray(size), (frame) => {
      if (!this.socket.destroyed) this.listener.frame(frame)
    })
  }

  private letGo(): void {
    for (const resolve of this.waiting.splice(0)) resolve()
  }

  private finish(): void {
    this.over = true
    this.letGo()
    this.listener.ended(this.why)
  }
}
