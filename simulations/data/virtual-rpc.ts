/**
 * An `Rpc` over the simulated network: request-response calls, and streams with windowed flow
 * control. As in an agent, calls to a node share one connection per lane.
 */
import { Reader, Writer } from '../../src/base/bytes.js'
import type { Address, Millis } from '../../src/base/machine.js'
import { PendingCalls, type PendingCall } from '../../src/base/pending-calls.js'
import { openResumableStream } from '../../src/base/resumable-stream.js'
import { decodeRpcRejection, encodeRpcRejection } from '../../src/rows/rpc-rejection.js'
import type { ServiceClock } from '../../src/base/timers.js'
import { RpcError, unknownMethodError } from '../../src/base/rpc.js'
import type { CallOptions, StreamChunk, Rpc, Service } from '../../src/base/rpc.js'

/** The maximum number of chunks that are sent but not yet consumed. */
const WINDOW = 2
const BYTES = 1_000_000

const KINDS = ['ask', 'open', 'more', 'leave', 'answer', 'piece', 'end', 'refuse'] as const

interface Saying {
  readonly kind: (typeof KINDS)[number]
  readonly id: number
  /** The method name. */
  readonly text?: string
  /** For `piece` and `end`: the number of chunks sent before this message. */
  readonly turn?: number
  /** The position in a stream, or the error code of a rejection. */
  readonly place?: Uint8Array
  readonly body?: Uint8Array
}

type Heard = Saying | RpcError

/** A call or stream that this side initiated. */
interface Asked {
  readonly to: Address
  readonly at: Millis
  /** Set for calls only; each stream has its own connection. */
  readonly connection?: Connection
  readonly hear: (heard: Heard) => void
}

/** A connection shared by calls. */
interface Connection {
  readonly calls: PendingCalls<PendingCall>
  /** The number of responses received. */
  received: number
}

interface Outflow {
  readonly to: Address
  /** The number of further chunks that the receiver accepts. */
  room: number
  left: boolean
  wake: () => void
}

const NONE = new Uint8Array()

export class VirtualRpc implements Rpc {
  private readonly time: ServiceClock
  private readonly send: (to: Address, bytes: Uint8Array) => void
  private service: Service | undefined
  /** By ID; bounded by the calls in flight. */
  private readonly asked = new Map<number, Asked>()
  /** By address and ID; bounded by the streams in flight. */
  private readonly flows = new Map<string, Outflow>()
  /** The connections for new calls, by address and lane; bounded by the nodes of the run. */
  private readonly connections = new Map<string, Connection>()
  private ids: number
  /** Called when a call is failed before its timeout, although the network has not lost it. */
  onCut: (what: string) => void = () => undefined
  /** Called for each chunk received, with the method and body of the stream's request. */
  onPiece: (method: string, body: Uint8Array, piece: StreamChunk) => void = () => undefined

  /**
   * @param origin the first call ID. It must exceed all IDs of earlier starts, whose responses may
   *   still arrive.
   */
  constructor(time: ServiceClock, origin: number, send: (to: Address, bytes: Uint8Array) => void) {
    this.time = time
    this.ids = origin
    this.send = send
  }

  serve(service: Service): void {
    this.service = service
  }

  ask(
    to: Address,
    text: string,
    body: Uint8Array,
    { timeout, lane = '' }: CallOptions,
  ): Promise<Uint8Array> {
    const id = ++this.ids
    const at = this.time.now()
    const connection = this.connectionTo(`${to} ${lane}`)
    const { calls } = connection
    return new Promise((resolve, reject) => {
      const hear = (heard: Heard): void => {
        calls.finish(id)
        this.asked.delete(id)
        if (heard instanceof RpcError) reject(heard)
        else if (heard.kind === 'refuse') reject(refusalOf(heard))
        else resolve(heard.body ?? NONE)
      }
      const fail = (error: RpcError): void => {
        this.onCut(`${text} after ${Math.round(this.time.now() - at)} of ${timeout} ms`)
        hear(error)
      }
      calls.add(id, { deadline: at + timeout, onTimeout: () => hear(late()), fail })
      this.asked.set(id, { to, at, connection, hear })
      this.say(to, { kind: 'ask', id, text, body })
    })
  }

  open(
    to: Address,
    text: string,
    body: Uint8Array,
    { timeout }: CallOptions,
  ): AsyncIterable<StreamChunk> {
    const from = (place: Uint8Array) => this.pieces(to, { text, place, body }, timeout)
    return openResumableStream(from, timeout, this.time)
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  /**
   * Fails the calls to a peer that started at or before `before`, and cancels the streams to it.
   */
  lost(peer: Address, before: Millis): void {
    for (const { to, at, hear } of [...this.asked.values()])
      if (to === peer && at <= before) hear(new RpcError('broken', 'the connection ended'))
    for (const flow of this.flows.values()) if (flow.to === peer) leave(flow)
  }

  /** Fails all calls in flight, except streams. */
  loseAll(): void {
    for (const { connection, hear } of [...this.asked.values()])
      if (connection !== undefined) hear(new RpcError('broken', 'the connection ended'))
  }

  hear(bytes: Uint8Array, from: Address): void {
    const saying = readSaying(bytes)
    const name = `${from} ${saying.id}`
    const flow = this.flows.get(name)
    switch (saying.kind) {
      case 'ask':
        return void this.answer(saying, from)
      case 'open':
        // A message may arrive twice.
        if (flow === undefined) void this.pour(saying, from, name)
        return
      case 'more':
        if (flow === undefined) return
        flow.room++
        return flow.wake()
      case 'leave':
        return flow && leave(flow)
      default: {
        const asked = this.asked.get(saying.id)
        if (asked?.connection !== undefined) asked.connection.received++
        asked?.hear(saying)
      }
    }
  }

  private connectionTo(key: string): Connection {
    const held = this.connections.get(key)
    if (held !== undefined) return held
    const silent = (): void => {
      if (this.connections.get(key) !== connection) return
      this.connections.delete(key)
      connection.calls.retire()
    }
    const owner = {
      receivedCount: () => connection.received,
      onUnresponsive: silent,
      onDrained: () => undefined,
    }
    const connection: Connection = { received: 0, calls: new PendingCalls(this.time, owner) }
    this.connections.set(key, connection)
    return connection
  }

  private async answer({ id, text = '', body = NONE }: Saying, to: Address): Promise<void> {
    try {
      if (this.service === undefined) throw unknownMethodError(text)
      this.say(to, { kind: 'answer', id, body: await this.service.answer(text, body, to) })
    } catch (error) {
      this.say(to, refusing(id, error))
    }
  }

  private async pour(
    { id, text = '', place = NONE, body = NONE }: Saying,
    to: Address,
    name: string,
  ): Promise<void> {
    const flow: Outflow = { to, room: WINDOW, left: false, wake: () => undefined }
    this.flows.set(name, flow)
    let turn = 0
    try {
      if (this.service === undefined) throw unknownMethodError(text)
      for await (const piece of this.service.stream(text, body, place, to)) {
        this.say(to, { kind: 'piece', id, turn: turn++, place: piece.position, body: piece.bytes })
        flow.room--
        while (flow.room <= 0 && !flow.left)
          await new Promise<void>((resolve) => {
            flow.wake = resolve
          })
        if (flow.left) return
      }
      this.say(to, { kind: 'end', id, turn })
    } catch (error) {
      this.say(to, refusing(id, error))
    } finally {
      this.flows.delete(name)
    }
  }

  private async *pieces(
    to: Address,
    what: Omit<Saying, 'kind' | 'id'>,
    timeout: Millis,
  ): AsyncGenerator<StreamChunk, void, undefined> {
    for await (const heard of this.draw(to, what, timeout)) {
      const piece = { position: heard.place ?? NONE, bytes: heard.body ?? NONE }
      this.onPiece(what.text ?? '', what.body ?? NONE, piece)
      yield piece
      this.say(to, { kind: 'more', id: heard.id })
    }
  }

  private async *draw(
    to: Address,
    what: Omit<Saying, 'kind' | 'id'>,
    timeout: Millis,
  ): AsyncGenerator<Saying, void, undefined> {
    const id = ++this.ids
    /** Bounded by `WINDOW`. */
    const heard: Heard[] = []
    let wake: () => void = () => undefined
    let due = 0
    const hear = (one: Heard): void => {
      // The simulated network duplicates and drops single messages, which TCP does not do within a
      // connection, so enforce the sequence.
      if (!(one instanceof RpcError) && one.kind !== 'refuse') {
        if (one.turn !== due) return
        due++
      }
      heard.push(one)
      wake()
    }
    this.asked.set(id, { to, at: this.time.now(), hear })
    this.say(to, { ...what, kind: 'open', id })
    let isOver = false
    try {
      for (;;) {
        if (heard.length === 0)
          await new Promise<void>((resolve) => {
            const forget = this.time.after(timeout, resolve)
            wake = () => {
              forget()
              resolve()
            }
          })
        const next = heard.shift() ?? late()
        isOver = next instanceof RpcError ? next.trouble === 'broken' : next.kind !== 'piece'
        if (next instanceof RpcError) throw next
        if (next.kind === 'refuse') throw refusalOf(next)
        if (next.kind === 'end') return
        yield next
        if (isOver) return
      }
    } finally {
      this.asked.delete(id)
      if (!isOver) this.say(to, { kind: 'leave', id })
    }
  }

  private say(to: Address, saying: Saying): void {
    this.send(to, written(saying))
  }
}

function leave(flow: Outflow): void {
  flow.left = true
  flow.wake()
}

function late(): RpcError {
  return new RpcError('timeout', 'the request timed out')
}

function refusalOf({ place = NONE, body = NONE }: Saying): RpcError {
  return decodeRpcRejection(place, body)
}

function refusing(id: number, error: unknown): Saying {
  const [place, body] = encodeRpcRejection(error)
  return { kind: 'refuse', id, place, body }
}

function written({ kind, id, turn, text = '', place = NONE, body = NONE }: Saying): Uint8Array {
  const out = new Writer(64 + 3 * text.length + place.length + body.length)
  out.u8(KINDS.indexOf(kind))
  out.varint(id)
  if (turn !== undefined) out.varint(turn)
  out.text(text)
  out.blob(place)
  out.raw(body)
  return out.take()
}

/** Decodes the payload of an `rpc` frame. */
export function readSaying(bytes: Uint8Array): Saying {
  const from = new Reader(bytes)
  const kind = KINDS[from.u8()] ?? 'end'
  const id = from.varint()
  const turn = kind === 'piece' || kind === 'end' ? { turn: from.varint() } : {}
  return {
    kind,
    id,
    ...turn,
    text: from.text(BYTES),
    place: from.blob(BYTES),
    body: from.raw(from.left),
  }
}
