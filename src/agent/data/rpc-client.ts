/**
 * The client end of an RPC connection. It sends the handshake, then multiplexes requests and
 * streams by call ID. When the connection closes, all open calls fail.
 */
import type { Socket } from 'node:net'
import { OpenCalls, type OpenCall } from '../../base/open-calls.js'
import { RpcError, type Piece, CREDIT_BYTES } from '../../base/rpc.js'
import { machineClock, monotonic } from '../system/clock.js'
import { refusalIn } from '../../rows/refusal.js'
import { NO_ROOM, type Frame } from './rpc-frame.js'
import { introductionBytes, MAGIC, type Introduction } from './rpc-hello.js'
import { Wire, type Traffic, type WireEnding } from './rpc-wire.js'

/** An in-flight request or stream. */
interface FramedCall extends OpenCall {
  /**
   * Handles a frame with this call's ID.
   * @returns whether the call is finished
   */
  frame(frame: Frame): boolean
}

interface Listener {
  /**
   * Called if a request timed out and no bytes arrived in the meantime, so the connection may be
   * dead.
   */
  silent(): void
  ended(): void
}

export class ClientConnection {
  private readonly wire: Wire
  private readonly listener: Listener
  private readonly calls: OpenCalls<FramedCall>
  private last = 0
  private welcomed = false
  private denied: RpcError | undefined

  constructor(socket: Socket, own: Introduction, traffic: Traffic, listener: Listener) {
    this.listener = listener
    this.calls = new OpenCalls(machineClock, {
      received: () => this.wire.received,
      silent: () => listener.silent(),
      idle: () => this.wire.drop(),
    })
    this.wire = new Wire(socket, traffic, new Uint8Array(), {
      frame: (frame) => this.hear(frame),
      ended: (why) => this.end(why),
    })
    this.wire.raw(MAGIC)
    this.wire.send('hello', 0, undefined, introductionBytes(own))
  }

  /** Whether no calls are in flight. */
  get idle(): boolean {
    return this.calls.size === 0
  }

  ask(method: string, body: Uint8Array, timeout: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const call = this.nextCall()
      this.begin(call, {
        until: monotonic() + timeout,
        frame: ({ kind, head, body: answer }) => {
          if (kind === 'answer') resolve(answer)
          else reject(refusalIn(head, answer))
          return true
        },
        fail: reject,
        late: () =>
          reject(new RpcError('timeout', `no response to ${method} within ${timeout} ms`)),
      })
      this.wire.send('ask', call, Buffer.from(method), body)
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
  ): AsyncGenerator<Piece, void, undefined> {
    const call = this.nextCall()
    const stream = new IncomingStream((credit) =>
      this.wire.send('credit', call, creditBytes(credit)),
    )
    this.begin(call, stream)
    this.wire.send('open', call, openingBytes(method, from), body)
    yield* stream.pieces(timeout)
  }

  /** Closes the connection once all in-flight calls have finished. */
  retire(): void {
    this.calls.retire()
  }

  close(why: RpcError): void {
    this.denied ??= why
    this.wire.drop()
    this.calls.failAll(why)
  }

  /**
   * Call IDs have 32 bits and wrap around, which takes only days on a busy connection. ID 0 is
   * reserved for the connection itself.
   */
  private nextCall(): number {
    return (this.last = (this.last % 0xffff_ffff) + 1)
  }

  private begin(number: number, call: FramedCall): void {
    if (this.wire.ended)
      call.fail(this.denied ?? new RpcError('broken', 'the connection is closed'))
    else this.calls.begin(number, call)
  }

  private hear(frame: Frame): void {
    switch (frame.kind) {
      case 'welcome':
        this.welcomed = true
        return
      case 'deny':
        this.close(denial(frame))
        return
      default:
        if (this.calls.get(frame.call)?.frame(frame) === true) this.calls.finish(frame.call)
    }
  }

  private end(why: WireEnding): void {
    this.calls.failAll(this.denied ?? endingError(why, this.welcomed))
    this.listener.ended()
  }
}

function denial({ head, body }: Frame): RpcError {
  return new RpcError(NO_ROOM.equals(head) ? 'refused' : 'foreign', textOf(body))
}

/** An agent without --kv treats the handshake as malformed input and closes the connection. */
const UNWELCOME =
  'the peer closed the connection during the handshake: it has stopped, or runs without the key-value store'

function endingError(why: WireEnding, welcomed: boolean): RpcError {
  if (why === 'refused') return new RpcError('unreachable', 'connection refused')
  if (why === 'lost' && !welcomed) return new RpcError('unreachable', UNWELCOME)
  return new RpcError(
    'broken',
    why === 'lost' ? 'connection lost' : `received an invalid frame (${why})`,
  )
}

function openingBytes(method: string, from: Uint8Array): Uint8Array {
  const name = Buffer.from(method)
  return Buffer.concat([Uint8Array.of(name.length >>> 8, name.length), name, from])
}

function creditBytes(credit: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32BE(credit, 0)
  return bytes
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString()
}

/** Credit is granted in batches of this size, to avoid a credit frame for every chunk. */
const PORTION = CREDIT_BYTES / 8

interface Ending {
  readonly error: RpcError | undefined
}

/**
 * The receiving end of a stream. The sender may send as many bytes as it has credit for. Chunks are
 * buffered here, and reading them grants the sender new credit.
 */
class IncomingStream {
  private readonly credit: (bytes: number) => void
  /** Bounded by `CREDIT_BYTES` plus one chunk. */
  private readonly waiting: Piece[] = []
  private owed = 0
  private ending: Ending | undefined
  private wake: () => void = () => undefined

  constructor(credit: (bytes: number) => void) {
    this.credit = credit
  }

  /**
   * Handles a frame of this stream.
   * @returns whether the stream is finished
   */
  frame({ kind, head, body }: Frame): boolean {
    if (kind === 'piece') this.waiting.push({ position: head, bytes: body })
    else if (kind === 'end') this.ending = { error: undefined }
    else this.ending = { error: refusalIn(head, body) }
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
  async *pieces(timeout: number): AsyncGenerator<Piece, void, undefined> {
    for (;;) {
      const piece = this.waiting.shift()
      if (piece !== undefined) {
        this.owe(piece.bytes.length)
        yield piece
      } else if (this.ending === undefined) await this.news(timeout)
      else if (this.ending.error === undefined) return
      else throw this.ending.error
    }
  }

  private owe(bytes: number): void {
    this.owed += bytes
    if (this.owed < PORTION || this.ending !== undefined) return
    this.credit(this.owed)
    this.owed = 0
  }

  private news(timeout: number): Promise<void> {
    return new Promise((resolve, reject) => {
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
