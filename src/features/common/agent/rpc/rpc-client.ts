/**
 * The client end of an RPC connection. It sends the handshake, then multiplexes requests and
 * streams by call ID. When the connection closes, all open calls fail.
 */
import type { Socket } from 'node:net'
import { PendingCalls, type PendingCall } from '../../core/rpc/pending-calls.ts'
import { StallWatch } from '../../core/rpc/stall-watch.ts'
import type { LinkObserver } from '../../../../base/link-observer.ts'
import type { Address, Millis } from '../../../../base/machine.ts'
import { StopSignal } from '../../../../base/timers.ts'
import { RpcError, type StreamChunk, STREAM_WINDOW_BYTES } from '../../../../base/rpc.ts'
import { machineClock, monotonic } from '../../../../agent/system/clock.ts'
import { decodeRpcRejection } from '../../core/rpc/rpc-rejection.ts'
import { DENY_CONNECTION_LIMIT, PING_METHOD, type Frame } from './rpc-frame.ts'
import { encodeRpcHandshake, RPC_MAGIC, type RpcHandshake } from './rpc-handshake.ts'
import { RpcSocket, type Traffic, type RpcCloseReason } from './rpc-socket.ts'

/**
 * Nothing waits for a connection that has been silent for this long. TCP doubles its pauses between
 * retransmissions, so an outage can silence a connection for twice as long as it lasts.
 */
const MAX_SILENCE_MS: Millis = 8000

/** An in-flight request or stream. */
interface FramedCall extends PendingCall {
  /**
   * Handles a frame with this call's ID.
   * @returns whether the call is finished
   */
  onFrame(frame: Frame): boolean
}

interface ConnectionListener {
  /** Called if the connection has stalled, or a request timed out and no bytes arrived meanwhile. */
  onUnresponsive(): void
  onClosed(): void
}

export class ClientConnection {
  private readonly rpcSocket: RpcSocket
  private readonly listener: ConnectionListener
  private readonly calls: PendingCalls<FramedCall>
  private stallWatch: StallWatch | undefined
  /** When data last arrived, or the connection last ceased to be idle. */
  private silentSince: Millis = 0
  /** The request that follows all others, and the signal of its response. See `waitUntilRead`. */
  private marker: { readonly call: number; readonly ended: StopSignal } | undefined
  private lastCallId = 0
  private isHandshakeComplete = false
  private closeReason: RpcError | undefined

  constructor(
    socket: Socket,
    handshake: RpcHandshake,
    traffic: Traffic,
    listener: ConnectionListener,
  ) {
    this.listener = listener
    this.calls = new PendingCalls(machineClock, {
      receivedCount: () => this.rpcSocket.receivedBytes,
      onUnresponsive: () => listener.onUnresponsive(),
      onDrained: () => this.rpcSocket.destroy(),
    })
    this.rpcSocket = new RpcSocket(socket, traffic, new Uint8Array(), {
      onFrame: (frame) => this.handleFrame(frame),
      onClosed: (reason) => this.handleClose(reason),
    })
    socket.on('data', () => (this.silentSince = monotonic()))
    this.rpcSocket.writeRaw(RPC_MAGIC)
    this.rpcSocket.send('hello', 0, undefined, encodeRpcHandshake(handshake))
  }

  /** Whether no calls are in flight. */
  get isIdle(): boolean {
    return this.calls.size === 0
  }

  /** Call before the first request. */
  watchForStalls(links: LinkObserver, peer: Address): void {
    this.stallWatch = new StallWatch(machineClock, links, peer, {
      receivedCount: () => this.rpcSocket.receivedBytes,
      hasCalls: () => !this.isIdle,
      ping: () => this.rpcSocket.send('request', 0, PING_METHOD),
      onStalled: () => this.listener.onUnresponsive(),
    })
  }

  request(
    method: string,
    body: Uint8Array,
    timeout: number,
    bodyPrefix?: Uint8Array,
  ): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const call = this.nextCallId()
      this.startCall(call, {
        deadline: monotonic() + timeout,
        onFrame: ({ kind, head, body: response }) => {
          if (kind === 'response') resolve(response)
          else reject(decodeRpcRejection(head, response))
          return true
        },
        fail: reject,
        onTimeout: () =>
          reject(new RpcError('timeout', `no response to ${method} within ${timeout} ms`)),
      })
      this.rpcSocket.send('request', call, Buffer.from(method), body, bodyPrefix)
    })
  }

  /**
   * Opens a stream and yields its chunks, with credit-based flow control. To abandon a stream,
   * close the connection.
   */
  async *open(
    method: string,
    body: Uint8Array,
    from: Uint8Array,
    timeout: number,
  ): AsyncGenerator<StreamChunk, void, undefined> {
    const call = this.nextCallId()
    const stream = new IncomingStream((credit) =>
      this.rpcSocket.send('credit', call, encodeCredit(credit)),
    )
    this.startCall(call, stream)
    this.rpcSocket.send('open', call, encodeStreamOpen(method, from), body)
    yield* stream.readChunks(timeout)
  }

  /**
   * Resolves when the peer has read all requests, which need not be answered yet, or when the
   * connection has closed or seems dead. Call it once, after the last request.
   */
  async waitUntilRead(): Promise<void> {
    const { call, ended } = (this.marker = { call: this.nextCallId(), ended: new StopSignal() })
    this.rpcSocket.send('request', call, PING_METHOD)
    const getRemaining = (): Millis => this.silentSince + MAX_SILENCE_MS - monotonic()
    while (!ended.isStopped && getRemaining() > 0) await machineClock.sleep(getRemaining(), ended)
  }

  /** Closes the connection once all in-flight calls have finished. */
  closeWhenIdle(): void {
    this.calls.retire()
  }

  close(reason: RpcError): void {
    this.closeReason ??= reason
    this.rpcSocket.destroy()
    this.calls.failAll(reason)
  }

  /**
   * Call IDs have 32 bits and wrap around, which takes only days on a busy connection. ID 0 is
   * reserved for the connection itself.
   */
  private nextCallId(): number {
    return (this.lastCallId = (this.lastCallId % 0xffff_ffff) + 1)
  }

  private startCall(callId: number, call: FramedCall): void {
    if (this.isIdle) this.silentSince = monotonic()
    if (this.rpcSocket.isClosed)
      call.fail(this.closeReason ?? new RpcError('broken', 'the connection is closed'))
    else this.calls.add(callId, call)
    this.stallWatch?.start()
  }

  private handleFrame(frame: Frame): void {
    switch (frame.kind) {
      case 'welcome':
        this.isHandshakeComplete = true
        return
      case 'deny':
        this.close(decodeDenial(frame))
        return
      default:
        if (frame.call === this.marker?.call) this.marker.ended.stop()
        if (this.calls.get(frame.call)?.onFrame(frame) === true) this.calls.finish(frame.call)
    }
  }

  private handleClose(reason: RpcCloseReason): void {
    this.stallWatch?.stop()
    this.marker?.ended.stop()
    this.calls.failAll(this.closeReason ?? createCloseError(reason, this.isHandshakeComplete))
    this.listener.onClosed()
  }
}

function decodeDenial({ head, body }: Frame): RpcError {
  return new RpcError(DENY_CONNECTION_LIMIT.equals(head) ? 'refused' : 'foreign', decodeUtf8(body))
}

/** An agent without --kv treats the handshake as malformed input and closes the connection. */
const HANDSHAKE_CLOSED_MESSAGE =
  'the peer closed the connection during the handshake: it has stopped, or runs without the key-value store'

function createCloseError(reason: RpcCloseReason, isHandshakeComplete: boolean): RpcError {
  if (reason === 'refused') return new RpcError('unreachable', 'connection refused')
  if (reason === 'lost' && !isHandshakeComplete)
    return new RpcError('unreachable', HANDSHAKE_CLOSED_MESSAGE)
  return new RpcError(
    'broken',
    reason === 'lost' ? 'connection lost' : `received an invalid frame (${reason})`,
  )
}

function encodeStreamOpen(method: string, from: Uint8Array): Uint8Array {
  const name = Buffer.from(method)
  return Buffer.concat([Uint8Array.of(name.length >>> 8, name.length), name, from])
}

function encodeCredit(credit: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32BE(credit, 0)
  return bytes
}

function decodeUtf8(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString()
}

/** Credit is granted in batches of this size, to avoid a credit frame for every chunk. */
const CREDIT_GRANT_BYTES = STREAM_WINDOW_BYTES / 8

interface StreamEnd {
  readonly error: RpcError | undefined
}

/**
 * The receiving end of a stream. The sender may send as many bytes as it has credit for. Chunks are
 * buffered here, and reading them grants the sender new credit.
 */
class IncomingStream {
  private readonly sendCredit: (bytes: number) => void
  /** Bounded by `STREAM_WINDOW_BYTES` plus one chunk. */
  private readonly unreadChunks: StreamChunk[] = []
  private ungrantedBytes = 0
  private ending: StreamEnd | undefined
  private wake: () => void = () => undefined

  constructor(credit: (bytes: number) => void) {
    this.sendCredit = credit
  }

  /**
   * Handles a frame of this stream.
   * @returns whether the stream is finished
   */
  onFrame({ kind, head, body }: Frame): boolean {
    if (kind === 'chunk') this.unreadChunks.push({ position: head, bytes: body })
    else if (kind === 'end') this.ending = { error: undefined }
    else this.ending = { error: decodeRpcRejection(head, body) }
    this.wake()
    return this.ending !== undefined
  }

  fail(error: RpcError): void {
    this.ending ??= { error }
    this.wake()
  }

  /**
   * Yields chunks as they arrive.
   * @param timeout the longest wait for a chunk, in milliseconds
   */
  async *readChunks(timeout: number): AsyncGenerator<StreamChunk, void, undefined> {
    for (;;) {
      const chunk = this.unreadChunks.shift()
      if (chunk !== undefined) {
        this.returnCredit(chunk.bytes.length)
        yield chunk
      } else if (this.ending === undefined) await this.waitForFrame(timeout)
      else if (this.ending.error === undefined) return
      else throw this.ending.error
    }
  }

  private returnCredit(bytes: number): void {
    this.ungrantedBytes += bytes
    if (this.ungrantedBytes < CREDIT_GRANT_BYTES || this.ending !== undefined) return
    this.sendCredit(this.ungrantedBytes)
    this.ungrantedBytes = 0
  }

  private waitForFrame(timeout: number): Promise<void> {
    return new Promise((resolve, reject) => {
      // oxlint-disable-next-line murmur/scoped -- hot path: once per stream chunk
      const timer = setTimeout(
        () => reject(new RpcError('timeout', `no stream chunk within ${timeout} ms`)),
        timeout,
      )
      this.wake = () => {
        clearTimeout(timer)
        this.wake = () => undefined
        resolve()
      }
    })
  }
}
