/**
 * Sends and receives RPC frames on a socket. Callers that send many frames first await
 * `waitUntilWritable`, which bounds the memory used by unsent bytes.
 */
import type { Socket } from 'node:net'
import { compareBytes } from '../../../../base/wire/byte-order.ts'
import { errorCodes } from '../../../../base/text/error-details.ts'
import { CoalescingWriter } from '../../../../agent/net/coalescing-writer.ts'
import { MAX_RPC_FRAME_BYTES, RpcFrameDecoder, encodeRpcFrame } from './rpc-frame.ts'
import type { Frame, FrameKind, FrameFault } from './rpc-frame.ts'

/** Senders must wait while this many bytes are unsent. */
const MAX_UNSENT_BYTES = 1024 * 1024

/** A connection is closed if the peer reads nothing for this long while data is waiting. */
export const SEND_STALL_TIMEOUT_MS = 30_000

/** Cumulative counters of one transport. */
export interface Traffic {
  bytesIn: number
  bytesOut: number
  /** Connections closed because of malformed input. */
  junk: number
}

export interface RpcSocketListener {
  onFrame(frame: Frame): void
  /** Called when the bytes that have arrived end within a frame. */
  onPartialFrame?(): void
  /** Called once, when the connection has ended. */
  onClosed(reason: RpcCloseReason): void
}

/** Why a connection closed. `refused` means ECONNREFUSED. */
export type RpcCloseReason = 'refused' | 'lost' | FrameFault

export class RpcSocket {
  /** Total bytes received. Callers watch it to check that the peer is alive. */
  receivedBytes = 0
  isClosed = false
  private readonly socket: Socket
  private readonly writer: CoalescingWriter
  private readonly traffic: Traffic
  private readonly decoder = new RpcFrameDecoder()
  private readonly listener: RpcSocketListener
  private expectedMagic: Uint8Array
  private closeReason: RpcCloseReason = 'lost'
  /** Whether a socket timeout closes the connection even if nothing is waiting to be sent. */
  private closesWhenSilent = false
  /** Senders waiting for the socket to drain; bounded by the connection's calls. */
  private drainWaiters: (() => void)[] = []

  /** @param expectedMagic the bytes that must come before the first frame; empty for none */
  constructor(
    socket: Socket,
    traffic: Traffic,
    expectedMagic: Uint8Array,
    listener: RpcSocketListener,
  ) {
    this.socket = socket
    this.writer = new CoalescingWriter(socket)
    this.traffic = traffic
    this.expectedMagic = expectedMagic
    this.listener = listener
    socket.on('data', (chunk: Buffer) => this.receive(chunk))
    socket.on('drain', () => this.wakeDrainWaiters())
    socket.on('timeout', () => {
      if (this.closesWhenSilent || this.writer.unsentBytes > 0) socket.destroy()
    })
    socket.on('error', (error) => {
      if (errorCodes(error)[0] === 'ECONNREFUSED') this.closeReason = 'refused'
    })
    socket.on('close', () => this.handleClose())
  }

  receive(chunk: Buffer): void {
    this.receivedBytes += chunk.length
    this.traffic.bytesIn += chunk.length
    const fault = this.decodeChunk(chunk)
    if (this.decoder.hasPartialFrame) this.listener.onPartialFrame?.()
    if (fault === undefined) return
    this.traffic.junk++
    this.closeReason = fault
    this.socket.destroy()
  }

  writeRaw(bytes: Uint8Array): void {
    this.traffic.bytesOut += bytes.length
    this.writer.write(bytes)
  }

  send(
    kind: FrameKind,
    call: number,
    head?: Uint8Array,
    body?: Uint8Array,
    bodyPrefix?: Uint8Array,
  ): void {
    if (this.isClosed || this.socket.destroyed) return
    for (const part of encodeRpcFrame(kind, call, head, body, bodyPrefix)) this.writeRaw(part)
  }

  /** Writes the frames now, instead of at the end of the tick. */
  flush(): void {
    this.writer.flush()
  }

  /**
   * Whether a sender may proceed: the send buffer is below its limit and no other sender is
   * waiting, or the connection is closed.
   */
  get isWritable(): boolean {
    return (
      this.isClosed ||
      (this.drainWaiters.length === 0 && this.writer.unsentBytes < MAX_UNSENT_BYTES)
    )
  }

  /** Resolves when the socket has drained enough to send more. */
  waitUntilWritable(): Promise<void> {
    if (this.isWritable) return Promise.resolve()
    return new Promise((resolve) => this.drainWaiters.push(resolve))
  }

  /** Pauses or resumes reading. While paused, TCP flow control blocks the sender. */
  setPaused(isPaused: boolean): void {
    if (isPaused) this.socket.pause()
    else this.socket.resume()
  }

  /**
   * Closes the connection after `timeoutMs` milliseconds of inactivity, or on a frame larger than
   * `maxFrameBytes` bytes.
   */
  setReadLimits(timeoutMs: number, maxFrameBytes?: number): void {
    this.closesWhenSilent = true
    this.decoder.limit = maxFrameBytes ?? this.decoder.limit
    this.socket.setTimeout(timeoutMs)
  }

  /** Lifts the handshake limits. From now on the peer may be idle, but must read what is sent. */
  markEstablished(): void {
    this.closesWhenSilent = false
    this.decoder.limit = MAX_RPC_FRAME_BYTES
    this.socket.setTimeout(SEND_STALL_TIMEOUT_MS)
    // A host that loses power never closes its connections, which would then count against the
    // connection limit forever.
    this.socket.setKeepAlive(true, SEND_STALL_TIMEOUT_MS)
  }

  /** Closes the connection after all frames were sent. */
  end(): void {
    this.writer.flush()
    this.socket.end()
    this.setReadLimits(1000)
  }

  destroy(): void {
    this.socket.destroy()
  }

  private decodeChunk(chunk: Buffer): FrameFault | undefined {
    if (this.expectedMagic.length === 0) return this.decoder.push(chunk, this.deliverFrame)
    const size = Math.min(this.expectedMagic.length, chunk.length)
    if (compareBytes(chunk.subarray(0, size), this.expectedMagic.subarray(0, size)) !== 0)
      return 'damaged'
    this.expectedMagic = this.expectedMagic.subarray(size)
    return this.decoder.push(chunk.subarray(size), this.deliverFrame)
  }

  private readonly deliverFrame = (frame: Frame): void => {
    if (!this.socket.destroyed) this.listener.onFrame(frame)
  }

  private wakeDrainWaiters(): void {
    for (const resolve of this.drainWaiters.splice(0)) resolve()
  }

  private handleClose(): void {
    this.isClosed = true
    this.wakeDrainWaiters()
    this.listener.onClosed(this.closeReason)
  }
}
