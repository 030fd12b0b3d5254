/**
 * The server end of an RPC connection. It validates the peer's handshake, responds to requests, and
 * sends stream chunks as the peer grants credit.
 */
import type { Socket } from 'node:net'
import { machineClock } from '../../../../agent/system/clock.ts'
import type { Millis } from '../../../../base/machine.ts'
import { STREAM_WINDOW_BYTES, type StreamChunk, type Service } from '../../../../base/rpc.ts'
import { encodeRpcRejection } from '../../core/rpc/rpc-rejection.ts'
import { PING_AFTER_MS } from '../../core/rpc/stall-watch.ts'
import { DENY_CONNECTION_LIMIT, type Frame } from './rpc-frame.ts'
import {
  MAX_HANDSHAKE_BYTES,
  RPC_MAGIC,
  findClusterMismatch,
  decodeRpcHandshake,
} from './rpc-handshake.ts'
import type { RpcHandshake } from './rpc-handshake.ts'
import { RpcSocket, SEND_STALL_TIMEOUT_MS, type Traffic } from './rpc-socket.ts'

/** Per connection. At this limit the server stops reading until a request completes. */
const MAX_IN_FLIGHT_REQUESTS = 256
/**
 * Per connection. Peers open each stream on its own connection, so this limit only guards against
 * misuse.
 */
const MAX_STREAMS = 64
export const HANDSHAKE_TIMEOUT_MS = 10_000

interface OutgoingStream {
  /** The number of bytes that the peer is ready to receive. */
  credit: number
  /** Whether the connection has ended. */
  isClosed: boolean
  /** Called when `credit` or `isClosed` has changed. */
  wake: () => void
}

/** Limits the total body size of the requests being handled on one connection. */
export const MAX_IN_FLIGHT_REQUEST_BYTES = 16 * 1024 * 1024

/** What a server connection needs from the transport that accepted it. */
export interface ConnectionHost {
  /** Returns this node's identity. */
  readonly introduce: () => RpcHandshake
  readonly service: () => Service | undefined
  readonly traffic: Traffic
  /** Called when the peer's handshake has been accepted. */
  onHandshake(): void
  /** Called when the connection has ended. */
  onClosed(): void
}

export class ServerConnection {
  private readonly rpcSocket: RpcSocket
  private readonly host: ConnectionHost
  /** The peer's identity; undefined until the handshake completes. */
  private peer: RpcHandshake | undefined
  /** Open streams by call ID; at most `MAX_STREAMS`. */
  private readonly streams = new Map<number, OutgoingStream>()
  private isRejected = false
  private inFlightRequests = 0
  private inFlightBytes = 0
  private pausedAt: Millis = 0
  /** Set while a call of `schedulePong` is pending. */
  private cancelPong: (() => void) | undefined

  constructor(socket: Socket, host: ConnectionHost) {
    this.host = host
    this.rpcSocket = new RpcSocket(socket, host.traffic, RPC_MAGIC, {
      onFrame: (frame) => this.handleFrame(frame),
      onPartialFrame: () => this.schedulePong(),
      onClosed: () => {
        this.cancelPong?.()
        for (const stream of this.streams.values()) closeStream(stream)
        host.onClosed()
      },
    })
    this.rpcSocket.setReadLimits(HANDSHAKE_TIMEOUT_MS, MAX_HANDSHAKE_BYTES)
  }

  /**
   * Processes bytes that were read before the connection was identified as a data-plane connection.
   */
  receive(chunk: Buffer): void {
    this.rpcSocket.receive(chunk)
  }

  /** Closes the connection because this node has too many, and sends the peer the reason. */
  rejectOverLimit(reason: string): void {
    this.isRejected = true
    this.rpcSocket.send('deny', 0, DENY_CONNECTION_LIMIT, Buffer.from(reason))
    this.rpcSocket.end()
  }

  destroy(): void {
    this.rpcSocket.destroy()
  }

  private handleFrame(frame: Frame): void {
    const { peer } = this
    if (this.isRejected) return
    if (peer === undefined) return this.handleHandshake(frame)
    switch (frame.kind) {
      case 'request':
        if (frame.call === 0) this.sendPong()
        else void this.handleRequest(frame, peer)
        return
      case 'open':
        void this.handleStreamOpen(frame, peer)
        return
      case 'credit':
        this.handleCredit(frame)
        return
      default:
        this.dropMalformed()
    }
  }

  private handleHandshake({ kind, body }: Frame): void {
    const handshake = kind === 'hello' ? decodeRpcHandshake(body) : undefined
    if (handshake === undefined) return this.dropMalformed()
    const reason = findClusterMismatch(this.host.introduce(), handshake)
    if (reason === undefined) {
      this.peer = handshake
      this.rpcSocket.markEstablished()
      this.host.onHandshake()
      this.rpcSocket.send('welcome', 0)
      // A request may end this process, and without the welcome its sender takes it for unexecuted.
      this.rpcSocket.flush()
      return
    }
    this.rpcSocket.send('deny', 0, undefined, Buffer.from(reason))
    this.rpcSocket.end()
  }

  private dropMalformed(): void {
    this.host.traffic.junk++
    this.rpcSocket.destroy()
  }

  private async handleRequest(
    { call, head, body }: Frame,
    { address }: RpcHandshake,
  ): Promise<void> {
    this.adjustInFlight(1, body.length)
    try {
      // Backpressure: do not handle more requests from a peer that is not reading its responses.
      if (!this.rpcSocket.isWritable) await this.rpcSocket.waitUntilWritable()
      const response = await this.requireService().answer(head.toString(), body, address)
      this.rpcSocket.send('response', call, undefined, response)
    } catch (error) {
      this.rpcSocket.send('reject', call, ...encodeRpcRejection(error))
    }
    if (!this.rpcSocket.isWritable) await this.rpcSocket.waitUntilWritable()
    this.adjustInFlight(-1, -body.length)
  }

  /** Updates the in-flight totals, and pauses reading while they are at their limits. */
  private adjustInFlight(requests: number, bytes: number): void {
    const wasFull = this.isFull
    this.inFlightRequests += requests
    this.inFlightBytes += bytes
    if (this.isFull === wasFull) return
    this.rpcSocket.setPaused(this.isFull)
    if (!this.isFull) return
    this.pausedAt = machineClock.now()
    this.schedulePong()
  }

  /**
   * A ping cannot get past a large request on a slow link, or past requests that wait to be read. It
   * is therefore answered unasked. That ends if no request completes for long, so that the peer can
   * replace a connection whose handlers hang.
   */
  private schedulePong(): void {
    if (this.peer === undefined || this.rpcSocket.isClosed) return
    this.cancelPong ??= machineClock.after(PING_AFTER_MS, () => {
      this.cancelPong = undefined
      this.sendPong()
      if (this.isFull && machineClock.now() - this.pausedAt < SEND_STALL_TIMEOUT_MS)
        this.schedulePong()
    })
  }

  private sendPong(): void {
    if (this.rpcSocket.isWritable) this.rpcSocket.send('response', 0)
  }

  private get isFull(): boolean {
    return (
      this.inFlightRequests >= MAX_IN_FLIGHT_REQUESTS ||
      this.inFlightBytes >= MAX_IN_FLIGHT_REQUEST_BYTES
    )
  }

  private async handleStreamOpen(
    { call, head, body }: Frame,
    { address }: RpcHandshake,
  ): Promise<void> {
    const stream: OutgoingStream = {
      credit: STREAM_WINDOW_BYTES,
      isClosed: false,
      wake: () => undefined,
    }
    try {
      if (this.streams.size >= MAX_STREAMS)
        throw new Error(`the limit of ${MAX_STREAMS} open streams is reached`)
      this.streams.set(call, stream)
      const { method, from } = decodeStreamOpen(head)
      await this.sendChunks(call, stream, this.requireService().stream(method, body, from, address))
      if (!stream.isClosed) this.rpcSocket.send('end', call)
    } catch (error) {
      if (!stream.isClosed) this.rpcSocket.send('reject', call, ...encodeRpcRejection(error))
    } finally {
      this.streams.delete(call)
    }
  }

  private async sendChunks(
    call: number,
    stream: OutgoingStream,
    chunks: AsyncIterable<StreamChunk>,
  ): Promise<void> {
    const iterator = chunks[Symbol.asyncIterator]()
    try {
      for (;;) {
        await this.waitForCredit(stream)
        const next = stream.isClosed ? undefined : await iterator.next()
        if (next === undefined || next.done === true) return
        stream.credit -= next.value.bytes.length
        if (!stream.isClosed)
          this.rpcSocket.send('chunk', call, next.value.position, next.value.bytes)
      }
    } finally {
      await iterator.return?.()
    }
  }

  private async waitForCredit(stream: OutgoingStream): Promise<void> {
    await this.rpcSocket.waitUntilWritable()
    while (stream.credit <= 0 && !stream.isClosed)
      await new Promise<void>((resolve) => (stream.wake = resolve))
  }

  private handleCredit({ call, head }: Frame): void {
    const stream = this.streams.get(call)
    if (stream === undefined || head.length !== 4) return
    stream.credit += head.readUInt32BE(0)
    stream.wake()
  }

  private requireService(): Service {
    const service = this.host.service()
    if (service === undefined) throw new Error('this node is not ready for requests yet')
    return service
  }
}

function closeStream(stream: OutgoingStream): void {
  stream.isClosed = true
  stream.wake()
}

function decodeStreamOpen(head: Buffer): { method: string; from: Uint8Array } {
  const [high = 0, low = 0] = head
  const end = 2 + high * 256 + low
  return { method: head.toString(undefined, 2, end), from: head.subarray(end) }
}
