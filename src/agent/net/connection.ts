/**
 * One framed TCP connection, with a bounded send buffer and a single close reason. An ordinary idle
 * connection closes silently. A liveness connection is kept open while idle to detect the exit of
 * the peer's process at once, so its close is reported.
 */
import type { Socket } from 'node:net'
import {
  HELD_STREAM_IDLE_TIMEOUT_MS,
  type Address,
  type StreamCloseReason,
  type StreamHoldMode,
  type Millis,
} from '../../base/machine.ts'
import { errorCodes } from '../../base/text/error-details.ts'
import { MAX_FRAME_BYTES, FrameReader, encodeFrameHeader } from './frames.ts'
import { CoalescingWriter } from './coalescing-writer.ts'

/** Two frames of the maximum size, such as a proposal followed by the chosen record. */
const MAX_UNSENT_BYTES = 2 * (MAX_FRAME_BYTES + 4)
/** How long a closing connection may keep sending buffered data. */
const CLOSE_TIMEOUT_MS: Millis = 1000
/**
 * Once the peer's host has accepted a connection, the TLS handshake may take this many idle timeouts.
 * A busy peer would otherwise reach each connection in its queue only after it was given up, and the
 * retries would keep that queue full. A plaintext frame survives such a wait in the peer's socket.
 */
export const IDLE_TIMEOUTS_PER_HANDSHAKE = 12

export interface ConnectionListener {
  onFrame(bytes: Uint8Array): void
  onOversized(): void
  /** The memory allocated for an incomplete frame has changed by this many bytes. */
  onBufferChange(change: number): void
  /** Called once. */
  onClosed(why: StreamCloseReason | 'idle'): void
}

export class Connection {
  readonly peer: Address
  private readonly socket: Socket
  private readonly writer: CoalescingWriter
  private readonly listener: ConnectionListener
  /** Does not apply to liveness connections. */
  private readonly idleTimeoutMs: Millis
  private readonly reader = new FrameReader()
  /** The reason reported when the socket closes. */
  private closeReason: StreamCloseReason | 'idle' = 'lost'
  private lastUse: Millis = performance.now()
  /** Memory allocated for an incomplete frame. */
  private bufferedBytes = 0
  /**
   * Set on this node's own liveness connections: whether a reply is outstanding, and whether one
   * was ever received.
   */
  private liveness: { isWaiting: boolean; wasAnswered: boolean } | undefined
  /** Whether this node has dialled with TLS, and its frames still wait for the handshake. */
  private awaitsHandshake: boolean
  private timeouts = 0

  constructor(peer: Address, socket: Socket, idleTimeoutMs: Millis, listener: ConnectionListener) {
    this.peer = peer
    this.socket = socket
    this.writer = new CoalescingWriter(socket)
    this.idleTimeoutMs = idleTimeoutMs
    this.listener = listener
    socket.setTimeout(idleTimeoutMs, () => this.handleTimeout())
    this.awaitsHandshake = socket.connecting && 'encrypted' in socket
    if (this.awaitsHandshake) socket.once('secureConnect', () => (this.awaitsHandshake = false))
    socket.on('data', (chunk: Buffer) => this.handleData(chunk))
    socket.on('end', () => this.handlePeerClose())
    socket.on('error', (error) => {
      const [code] = errorCodes(error)
      if (code === 'ECONNRESET' && this.liveness !== undefined) this.handlePeerClose()
      else this.closeReason = code === 'ECONNREFUSED' ? 'refused' : 'lost'
    })
    socket.on('close', () => {
      this.updateBufferedBytes(0)
      listener.onClosed(this.closeReason)
    })
  }

  /**
   * Sends a frame.
   * @returns false if the send buffer is full, in which case the connection is destroyed
   */
  send(bytes: Uint8Array): boolean {
    if (this.writer.unsentBytes + bytes.length + 4 > MAX_UNSENT_BYTES) {
      this.destroy()
      return false
    }
    this.lastUse = performance.now()
    this.writer.write(encodeFrameHeader(bytes.length))
    this.writer.write(bytes)
    return true
  }

  /**
   * Makes this a liveness connection. Call it right after sending a frame: the opener (mode `own`)
   * expects a reply within `idleTimeoutMs`, after which the connection may stay silent.
   */
  keepOpen(mode: StreamHoldMode): void {
    if (mode === 'own')
      this.liveness = { isWaiting: true, wasAnswered: this.liveness?.wasAnswered ?? false }
    this.socket.setTimeout(mode === 'own' ? this.idleTimeoutMs : HELD_STREAM_IDLE_TIMEOUT_MS)
  }

  handleData(chunk: Buffer): void {
    this.lastUse = performance.now()
    if (this.liveness?.isWaiting === true) {
      this.liveness = { isWaiting: false, wasAnswered: true }
      this.socket.setTimeout(HELD_STREAM_IDLE_TIMEOUT_MS)
    }
    const frames = this.reader.push(chunk)
    this.updateBufferedBytes(this.reader.allocatedBytes)
    if (frames === 'oversized') {
      this.listener.onOversized()
      this.destroy()
      return
    }
    for (const frame of frames) this.listener.onFrame(frame)
  }

  /** Closes the connection after sending buffered data, or after `CLOSE_TIMEOUT_MS`. */
  end(): void {
    this.writer.flush()
    this.socket.end()
    this.socket.setTimeout(CLOSE_TIMEOUT_MS, () => this.socket.destroy())
  }

  /** Like `end`, but the close is not reported, because it says nothing about the peer. */
  retire(): void {
    this.closeReason = 'idle'
    this.end()
  }

  /** Destroys the connection, discarding unsent data. */
  destroy(): void {
    this.closeReason = 'lost'
    this.socket.destroy()
  }

  private updateBufferedBytes(bytes: number): void {
    const change = bytes - this.bufferedBytes
    this.bufferedBytes = bytes
    if (change !== 0) this.listener.onBufferChange(change)
  }

  private handleTimeout(): void {
    const isUnanswered = this.socket.connecting || this.liveness?.isWaiting === true
    if (!isUnanswered && this.awaitsHandshake && ++this.timeouts < IDLE_TIMEOUTS_PER_HANDSHAKE) {
      this.socket.setTimeout(this.idleTimeoutMs, () => this.handleTimeout())
      return
    }
    if (!isUnanswered && this.writer.unsentBytes === 0) this.closeReason = 'idle'
    this.socket.destroy()
  }

  /**
   * Both sides use the same idle timeout, so a close by the peer after a long silence counts as
   * idle, not as lost.
   */
  private handlePeerClose(): void {
    if (this.liveness?.wasAnswered === true) this.closeReason = 'ended'
    if (this.liveness !== undefined) return
    const idleMs = performance.now() - this.lastUse
    if (this.writer.unsentBytes === 0 && idleMs > this.idleTimeoutMs / 2) this.closeReason = 'idle'
  }
}
