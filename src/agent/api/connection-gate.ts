/**
 * Limits the API's connections. At the limit, a new connection evicts an idle one. If all are busy,
 * the new client is asked to retry. Requests that Node cannot parse get the usual JSON error body.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { InFlightMap } from '../../base/collections/in-flight-map.ts'
import { ConnectionLimiter } from '../net/connection-limiter.ts'
import { maxHeaderSize, type WebServer } from './web-server.ts'
import { createErrorBody, type ErrorBody } from './error-response.ts'

/** About twice what a 1,000-node cluster needs if every node has a client on this agent. */
export const MAX_API_CONNECTIONS = 2048
/**
 * A connection with no traffic in either direction is closed after this time. It exceeds the
 * duration of any request.
 */
export const API_IDLE_TIMEOUT_MS = 60_000
/** Time that a connection over the limit has to send its request, which is then rejected. */
const OVER_LIMIT_TIMEOUT_MS = 1000
/**
 * Closes idle keep-alive connections. It is much longer than the time advertised in
 * `KEEP_ALIVE_VALUE`, so that the close does not race with a request.
 */
const KEEP_ALIVE_TIMEOUT_MS = 15_000
/**
 * How long a rejected client may keep sending. Destroying the socket at once could make it miss the
 * response.
 */
const LINGER_MS = 1000
/** Node's error code for a request that was not received completely in time. */
const REQUEST_TIMEOUT_CODE = 'ERR_HTTP_REQUEST_TIMEOUT'

const SHUTTING_DOWN_ERROR = createErrorBody(
  'api.closed',
  'This agent is shutting down and did not process the request.',
  'Send it to another agent.',
)

interface ConnectionGateOptions {
  readonly maxConnections?: number
  /**
   * Whether to reject a retryable request by just closing its connection, without an HTTP response.
   */
  readonly closesSilently?: boolean
}

export class ConnectionGate {
  private readonly closesSilently: boolean
  private readonly limiter: ConnectionLimiter<Socket>
  /** Bounded by the connection limit. */
  private readonly inFlight = new InFlightMap<number, ServerResponse>()
  private lastResponseId = 0
  /**
   * Responses queued behind another one on their connection (RFC 9112, 9.3.2). Bounded like those
   * in flight.
   */
  private readonly pipelined = new Set<ServerResponse>()
  private isClosing = false

  /** @param handler handles the admitted requests */
  constructor(
    server: WebServer,
    handler: RequestListener,
    { maxConnections = MAX_API_CONNECTIONS, closesSilently = false }: ConnectionGateOptions = {},
  ) {
    this.closesSilently = closesSilently
    this.limiter = new ConnectionLimiter(maxConnections, (socket) => socket.destroy())
    server.setTimeout(API_IDLE_TIMEOUT_MS)
    server.keepAliveTimeout = KEEP_ALIVE_TIMEOUT_MS
    // Accept extra connections, so that clients over the limit can receive an error response.
    server.maxConnections = maxConnections * 2
    // With HTTPS, `request.socket` is the TLS socket, so track that instead of the TCP socket.
    const connectionEvent = 'setSecureContext' in server ? 'secureConnection' : 'connection'
    server.on(connectionEvent, (socket: Socket) => {
      if (!this.limiter.admit(socket)) socket.setTimeout(OVER_LIMIT_TIMEOUT_MS)
      socket.on('close', () => {
        this.limiter.remove(socket)
        // Otherwise a pipelined response never emits `close`, and its locks and streams leak.
        for (const response of this.pipelined)
          if (response.req.socket === socket) response.destroy()
      })
    })
    const listener: RequestListener = (request, response) => {
      if (this.admit(request, response)) handler(request, response)
    }
    // `readBody` sends `100 Continue` to clients that wait for it.
    server.on('request', listener).on('checkContinue', listener)
    server.on('clientError', (error: Error, socket: Duplex) =>
      this.handleClientError(error, socket),
    )
  }

  /** @returns true if the request may be handled, false if it has been rejected */
  private admit({ socket }: IncomingMessage, response: ServerResponse): boolean {
    const hasSlot = !this.isClosing && this.limiter.setState(socket, 'busy')
    if (this.isClosing || (!hasSlot && this.closesSilently)) {
      this.closeRetryably(socket)
      return false
    }
    if (!hasSlot) {
      const body = createErrorBody(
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
    const id = ++this.lastResponseId
    this.inFlight.set(id, response)
    if (response.socket === null)
      this.pipelined.add(response.once('socket', () => this.pipelined.delete(response)))
    response.on('close', () => {
      this.pipelined.delete(response)
      this.inFlight.delete(id)
      this.limiter.setState(socket, 'idle')
      if (this.isClosing) this.closeRetryably(socket)
    })
    return true
  }

  /** Closes busy connections after their current response, and idle or new ones immediately. */
  close(): void {
    this.isClosing = true
    for (const response of this.inFlight.values())
      if (!response.headersSent) response.setHeader('connection', 'close')
    for (const socket of this.limiter.idleConnections) this.closeRetryably(socket)
  }

  private handleClientError(error: NodeJS.ErrnoException, socket: Duplex): void {
    // The client has disconnected or has already received a response.
    if (!socket.writable || error.code === 'ECONNRESET') return
    if (error.code !== REQUEST_TIMEOUT_CODE)
      sendRawError(socket, '400 Bad Request', describeClientError(error))
    else if (this.closesSilently) closeSocket(socket)
    else sendRawError(socket, '408 Request Timeout', describeClientError(error))
  }

  /**
   * Closes with 408, which tells the client that a request in transit may be retried elsewhere (RFC
   * 9110, 15.5.9).
   */
  private closeRetryably(socket: Socket): void {
    if (!socket.writable) return
    if (this.closesSilently) closeSocket(socket)
    else sendRawError(socket, '408 Request Timeout', SHUTTING_DOWN_ERROR)
  }
}

function describeClientError({ code }: NodeJS.ErrnoException): ErrorBody {
  if (code === REQUEST_TIMEOUT_CODE)
    return createErrorBody(
      'request.unreadable',
      'Timed out reading the request.',
      'Retry the request.',
    )
  if (code !== 'HPE_HEADER_OVERFLOW')
    return createErrorBody(
      'request.unreadable',
      'Malformed HTTP request.',
      'Send a valid HTTP/1.1 request.',
    )
  const message = `The request path and headers exceed the limit of ${maxHeaderSize} bytes.`
  const next =
    'Shorten them. To access a row with a very long key, use a batch: POST /v1/kv/KEYSPACE.'
  return createErrorBody('request.too-long', message, next)
}

/**
 * Writes an error response directly to a socket that has no parsed request.
 * @param status the HTTP status code and reason phrase
 */
function sendRawError(socket: Duplex, status: string, body: ErrorBody): void {
  const text = JSON.stringify(body)
  const headers = `content-type: application/json\r\ncontent-length: ${Buffer.byteLength(text)}`
  closeSocket(socket, `HTTP/1.1 ${status}\r\n${headers}\r\nconnection: close\r\n\r\n${text}`)
}

/** Ends the connection, and destroys it after the linger time. */
function closeSocket(socket: Duplex, finalText = ''): void {
  socket.end(finalText)
  // oxlint-disable-next-line murmur/scoped -- hot path: once per rejected connection
  setTimeout(() => socket.destroy(), LINGER_MS).unref()
}
