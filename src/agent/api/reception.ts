/**
 * Limits the API's connections. At the limit, a new connection evicts an idle one. If all are busy,
 * the new client is asked to retry. Requests that Node cannot parse get the usual JSON error body.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { Seats } from '../net/seats.js'
import { maxHeaderSize, type WebServer } from './web-server.js'
import { errorBody, type ErrorBody } from './refusal.js'

/** About twice what a 1,000-node cluster needs if every node has a client on this agent. */
export const API_CONNECTIONS = 2048
/**
 * A connection with no traffic in either direction is closed after this time. It exceeds the
 * duration of any request.
 */
export const API_SILENCE = 60_000
/** Time that a connection over the limit has to send its request, which is then rejected. */
const BRIEFLY = 1000
/**
 * Closes idle keep-alive connections. It is much longer than the time advertised in `REUSE`, so
 * that the close does not race with a request.
 */
const UNUSED = 15_000
/**
 * How long a rejected client may keep sending. Destroying the socket at once could make it miss the
 * response.
 */
const PATIENCE = 1000
/** Node's error code for a request that was not received completely in time. */
const LATE = 'ERR_HTTP_REQUEST_TIMEOUT'

const CLOSED = errorBody(
  'api.closed',
  'This agent is shutting down and did not process the request.',
  'Send it to another agent.',
)

interface ReceptionOptions {
  readonly most?: number
  /**
   * Whether to reject a retryable request by just closing its connection, without an HTTP response.
   */
  readonly isTerse?: boolean
}

export class Reception {
  private readonly isTerse: boolean
  private readonly seats: Seats<Socket>
  /** Bounded by the connection limit. */
  private readonly answers = new Set<ServerResponse>()
  /**
   * Responses queued behind another one on their connection (RFC 9112, 9.3.2). Bounded like those
   * in flight.
   */
  private readonly queued = new Set<ServerResponse>()
  private isOver = false

  /** @param answer handles the admitted requests */
  constructor(
    server: WebServer,
    answer: RequestListener,
    { most = API_CONNECTIONS, isTerse = false }: ReceptionOptions = {},
  ) {
    this.isTerse = isTerse
    this.seats = new Seats(most, (socket) => socket.destroy())
    server.setTimeout(API_SILENCE)
    server.keepAliveTimeout = UNUSED
    // Accept extra connections, so that clients over the limit can receive an error response.
    server.maxConnections = most * 2
    // With HTTPS, `request.socket` is the TLS socket, so track that instead of the TCP socket.
    const arrival = 'setSecureContext' in server ? 'secureConnection' : 'connection'
    server.on(arrival, (socket: Socket) => {
      if (!this.seats.take(socket)) socket.setTimeout(BRIEFLY)
      socket.on('close', () => {
        this.seats.leave(socket)
        // Node emits no `close` for pipelined responses, so their locks and streams would leak.
        for (const response of this.queued)
          if (response.req.socket === socket) response.destroy().emit('close')
      })
    })
    const listener: RequestListener = (request, response) => {
      if (this.admit(request, response)) answer(request, response)
    }
    // `readBody` sends `100 Continue` to clients that wait for it.
    server.on('request', listener).on('checkContinue', listener)
    server.on('clientError', (error, socket) => this.onUnreadable(error, socket))
  }

  /** @returns true if the request may be handled, false if it has been rejected */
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

  /** Closes busy connections after their current response, and idle or new ones immediately. */
  close(): void {
    this.isOver = true
    for (const response of this.answers)
      if (!response.headersSent) response.setHeader('connection', 'close')
    for (const socket of this.seats.free) this.dismiss(socket)
  }

  private onUnreadable(error: NodeJS.ErrnoException, socket: Duplex): void {
    // The client has disconnected or has already received a response.
    if (!socket.writable || error.code === 'ECONNRESET') return
    if (error.code !== LATE) refuseSocket(socket, '400 Bad Request', unreadable(error))
    else if (this.isTerse) hangUp(socket)
    else refuseSocket(socket, '408 Request Timeout', unreadable(error))
  }

  /**
   * Closes with 408, which tells the client that a request in transit may be retried elsewhere (RFC
   * 9110, 15.5.9).
   */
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

/**
 * Writes an error response directly to a socket that has no parsed request.
 * @param status the HTTP status code and reason phrase
 */
function refuseSocket(socket: Duplex, status: string, body: ErrorBody): void {
  const text = JSON.stringify(body)
  const headers = `content-type: application/json\r\ncontent-length: ${Buffer.byteLength(text)}`
  hangUp(socket, `HTTP/1.1 ${status}\r\n${headers}\r\nconnection: close\r\n\r\n${text}`)
}

/** Ends the connection, and destroys it after the linger time. */
function hangUp(socket: Duplex, words = ''): void {
  socket.end(words)
  setTimeout(() => socket.destroy(), PATIENCE).unref()
}
