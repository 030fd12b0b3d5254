/**
 * Lets an HTTP server of the program answer its last requests before its agent stops. Their handlers may need what the
 * agent leads, holds and shares.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, Server, type AddressInfo, type Socket } from 'node:net'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'
import { monotonic } from '../system/clock.js'

/** Between two looks at what is still open. */
const SETTLE: Millis = 100
/** The first request on a new connection has arrived by then. Browsers also open some that they may never use. */
const FIRST: Millis = 1000
/** The longest wait until all connections are accepted. */
const ACCEPTED: Millis = 1000
/** The longest wait for a connection without a request: a server behind a balancer may keep them for minutes. */
const UNUSED: Millis = 5000

/** What is needed of `http.Server` and `https.Server`; Express returns one from `listen`, Fastify has it as `server`. */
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
  /** How long clients may send another request on a connection: an answer tells them. */
  readonly keepAliveTimeout?: Millis
}

/**
 * A program in JavaScript may hand in something else, such as the application of Express: at a signal its agent would not
 * stop.
 *
 * @throws {TypeError} where it is no server
 */
export function checkServer(server: HttpServer): void {
  const has = (name: keyof HttpServer): boolean => typeof Reflect.get(server, name) === 'function'
  if (!has('prependListener') || !has('close') || !has('closeIdleConnections'))
    throw new TypeError(
      'The option `server` must be an HTTP server, as returned by `http.createServer` or `app.listen`.',
    )
}

/**
 * Clients need not ask twice, except where the system resets a connection that was not accepted yet. `server.close` would
 * break connections on which a request is just arriving. So each connection ends with an answer that says so, or once the
 * time is over in which its client may use it.
 *
 * @returns closes the server, and resolves once the last request is answered
 */
export function lastRequestsOf(server: HttpServer): () => Promise<void> {
  /**
   * Answers under way, by connection; bounded by the connections that the server takes. Node tells no end of an answer
   * that waits behind another one when its connection closes.
   */
  const open = new Map<Socket, Set<ServerResponse>>()
  /** Until when a request may come on a connection; bounded likewise. */
  const usable = new Map<Socket, Millis>()
  let isClosing = false
  const keep = (socket: Socket, time: Millis): void => {
    if (socket.destroyed) return
    if (!usable.has(socket))
      socket.once('close', () => {
        usable.delete(socket)
        open.delete(socket)
      })
    usable.set(socket, monotonic() + time)
  }
  server.on('connection', (socket) => keep(socket, FIRST))
  server.prependListener('request', ({ headers, socket }, response) => {
    if (isClosing) endConnection(response)
    // A stream of events has no end to wait for. A client that names another type too may get an ordinary answer.
    if (/^text\/event-stream[^,]*$/.test(headers.accept ?? '')) return
    if (socket.destroyed) return
    keep(socket, 0)
    const answers = open.get(socket) ?? new Set()
    open.set(socket, answers.add(response))
    response.once('close', () => {
      answers.delete(response)
      if (answers.size === 0) open.delete(socket)
      const { keepAliveTimeout = 0 } = server
      // Node takes 0 for no limit.
      keep(socket, keepAliveTimeout === 0 ? UNUSED : Math.min(keepAliveTimeout, UNUSED))
    })
  })
  return async () => {
    const stopped = stopListening(server)
    isClosing = true
    for (const answers of open.values()) answers.forEach(endConnection)
    await stopped
    while (open.size > 0 || [...usable.values()].some((end) => end > monotonic())) {
      await sleep(SETTLE)
      // After a standstill, requests that have arrived are read before connections count as unused.
      await turn()
    }
    server.closeIdleConnections()
  }
}

/**
 * Lets new connections go elsewhere, and leaves the others open. The system resets connections that wait to be accepted, and a turn
 * of the event loop accepts only one. So hardly any may wait from now on: the system ignores further clients, which try again
 * after a second, and are refused.
 */
async function stopListening(server: HttpServer): Promise<void> {
  if (!(server instanceof Server)) return void server.close()
  let accepted = 0
  const last = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    accepted++
    server.emit('connection', socket)
  })
  last.on('error', () => undefined)
  try {
    // To listen at the same handle again only changes how many may wait.
    last.listen(server, 1)
  } catch {
    // It does not listen, or another process accepts for it, as with `node:cluster`.
  }
  const latest = monotonic() + ACCEPTED
  await turn()
  let before: number
  do {
    before = accepted
    await turn()
  } while (accepted > before && monotonic() < latest)
  Server.prototype.close.call(server)
}

/** The client sends its next request elsewhere, instead of into a connection that closes at that moment. */
function endConnection(response: ServerResponse): void {
  if (!response.headersSent) response.setHeader('connection', 'close')
}
