/**
 * A set of streaming HTTP responses of one kind. Both the number of streams and the bytes buffered
 * per client are limited. A client that reads too slowly is disconnected, and may reconnect and
 * resume. Heartbeats keep idle streams alive.
 */
import type { ServerResponse } from 'node:http'
import type { Millis } from '../../base/machine.js'
import { ownSettings } from '../configuration/settings.js'
import { REUSE } from './answer.js'

/** Enough for a few hundred events. */
const UNSENT = 256 * 1024

/** The content type and heartbeat of a stream. */
export interface StreamFormat {
  /** The `Content-Type` header. */
  readonly type: string
  /** The text sent as a heartbeat. */
  readonly beat: string
  readonly every: Millis
  /**
   * Keeps the stream open even if the client reads nothing. An application may hold a lock just by
   * keeping the connection.
   */
  readonly held?: true
}

/** Must be well below `API_SILENCE`, after which the server closes an idle connection. */
export const BEAT_EVERY: Millis = 15_000

/** Server-sent events, with a comment line as the heartbeat. */
const EVENTS: StreamFormat = {
  type: 'text/event-stream; charset=utf-8',
  beat: ': still here\n\n',
  every: BEAT_EVERY,
}

interface OpenStream {
  /** The current buffer limit, which grows temporarily to absorb a burst. */
  unsent: number
  /** Bytes written in the current event loop tick. */
  atOnce: number
  readonly mayBeat: () => boolean
}

export class Listeners {
  /** Not enforced here: callers must check `full` before opening a stream. */
  private readonly most: number
  /** Buffer limit per client. */
  private readonly unsent: number
  private readonly format: StreamFormat
  /** Bounded by `most`. */
  private readonly open = new Map<ServerResponse, OpenStream>()
  private heartbeat: NodeJS.Timeout | undefined

  constructor(unsent = UNSENT, most: number = ownSettings.apiStreams.default, format = EVENTS) {
    this.unsent = unsent
    this.most = most
    this.format = format
  }

  get full(): boolean {
    return this.open.size >= this.most
  }

  get size(): number {
    return this.open.size
  }

  /**
   * Sends the response headers and adds the stream to the set.
   *
   * @param first the start of the body, which may be of any size
   * @param gone called when the stream ends
   * @param mayBeat whether a heartbeat may be sent now
   */
  begin(
    response: ServerResponse,
    first: string,
    gone: () => void,
    mayBeat: () => boolean = () => true,
  ): void {
    response.writeHead(200, {
      'keep-alive': REUSE,
      'content-type': this.format.type,
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
    })
    this.heartbeat ??= setInterval(() => this.beat(), this.format.every).unref()
    if (this.format.held === true) response.socket?.setTimeout(0)
    response.write(first)
    // The initial text may be a long replay of missed events, so it does not count against the
    // limit.
    this.open.set(response, {
      ...{ unsent: response.writableLength + this.unsent, atOnce: 0 },
      mayBeat,
    })
    response.on('error', () => undefined)
    response.on('close', () => {
      gone()
      this.forget(response)
    })
  }

  /**
   * Writes to a stream, or destroys it if its buffer is over the limit. A burst within one tick may
   * be of any size, because the client has had no chance to read it.
   */
  write(response: ServerResponse, text: string): void {
    const stream = this.open.get(response)
    if (stream === undefined) return
    if (stream.atOnce === 0) {
      const waiting = response.writableLength
      if (waiting > stream.unsent) {
        response.destroy()
        return
      }
      this.beginTurn(stream, waiting)
    }
    response.write(text)
    stream.atOnce += text.length
  }

  private beginTurn(stream: OpenStream, waiting: number): void {
    // The client has consumed all earlier bursts, so restore the normal limit.
    if (waiting === 0) stream.unsent = this.unsent
    setImmediate(() => {
      stream.unsent += Math.max(0, stream.atOnce - this.unsent)
      stream.atOnce = 0
    })
  }

  close(): void {
    for (const response of this.open.keys()) response.end()
  }

  private beat(): void {
    for (const [response, { mayBeat }] of this.open)
      // A heartbeat is pointless while earlier data is still buffered.
      if (!response.writableNeedDrain && mayBeat()) this.write(response, this.format.beat)
  }

  private forget(response: ServerResponse): void {
    this.open.delete(response)
    if (this.open.size > 0) return
    clearInterval(this.heartbeat)
    this.heartbeat = undefined
  }
}
