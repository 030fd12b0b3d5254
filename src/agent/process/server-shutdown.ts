/**
 * Shuts down the application's HTTP server gracefully before the agent stops, because request
 * handlers may depend on the agent's locks, leaderships and shards.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, Server, type AddressInfo, type Socket } from 'node:net'
// oxlint-disable-next-line murmur/scoped -- awaited by the shutdown of the application's server
import { setImmediate as yieldToEventLoop, setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.ts'
import { monotonic } from '../system/clock.ts'

const POLL_INTERVAL_MS: Millis = 100
/**
 * How long to wait for the first request on a new connection. Browsers open some that they never
 * use.
 */
const FIRST_REQUEST_WAIT_MS: Millis = 1000
const ACCEPT_DRAIN_TIMEOUT_MS: Millis = 1000
/**
 * Caps the wait for an idle keep-alive connection, which a server behind a load balancer may keep
 * for minutes.
 */
const MAX_IDLE_WAIT_MS: Millis = 5000

/**
 * The required subset of `http.Server` and `https.Server`. Express returns one from `listen`, and
 * Fastify exposes it as `server`.
 */
export interface HttpServer {
  prependListener(
    event: 'request',
    listener: (request: IncomingMessage, response: ServerResponse) => void,
  ): unknown
  on(event: 'connection', listener: (socket: Socket) => void): unknown
  once(event: 'listening', listener: () => void): unknown
  address(): AddressInfo | string | null
  close(): unknown
  closeIdleConnections(): void
  /** The keep-alive timeout that the server advertises to clients. */
  readonly keepAliveTimeout?: Millis
}

/**
 * Catches JavaScript callers that pass something else, such as an Express app, which would break
 * shutdown on a signal.
 *
 * @throws {TypeError} if the argument is not a server
 */
export function checkServer(server: HttpServer): void {
  const hasMethod = (name: keyof HttpServer): boolean =>
    typeof Reflect.get(server, name) === 'function'
  if (!hasMethod('prependListener') || !hasMethod('close') || !hasMethod('closeIdleConnections'))
    throw new TypeError(
      'The option `server` must be an HTTP server, as returned by `http.createServer` or `app.listen`.',
    )
}

/**
 * Tracks a server's connections, so that it can shut down without failing requests. `server.close`
 * would break a connection on which a request is just arriving. Instead, each connection ends with
 * a `Connection: close` response, or when its keep-alive time is over. Only a connection that the
 * kernel has not handed over yet can still be reset.
 *
 * @returns a function that closes the server, and resolves after the last response
 */
export function prepareGracefulShutdown(server: HttpServer): () => Promise<void> {
  /**
   * Bounded by the server's connections. Grouped by socket, because Node emits no `close` for a
   * pipelined response when its socket closes.
   */
  const inFlight = new Map<Socket, Set<ServerResponse>>()
  /**
   * The time until which each connection may still receive a request. Bounded by the server's
   * connections.
   */
  const reusableUntil = new Map<Socket, Millis>()
  let isClosing = false
  const expectRequestsFor = (socket: Socket, time: Millis): void => {
    if (socket.destroyed) return
    if (!reusableUntil.has(socket))
      socket.once('close', () => {
        reusableUntil.delete(socket)
        inFlight.delete(socket)
      })
    reusableUntil.set(socket, monotonic() + time)
  }
  server.on('connection', (socket) => expectRequestsFor(socket, FIRST_REQUEST_WAIT_MS))
  server.prependListener('request', ({ headers, socket }, response) => {
    if (isClosing) closeAfterResponse(response)
    // Do not wait for event streams, which never end. A client that also accepts another type may
    // get an ordinary response.
    if (/^text\/event-stream[^,]*$/.test(headers.accept ?? '')) return
    if (socket.destroyed) return
    expectRequestsFor(socket, 0)
    const responses = inFlight.get(socket) ?? new Set()
    inFlight.set(socket, responses.add(response))
    response.once('close', () => {
      responses.delete(response)
      if (responses.size === 0) inFlight.delete(socket)
      const { keepAliveTimeout = 0 } = server
      // In Node, 0 means no limit.
      expectRequestsFor(
        socket,
        keepAliveTimeout === 0 ? MAX_IDLE_WAIT_MS : Math.min(keepAliveTimeout, MAX_IDLE_WAIT_MS),
      )
    })
  })
  return async () => {
    const stopped = stopListening(server)
    isClosing = true
    for (const responses of inFlight.values()) responses.forEach(closeAfterResponse)
    await stopped
    while (inFlight.size > 0 || [...reusableUntil.values()].some((end) => end > monotonic())) {
      await sleep(POLL_INTERVAL_MS)
      // After a process pause, read pending requests before treating connections as idle.
      await yieldToEventLoop()
    }
    server.closeIdleConnections()
  }
}

/**
 * Stops listening, and leaves existing connections open. Closing the port resets connections in the
 * accept queue, and Node accepts only one per tick. So the backlog is first shrunk to 1 and
 * drained. The kernel ignores further clients, which retry after a second and are then refused.
 */
async function stopListening(server: HttpServer): Promise<void> {
  if (!(server instanceof Server)) return void server.close()
  let accepted = 0
  const drainServer = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    accepted++
    server.emit('connection', socket)
  })
  drainServer.on('error', () => undefined)
  try {
    // Listening on the same handle again changes only the backlog.
    drainServer.listen(server, 1)
  } catch {
    // The server is not listening, or another process accepts for it, as with `node:cluster`.
  }
  const deadline = monotonic() + ACCEPT_DRAIN_TIMEOUT_MS
  await yieldToEventLoop()
  let before: number
  do {
    before = accepted
    await yieldToEventLoop()
  } while (accepted > before && monotonic() < deadline)
  Server.prototype.close.call(server)
}

/** Makes the client send its next request elsewhere, not on a connection that is about to close. */
function closeAfterResponse(response: ServerResponse): void {
  if (!response.headersSent) response.setHeader('connection', 'close')
}
