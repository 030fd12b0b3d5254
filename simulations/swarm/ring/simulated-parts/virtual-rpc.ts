/**
 * An `Rpc` over the simulated network: request-response calls, and streams with windowed flow
 * control. As in an agent, calls to a node share one connection per lane. An ordered lane does not
 * wait for a replaced connection, so the order of channels must not rest on that.
 */
import { Reader } from '../../../../src/base/wire/bytes.ts'
import { getOrCompute } from '../../../../src/base/collections/cache.ts'
import type { LinkObserver } from '../../../../src/base/link-observer.ts'
import type { Address, Millis } from '../../../../src/base/machine.ts'
import {
  PendingCalls,
  type PendingCall,
} from '../../../../src/features/common/core/rpc/pending-calls.ts'
import { openResumableStream } from '../../../../src/features/common/core/rpc/resumable-stream.ts'
import {
  decodeRpcRejection,
  encodeRpcRejection,
} from '../../../../src/features/common/core/rpc/rpc-rejection.ts'
import { StallWatch } from '../../../../src/features/common/core/rpc/stall-watch.ts'
import type { ServiceClock } from '../../../../src/base/timers.ts'
import { RpcError, unknownMethodError } from '../../../../src/base/rpc.ts'
import type { CallOptions, StreamChunk, Rpc, Service } from '../../../../src/base/rpc.ts'
import { getFrameWriter } from './frames.ts'
import { OPEN_PATH, type Backlog, type Path } from './path-faults.ts'

/** The maximum number of chunks that are sent but not yet consumed. */
const STREAM_WINDOW_CHUNKS = 2
/** A sender that has waited this long for credit probes its reader, as TCP keepalive does. */
export const STREAM_KEEPALIVE_MS: Millis = 30_000
const MAX_FIELD_BYTES = 1_000_000

const MESSAGE_KINDS = [
  'request',
  'open',
  'credit',
  'cancel',
  'response',
  'chunk',
  'end',
  'reject',
  'probe',
  'ping',
] as const

interface RpcMessage {
  readonly kind: (typeof MESSAGE_KINDS)[number]
  readonly id: number
  /** The method name. */
  readonly method?: string
  /** For `chunk` and `end`: the number of chunks sent before this message. */
  readonly sequence?: number | undefined
  /** The position in a stream, or the error code of a rejection. */
  readonly position?: Uint8Array
  readonly body?: Uint8Array
}

type MessageOrError = RpcMessage | RpcError

/** A call or stream that this side initiated. */
interface OutgoingCall {
  readonly at: Millis
  readonly connection: Connection
  /** Each stream has its own connection. */
  readonly isStream: boolean
  readonly handle: (received: MessageOrError) => void
}

/** A connection that this side has opened. */
interface Connection {
  readonly to: Address
  readonly path: Path
  readonly backlog: Backlog
  readonly calls: PendingCalls<PendingCall>
  stallWatch?: StallWatch
  /** The ID of the last ping. */
  pingId?: number
  /** The number of messages received. */
  received: number
  /** The directions in which a message has vanished. As in TCP, no later one overtakes it. */
  readonly isStuck: { in: boolean; out: boolean }
}

interface OutgoingStream {
  readonly to: Address
  /** The number of further chunks that the receiver accepts. */
  credit: number
  isCancelled: boolean
  wake: () => void
}

const EMPTY_BYTES = new Uint8Array()

export class VirtualRpc implements Rpc {
  private readonly time: ServiceClock
  private readonly send: (to: Address, bytes: Uint8Array) => void
  private service: Service | undefined
  /** By ID; bounded by the calls in flight. */
  private readonly pending = new Map<number, OutgoingCall>()
  /** By address and ID; bounded by the streams in flight. */
  private readonly outgoingStreams = new Map<string, OutgoingStream>()
  /** The connections for new calls, by address and lane; bounded by the nodes of the run. */
  private readonly connections = new Map<string, Connection>()
  private lastId: number
  /** The agent's judgment of its links. Without it, no connection is watched for stalls. */
  links: LinkObserver | undefined
  /** The connections that were found to have stalled. */
  stalls = 0
  /** Returns the path of a new connection. */
  openPath: (to: Address) => Path = () => OPEN_PATH
  /** Returns the backlog of a new connection. */
  openBacklog: (to: Address) => Backlog = () => () => false
  /** Called when a call is failed before its timeout, although the network has not lost it. */
  onPrematureFailure: (request: string) => void = () => undefined
  /** Called for each chunk received, with the method and body of the stream's request. */
  onChunk: (method: string, body: Uint8Array, chunk: StreamChunk) => void = () => undefined

  /**
   * @param firstId the first call ID. It must exceed all IDs of earlier starts, whose responses may
   *   still arrive.
   */
  constructor(time: ServiceClock, firstId: number, send: (to: Address, bytes: Uint8Array) => void) {
    this.time = time
    this.lastId = firstId
    this.send = send
  }

  serve(service: Service): void {
    this.service = service
  }

  ask(
    to: Address,
    method: string,
    body: Uint8Array,
    { timeout, lane = '', bodyPrefix }: CallOptions,
  ): Promise<Uint8Array> {
    const key = `${to} ${lane}`
    const connection = getOrCompute(this.connections, key, () => this.connect(to, key))
    const whole = bodyPrefix === undefined ? body : Buffer.concat([bodyPrefix, body])
    return this.request(connection, method, whole, timeout)
  }

  askOverNewConnection(
    to: Address,
    method: string,
    body: Uint8Array,
    timeout: Millis,
  ): Promise<Uint8Array> {
    return this.request(this.createConnection(to), method, body, timeout)
  }

  private request(
    connection: Connection,
    method: string,
    body: Uint8Array,
    timeout: Millis,
  ): Promise<Uint8Array> {
    const id = ++this.lastId
    const at = this.time.now()
    const { calls } = connection
    return new Promise((resolve, reject) => {
      const handle = (received: MessageOrError): void => {
        calls.finish(id)
        this.pending.delete(id)
        if (received instanceof RpcError) reject(received)
        else if (received.kind === 'reject') reject(decodeRejection(received))
        else resolve(received.body ?? EMPTY_BYTES)
      }
      const fail = (error: RpcError): void => {
        this.onPrematureFailure(
          `${method} after ${Math.round(this.time.now() - at)} of ${timeout} ms`,
        )
        handle(error)
      }
      calls.add(id, { deadline: at + timeout, onTimeout: () => handle(createTimeoutError()), fail })
      this.pending.set(id, { at, connection, isStream: false, handle })
      this.sendOver(connection, { kind: 'request', id, method, body })
      connection.stallWatch?.start()
    })
  }

  open(
    to: Address,
    method: string,
    body: Uint8Array,
    { timeout }: CallOptions,
  ): AsyncIterable<StreamChunk> {
    const from = (position: Uint8Array) => this.readChunks(to, { method, position, body }, timeout)
    return openResumableStream(from, timeout, this.time)
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  /**
   * Fails the calls to a peer that started at or before `before`, and cancels the streams to it.
   */
  handleConnectionLost(peer: Address, before: Millis): void {
    for (const { connection, at, handle } of [...this.pending.values()])
      if (connection.to === peer && at <= before) {
        // A real connection would have closed, and so would not stall.
        connection.received++
        handle(new RpcError('broken', 'the connection ended'))
      }
    for (const stream of this.outgoingStreams.values()) if (stream.to === peer) cancelStream(stream)
  }

  /** Makes further calls to a peer use new connections. Those in flight finish on the old ones. */
  retireConnections(peer: Address): void {
    for (const [key, { to, calls }] of this.connections)
      if (to === peer) {
        this.connections.delete(key)
        calls.retire()
      }
  }

  /** Fails all calls in flight, except streams. */
  failPendingCalls(): void {
    for (const { isStream, handle } of [...this.pending.values()])
      if (!isStream) handle(new RpcError('broken', 'the connection ended'))
  }

  handleMessage(bytes: Uint8Array, from: Address): void {
    const message = decodeRpcMessage(bytes)
    switch (message.kind) {
      case 'request':
        return void this.handleCall(message, from)
      case 'open':
      case 'credit':
      case 'cancel':
        return this.handleReaderMessage(message, from)
      case 'ping':
        return this.sendMessage(from, { kind: 'response', id: message.id })
      case 'probe':
        if (!this.pending.has(message.id))
          this.sendMessage(from, { kind: 'cancel', id: message.id })
        return
      default: {
        const call = this.pending.get(message.id)
        if (call === undefined || !passes(call.connection, 'in', bytes)) return
        call.connection.received++
        call.handle(message)
      }
    }
  }

  /** Handles a message from the reader of a stream that this side sends. */
  private handleReaderMessage(message: RpcMessage, from: Address): void {
    const name = `${from} ${message.id}`
    const stream = this.outgoingStreams.get(name)
    // A message may arrive twice, or after the end of its stream.
    if (stream === undefined) {
      if (message.kind === 'open') void this.serveStream(message, from, name)
    } else if (message.kind === 'cancel') cancelStream(stream)
    else if (message.kind === 'credit') {
      stream.credit++
      stream.wake()
    }
  }

  /** @param key the connection's key in `connections`; empty if calls do not share it */
  private connect(to: Address, key = ''): Connection {
    const replace = (): void => {
      if (this.connections.get(key) !== connection) return
      this.connections.delete(key)
      connection.calls.retire()
    }
    const connection = this.createConnection(to, replace)
    if (this.links !== undefined)
      connection.stallWatch = new StallWatch(this.time, this.links, to, {
        receivedCount: () => connection.received,
        hasCalls: () => connection.calls.size > 0,
        ping: () => this.ping(connection),
        onStalled: () => {
          this.stalls++
          replace()
        },
      })
    return connection
  }

  private ping(connection: Connection): void {
    if (connection.pingId !== undefined) this.pending.delete(connection.pingId)
    const id = (connection.pingId = ++this.lastId)
    const handle = (): void => void this.pending.delete(id)
    this.pending.set(id, { at: this.time.now(), connection, isStream: false, handle })
    this.sendOver(connection, { kind: 'ping', id })
  }

  private createConnection(to: Address, onUnresponsive = (): void => undefined): Connection {
    const owner = {
      receivedCount: () => connection.received,
      onUnresponsive,
      onDrained: () => connection.stallWatch?.stop(),
    }
    const connection: Connection = {
      to,
      path: this.openPath(to),
      backlog: this.openBacklog(to),
      calls: new PendingCalls(this.time, owner),
      received: 0,
      isStuck: { in: false, out: false },
    }
    return connection
  }

  private async handleCall(
    { id, method = '', body = EMPTY_BYTES }: RpcMessage,
    to: Address,
  ): Promise<void> {
    try {
      if (this.service === undefined) throw unknownMethodError(method)
      this.sendMessage(to, {
        kind: 'response',
        id,
        body: await this.service.answer(method, body, to),
      })
    } catch (error) {
      this.sendMessage(to, createRejection(id, error))
    }
  }

  private async serveStream(
    { id, method = '', position = EMPTY_BYTES, body = EMPTY_BYTES }: RpcMessage,
    to: Address,
    name: string,
  ): Promise<void> {
    const stream: OutgoingStream = {
      to,
      credit: STREAM_WINDOW_CHUNKS,
      isCancelled: false,
      wake: () => undefined,
    }
    this.outgoingStreams.set(name, stream)
    let sequence = 0
    try {
      if (this.service === undefined) throw unknownMethodError(method)
      for await (const chunk of this.service.stream(method, body, position, to)) {
        this.sendMessage(to, {
          kind: 'chunk',
          id,
          sequence: sequence++,
          position: chunk.position,
          body: chunk.bytes,
        })
        stream.credit--
        while (stream.credit <= 0 && !stream.isCancelled) await this.waitOrProbe(stream, id)
        if (stream.isCancelled) return
      }
      this.sendMessage(to, { kind: 'end', id, sequence })
    } catch (error) {
      this.sendMessage(to, createRejection(id, error))
    } finally {
      this.outgoingStreams.delete(name)
    }
  }

  /**
   * Waits for a message from a stream's reader, and probes the reader if none arrives in time. The
   * simulated network can replay the request of a finished stream, or drop its cancellation. Such a
   * stream has no reader, and its sender must learn that, as it would from TCP.
   */
  private waitOrProbe(stream: OutgoingStream, id: number): Promise<void> {
    return new Promise((resolve) => {
      const cancelProbe = this.time.after(STREAM_KEEPALIVE_MS, () => {
        this.sendMessage(stream.to, { kind: 'probe', id })
        resolve()
      })
      stream.wake = () => {
        cancelProbe()
        resolve()
      }
    })
  }

  private async *readChunks(
    to: Address,
    request: Omit<RpcMessage, 'kind' | 'id'>,
    timeout: Millis,
  ): AsyncGenerator<StreamChunk, void, undefined> {
    const connection = this.connect(to)
    for await (const received of this.receiveStream(connection, request, timeout)) {
      const chunk = {
        position: received.position ?? EMPTY_BYTES,
        bytes: received.body ?? EMPTY_BYTES,
      }
      this.onChunk(request.method ?? '', request.body ?? EMPTY_BYTES, chunk)
      yield chunk
      this.sendOver(connection, { kind: 'credit', id: received.id })
    }
  }

  private async *receiveStream(
    connection: Connection,
    request: Omit<RpcMessage, 'kind' | 'id'>,
    timeout: Millis,
  ): AsyncGenerator<RpcMessage, void, undefined> {
    const id = ++this.lastId
    /** Bounded by `STREAM_WINDOW_CHUNKS`. */
    const received: MessageOrError[] = []
    let wake: () => void = () => undefined
    let expectedSequence = 0
    const handle = (message: MessageOrError): void => {
      // The simulated network duplicates and drops single messages, which TCP does not do within a
      // connection, so enforce the sequence.
      if (!(message instanceof RpcError) && message.kind !== 'reject') {
        if (message.sequence !== expectedSequence) return
        expectedSequence++
      }
      received.push(message)
      wake()
    }
    this.pending.set(id, { at: this.time.now(), connection, isStream: true, handle })
    this.sendOver(connection, { ...request, kind: 'open', id })
    connection.calls.add(id, { fail: handle })
    connection.stallWatch?.start()
    /** Whether the sender knows that the stream has ended, so that it needs no cancellation. */
    let hasSenderEnded = false
    try {
      for (;;) {
        if (received.length === 0)
          await new Promise<void>((resolve) => {
            const cancelTimeout = this.time.after(timeout, resolve)
            wake = () => {
              cancelTimeout()
              resolve()
            }
          })
        const next = received.shift() ?? createTimeoutError()
        hasSenderEnded = next instanceof RpcError ? next.kind === 'broken' : next.kind !== 'chunk'
        if (next instanceof RpcError) throw next
        if (next.kind === 'reject') throw decodeRejection(next)
        if (next.kind === 'end') return
        yield next
      }
    } finally {
      this.pending.delete(id)
      connection.stallWatch?.stop()
      if (!hasSenderEnded) this.sendOver(connection, { kind: 'cancel', id })
    }
  }

  private sendOver(connection: Connection, message: RpcMessage): void {
    const bytes = encodeRpcMessage(message)
    if (passes(connection, 'out', bytes) && !connection.backlog(bytes))
      this.send(connection.to, bytes)
  }

  private sendMessage(to: Address, message: RpcMessage): void {
    this.send(to, encodeRpcMessage(message))
  }
}

/** The end that opened a connection applies its faults in both directions. */
function passes({ path, isStuck }: Connection, way: 'in' | 'out', bytes: Uint8Array): boolean {
  isStuck[way] ||= !path(way, bytes.length)
  return !isStuck[way]
}

function cancelStream(stream: OutgoingStream): void {
  stream.isCancelled = true
  stream.wake()
}

function createTimeoutError(): RpcError {
  return new RpcError('timeout', 'the request timed out')
}

function decodeRejection({ position = EMPTY_BYTES, body = EMPTY_BYTES }: RpcMessage): RpcError {
  return decodeRpcRejection(position, body)
}

function createRejection(id: number, error: unknown): RpcMessage {
  const [position, body] = encodeRpcRejection(error)
  return { kind: 'reject', id, position, body }
}

function encodeRpcMessage({
  kind,
  id,
  sequence,
  method = '',
  position = EMPTY_BYTES,
  body = EMPTY_BYTES,
}: RpcMessage): Uint8Array {
  const out = getFrameWriter(64 + 3 * method.length + position.length + body.length)
  out.u8(MESSAGE_KINDS.indexOf(kind))
  out.varint(id)
  if (sequence !== undefined) out.varint(sequence)
  out.text(method)
  out.blob(position)
  out.raw(body)
  return out.take()
}

/** Decodes the payload of an `rpc` frame. */
export function decodeRpcMessage(bytes: Uint8Array): RpcMessage {
  const from = new Reader(bytes)
  const kind = MESSAGE_KINDS[from.u8()] ?? 'end'
  const id = from.varint()
  return {
    kind,
    id,
    sequence: kind === 'chunk' || kind === 'end' ? from.varint() : undefined,
    method: from.text(MAX_FIELD_BYTES),
    position: from.blob(MAX_FIELD_BYTES),
    body: from.raw(from.remaining),
  }
}
