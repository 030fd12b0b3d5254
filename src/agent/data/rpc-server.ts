/**
 * The server end of an RPC connection. It validates the peer's handshake, responds to requests, and
 * sends stream chunks as the peer grants credit.
 */
import type { Socket } from 'node:net'
import { CREDIT_BYTES, type Piece, type Service } from '../../base/rpc.js'
import { refusalParts } from '../../rows/refusal.js'
import { NO_ROOM, type Frame } from './rpc-frame.js'
import { INTRODUCTION_BYTES, MAGIC, objection, readIntroduction } from './rpc-hello.js'
import type { Introduction } from './rpc-hello.js'
import { Wire, type Traffic } from './rpc-wire.js'

/** Per connection. At this limit the server stops reading until a request completes. */
const QUESTIONS = 256
/**
 * Per connection. Peers open each stream on its own connection, so this limit only guards against
 * misuse.
 */
const STREAMS = 64
export const HELLO_TIMEOUT = 10_000

interface OutgoingStream {
  /** The number of bytes that the peer is ready to receive. */
  credit: number
  /** Whether the connection has ended. */
  left: boolean
  /** Called when `credit` or `left` has changed. */
  wake: () => void
}

/** Limits the total body size of the requests being handled on one connection. */
export const QUESTION_BYTES = 16 * 1024 * 1024

/** What a server connection needs from the transport that accepted it. */
export interface ConnectionHost {
  /** Returns this node's identity. */
  readonly introduce: () => Introduction
  readonly service: () => Service | undefined
  readonly traffic: Traffic
  /** Called when the peer's handshake has been accepted. */
  introduced(): void
  /** Called when the connection has ended. */
  ended(): void
}

export class ServerConnection {
  private readonly wire: Wire
  private readonly host: ConnectionHost
  /** The peer's identity; undefined until the handshake completes. */
  private other: Introduction | undefined
  /** Open streams by call ID; at most `STREAMS`. */
  private readonly streams = new Map<number, OutgoingStream>()
  private turnedAway = false
  private questions = 0
  private questionBytes = 0

  constructor(socket: Socket, host: ConnectionHost) {
    this.host = host
    this.wire = new Wire(socket, host.traffic, MAGIC, {
      frame: (frame) => this.hear(frame),
      ended: () => {
        for (const stream of this.streams.values()) leave(stream)
        host.ended()
      },
    })
    this.wire.expect(HELLO_TIMEOUT, INTRODUCTION_BYTES)
  }

  /**
   * Processes bytes that were read before the connection was identified as a data-plane connection.
   */
  take(piece: Buffer): void {
    this.wire.take(piece)
  }

  /** Closes the connection because this node has too many, and sends the peer the reason. */
  turnAway(why: string): void {
    this.turnedAway = true
    this.wire.send('deny', 0, NO_ROOM, Buffer.from(why))
    this.wire.end()
  }

  drop(): void {
    this.wire.drop()
  }

  private hear(frame: Frame): void {
    const { other } = this
    if (this.turnedAway) return
    if (other === undefined) return this.readHello(frame)
    switch (frame.kind) {
      case 'ask':
        void this.answer(frame, other)
        return
      case 'open':
        void this.answerStream(frame, other)
        return
      case 'credit':
        this.credit(frame)
        return
      default:
        this.junk()
    }
  }

  private readHello({ kind, body }: Frame): void {
    const other = kind === 'hello' ? readIntroduction(body) : undefined
    if (other === undefined) return this.junk()
    const why = objection(this.host.introduce(), other)
    if (why === undefined) {
      this.other = other
      this.wire.settle()
      this.host.introduced()
      this.wire.send('welcome', 0)
      return
    }
    this.wire.send('deny', 0, undefined, Buffer.from(why))
    this.wire.end()
  }

  private junk(): void {
    this.host.traffic.junk++
    this.wire.drop()
  }

  private async answer({ call, head, body }: Frame, { address }: Introduction): Promise<void> {
    this.count(1, body.length)
    try {
      // Backpressure: do not handle more requests from a peer that is not reading its responses.
      if (!this.wire.hasRoom) await this.wire.room()
      const answer = await this.serving().answer(head.toString(), body, address)
      this.wire.send('answer', call, undefined, answer)
    } catch (error) {
      this.wire.send('refuse', call, ...refusalParts(error))
    }
    if (!this.wire.hasRoom) await this.wire.room()
    this.count(-1, -body.length)
  }

  /** Updates the in-flight totals, and pauses reading while they are at their limits. */
  private count(questions: number, bytes: number): void {
    const before = this.isFull
    this.questions += questions
    this.questionBytes += bytes
    if (this.isFull !== before) this.wire.pause(this.isFull)
  }

  private get isFull(): boolean {
    return this.questions >= QUESTIONS || this.questionBytes >= QUESTION_BYTES
  }

  private async answerStream(
    { call, head, body }: Frame,
    { address }: Introduction,
  ): Promise<void> {
    const stream: OutgoingStream = { credit: CREDIT_BYTES, left: false, wake: () => undefined }
    try {
      if (this.streams.size >= STREAMS)
        throw new Error(`the limit of ${STREAMS} open streams is reached`)
      this.streams.set(call, stream)
      const { method, from } = readOpening(head)
      await this.sendPieces(call, stream, this.serving().stream(method, body, from, address))
      if (!stream.left) this.wire.send('end', call)
    } catch (error) {
      if (!stream.left) this.wire.send('refuse', call, ...refusalParts(error))
    } finally {
      this.streams.delete(call)
    }
  }

  private async sendPieces(
    call: number,
    stream: OutgoingStream,
    pieces: AsyncIterable<Piece>,
  ): Promise<void> {
    const iterator = pieces[Symbol.asyncIterator]()
    try {
      for (;;) {
        await this.roomFor(stream)
        const next = stream.left ? undefined : await iterator.next()
        if (next === undefined || next.done === true) return
        stream.credit -= next.value.bytes.length
        if (!stream.left) this.wire.send('piece', call, next.value.position, next.value.bytes)
      }
    } finally {
      await iterator.return?.()
    }
  }

  private async roomFor(stream: OutgoingStream): Promise<void> {
    await this.wire.room()
    while (stream.credit <= 0 && !stream.left)
      await new Promise<void>((resolve) => (stream.wake = resolve))
  }

  private credit({ call, head }: Frame): void {
    const stream = this.streams.get(call)
    if (stream === undefined || head.length !== 4) return
    stream.credit += head.readUInt32BE(0)
    stream.wake()
  }

  private serving(): Service {
    const service = this.host.service()
    if (service === undefined) throw new Error('this node is not ready for requests yet')
    return service
  }
}

function leave(stream: OutgoingStream): void {
  stream.left = true
  stream.wake()
}

function readOpening(head: Buffer): { method: string; from: Uint8Array } {
  const [high = 0, low = 0] = head
  const end = 2 + high * 256 + low
  return { method: head.toString(undefined, 2, end), from: head.subarray(end) }
}
