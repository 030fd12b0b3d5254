/**
 * Bounds the connections of the API. Where one too many comes, a connection that asks nothing is ended for it;
 * where all others are being answered, the newcomer is told to try again. What Node cannot read as a request gets a
 * sentence, as any other mistake does.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { Seats } from '../net/seats.js'
import { maxHeaderSize, type WebServer } from './web-server.js'
import { errorBody, type ErrorBody } from './refusal.js'

/** Most connections: twice as many as a cluster of 1,000 where each node has a client here. */
export const API_CONNECTIONS = 2048
/**
 * Milliseconds without a byte either way after which a connection is ended; longer than any answer takes.
 */
export const API_SILENCE = 60_000
/** Milliseconds that a connection without a seat has for its request, which is refused. */
const BRIEFLY = 1000
/**
 * Milliseconds after which a connection is closed that its client has not used again: so much later than
 * `REUSE` tells it that no request is on its way.
 */
const UNUSED = 15_000
/** Milliseconds for which a refused client may go on sending: one that is cut off at once does not see the answer. */
const PATIENCE = 1000
/** The code of Node for a request that was begun and not ended in time. */
const LATE = 'ERR_HTTP_REQUEST_TIMEOUT'

const CLOSED = errorBody(
  'api.closed',
  'This agent is shutting down and did not process the request.',
  'Send it to another agent.',
)

interface ReceptionOptions {
  /** Most connections. */
  readonly most?: number
  /** Whether a request that may be repeated is refused by the end of its connection alone, with no status. */
  readonly isTerse?: boolean
}

export class Reception {
  private readonly isTerse: boolean
  private readonly seats: Seats<Socket>
  /** Answers under way; bounded by the seats. */
  private readonly answers = new Set<ServerResponse>()
  /** Those that wait behind another answer on their connection (pipelining, RFC 9112, 9.3.2); bounded likewise. */
  private readonly queued = new Set<ServerResponse>()
  private isOver = false

  /** @param answer is given the requests that may be answered */
  constructor(
    server: WebServer,
    answer: RequestListener,
    { most = API_CONNECTIONS, isTerse = false }: ReceptionOptions = {},
  ) {
    this.isTerse = isTerse
    this.seats = new Seats(most, (socket) => socket.destroy())
    server.setTimeout(API_SILENCE)
    server.keepAliveTimeout = UNUSED
    // Those without a seat are told so, within a bound too.
    server.maxConnections = most * 2
    // With HTTPS a request knows no other connection than the one inside TLS.
    const arrival = 'setSecureContext' in server ? 'secureConnection' : 'connection'
    server.on(arrival, (socket: Socket) => {
      if (!this.seats.take(socket)) socket.setTimeout(BRIEFLY)
      socket.on('close', () => {
        this.seats.leave(socket)
        // Node does not tell these of the end, and their locks and streams would stay for ever.
        for (const response of this.queued)
          if (response.req.socket === socket) response.destroy().emit('close')
      })
    })
    const listener: RequestListener = (request, response) => {
      if (this.admit(request, response)) answer(request, response)
    }
    // A client that waits for `100 Continue` is given it by `readBody`.
    server.on('request', listener).on('checkContinue', listener)
    server.on('clientError', (error, socket) => this.onUnreadable(error, socket))
  }

  /** @returns whether the request may be answered; otherwise it has been refused */
  private admit({ socket }: IncomingMessage, response: ServerResponse): boolean {
    const hasSeat = !this.isOver && this.seats.turn(socket, 'busy')
    if (this.isOver || (!hasSeat && this.isTerse)) {
      this.dismiss(socket)
      return false
    }
    if (!hasSeat) {
      const body = errorBody(
        'api.full',
        'This agent has too many requests in flight.',
        'Retry later.',
      )
      const headers = {
        'content-type': 'application/json',
        'retry-after': '1',
        connection: 'close',
      }
      response.writeHead(503, headers).end(JSON.stringify(body))
      return false
    }
    this.answers.add(response)
    if (response.socket === null)
      this.queued.add(response.once('socket', () => this.queued.delete(response)))
    response.on('close', () => {
      this.queued.delete(response)
      this.answers.delete(response)
      this.seats.turn(socket, 'idle')
      if (this.isOver) this.dismiss(socket)
    })
    return true
  }

  /** Connections end: each with the answer that is under way, the others at once, also new ones. */
  close(): void {
    this.isOver = true
    for (const response of this.answers)
      if (!response.headersSent) response.setHeader('connection', 'close')
    for (const socket of this.seats.free) this.dismiss(socket)
  }

  private onUnreadable(error: NodeJS.ErrnoException, socket: Duplex): void {
    // The client has gone, or has its answer already.
    if (!socket.writable || error.code === 'ECONNRESET') return
    if (error.code !== LATE) refuseSocket(socket, '400 Bad Request', unreadable(error))
    else if (this.isTerse) hangUp(socket)
    else refuseSocket(socket, '408 Request Timeout', unreadable(error))
  }

  /** A request that came too late, or is still on its way, may be repeated elsewhere (RFC 9110, 15.5.9). */
  private dismiss(socket: Socket): void {
    if (!socket.writable) return
    if (this.isTerse) hangUp(socket)
    else refuseSocket(socket, '408 Request Timeout', CLOSED)
  }
}

function unreadable({ code }: NodeJS.ErrnoException): ErrorBody {
  if (code === LATE)
    return errorBody('request.unreadable', 'Timed out reading the request.', 'Retry the request.')
  if (code !== 'HPE_HEADER_OVERFLOW')
    return errorBody(
      'request.unreadable',
      'Malformed HTTP request.',
      'Send a valid HTTP/1.1 request.',
    )
  const message = `The request path and headers exceed the limit of ${maxHeaderSize} bytes.`
  const next =
    'Shorten them. To access a row with a very long key, use a batch: POST /v1/kv/KEYSPACE.'
  return errorBody('request.too-long', message, next)
}

/** Answers where HTTP made out no request. @param status of HTTP, with its name */
function refuseSocket(socket: Duplex, status: string, body: ErrorBody): void {
  const text = JSON.stringify(body)
  const headers = `content-type: application/json\r\ncontent-length: ${Buffer.byteLength(text)}`
  hangUp(socket, `HTTP/1.1 ${status}\r\n${headers}\r\nconnection: close\r\n\r\n${text}`)
}

/** Ends a connection behind the last words, or without any. */
function hangUp(socket: Duplex, words = ''): void {
  socket.end(words)
  setTimeout(() => socket.destroy(), PATIENCE).unref()
}
