/**
 * A set of streaming HTTP responses of one kind. Both the number of streams and the bytes buffered
 * per client are limited. A client that reads too slowly is disconnected, and may reconnect and
 * resume. Heartbeats keep idle streams alive.
 */
import type { ServerResponse } from 'node:http'
import type { Millis } from '../../base/machine.ts'
import { coreAgentSettings } from '../configuration/settings.ts'
import { KEEP_ALIVE_VALUE } from './http-response.ts'
import type { Scope } from '../system/scope.ts'

/** Enough for a few hundred events. */
const DEFAULT_MAX_UNSENT_BYTES = 256 * 1024

/** The content type and heartbeat of a stream. */
export interface StreamFormat {
  readonly contentType: string
  /** The text sent as a heartbeat. */
  readonly heartbeat: string
  readonly heartbeatIntervalMs: Millis
  /**
   * Keeps the stream open even if the client reads nothing. An application may hold a lock just by
   * keeping the connection.
   */
  readonly ignoresIdleTimeout?: true
}

/** Must be well below `API_IDLE_TIMEOUT_MS`, after which the server closes an idle connection. */
export const HEARTBEAT_INTERVAL_MS: Millis = 15_000

/** Server-sent events, with a comment line as the heartbeat. */
const SSE_FORMAT: StreamFormat = {
  contentType: 'text/event-stream; charset=utf-8',
  heartbeat: ': still here\n\n',
  heartbeatIntervalMs: HEARTBEAT_INTERVAL_MS,
}

interface OpenStream {
  /** The current buffer limit, which grows temporarily to absorb a burst. */
  bufferLimitBytes: number
  /** Bytes written in the current event loop tick. */
  bytesThisTick: number
  readonly formatHeartbeat: () => string
}

export class StreamSet {
  /** Not enforced here: callers must check `isFull` before opening a stream. */
  private readonly maxStreams: number
  /** Buffer limit per client. */
  private readonly maxUnsentBytes: number
  private readonly format: StreamFormat
  /** Bounded by `maxStreams`. */
  private readonly streams = new Map<ServerResponse, OpenStream>()
  private stopHeartbeats: (() => void) | undefined
  protected readonly scope: Scope

  constructor(
    scope: Scope,
    maxUnsentBytes = DEFAULT_MAX_UNSENT_BYTES,
    maxStreams: number = coreAgentSettings.apiStreams.default,
    format = SSE_FORMAT,
  ) {
    this.scope = scope
    this.maxUnsentBytes = maxUnsentBytes
    this.maxStreams = maxStreams
    this.format = format
  }

  get isFull(): boolean {
    return this.streams.size >= this.maxStreams
  }

  get size(): number {
    return this.streams.size
  }

  /**
   * Sends the response headers and adds the stream to the set.
   *
   * @param initialText the start of the body, which may be of any size
   * @param onClose called when the stream ends
   * @param formatHeartbeat returns '' if no heartbeat may be sent now
   */
  openStream(
    response: ServerResponse,
    initialText: string,
    onClose: () => void,
    formatHeartbeat = (): string => this.format.heartbeat,
  ): void {
    response.writeHead(200, {
      'keep-alive': KEEP_ALIVE_VALUE,
      'content-type': this.format.contentType,
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
    })
    this.stopHeartbeats ??= this.scope.every(this.format.heartbeatIntervalMs, () =>
      this.sendHeartbeats(),
    )
    if (this.format.ignoresIdleTimeout === true) response.socket?.setTimeout(0)
    response.write(initialText)
    // The initial text may be a long replay of missed events, so it does not count against the
    // limit.
    this.streams.set(response, {
      bufferLimitBytes: response.writableLength + this.maxUnsentBytes,
      bytesThisTick: 0,
      formatHeartbeat,
    })
    response.on('error', () => undefined)
    response.on('close', () => {
      onClose()
      this.removeStream(response)
    })
  }

  /**
   * Writes to a stream, or destroys it if its buffer is over the limit. A burst within one tick may
   * be of any size, because the client has had no chance to read it.
   */
  write(response: ServerResponse, text: string): void {
    const stream = this.streams.get(response)
    if (stream === undefined) return
    if (stream.bytesThisTick === 0) {
      const buffered = response.writableLength
      if (buffered > stream.bufferLimitBytes) {
        response.destroy()
        return
      }
      this.beginTick(stream, buffered)
    }
    response.write(text)
    stream.bytesThisTick += text.length
  }

  private beginTick(stream: OpenStream, buffered: number): void {
    // The client has consumed all earlier bursts, so restore the normal limit.
    if (buffered === 0) stream.bufferLimitBytes = this.maxUnsentBytes
    // oxlint-disable-next-line murmur/scoped -- hot path: once per stream and tick
    setImmediate(() => {
      stream.bufferLimitBytes += Math.max(0, stream.bytesThisTick - this.maxUnsentBytes)
      stream.bytesThisTick = 0
    })
  }

  close(): void {
    for (const response of this.streams.keys()) response.end()
  }

  private sendHeartbeats(): void {
    for (const [response, { formatHeartbeat }] of this.streams) {
      // A heartbeat is pointless while earlier data is still buffered.
      const heartbeat = response.writableNeedDrain ? '' : formatHeartbeat()
      if (heartbeat !== '') this.write(response, heartbeat)
    }
  }

  private removeStream(response: ServerResponse): void {
    this.streams.delete(response)
    if (this.streams.size > 0) return
    this.stopHeartbeats?.()
    this.stopHeartbeats = undefined
  }
}
