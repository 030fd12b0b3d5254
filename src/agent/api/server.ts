/** Opens and closes the HTTP API's listeners. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { isLoopback, joinAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import { deferred, within, type Deferred } from '../system/deferred.js'
import { isBoundTo, type ListeningAddress } from '../net/listening-address.js'
import { listenOn, numericHost } from '../net/sockets.js'
import { errorText } from '../../base/thrown.js'
import { listenAtPath, unixPost } from '../net/unix-socket.js'
import type { ApiPlace } from '../configuration/settings.js'
import type { Access } from './access.js'
import { REUSE } from './answer.js'
import type { Certificate } from './certificate.js'
import type { PermittedHosts } from './guard.js'
import { Reception } from './reception.js'
import { errorBody } from './refusal.js'
import { routesOver, type RequestHandler } from './routes.js'
import type { ApiSources } from './sources.js'
import { closePort, closeServer, createServer, type WebServer } from './web-server.js'

export interface Api {
  /** HOST:PORT, or `unix:PATH`. */
  readonly address: Address
  /** Two for `localhost` (IPv4 and IPv6), otherwise one. */
  readonly posts: readonly ListeningAddress[]
  readonly certificate: Certificate | undefined
  /**
   * Rejects new requests, and resolves when those in flight have finished or timed out. Streams
   * stay open.
   */
  retire(): Promise<void>
  /** Resolves once the port is free. */
  close(): Promise<void>
}

/** How long to wait for requests in flight. It exceeds the default timeout of an operation. */
const ANSWERS: Millis = 5000
/** How long a stopping agent keeps its port open to send new clients to another agent. */
const LAST_CALL: Millis = 100

export interface ApiOptions {
  /** Accepted host names, in addition to those of this machine. */
  readonly names?: readonly string[]
  /** Whether non-browser clients may use any host name, unless the API listens on loopback. */
  readonly anyName?: boolean
  /** If undefined, authentication is disabled. */
  readonly access?: Access | undefined
  /** If undefined, the API uses plain HTTP. */
  readonly certificate?: Certificate | undefined
  /**
   * Whether the caller tries another port if this one is taken, even by another `node:cluster`
   * worker.
   */
  readonly isFree?: boolean
}

/**
 * Listens immediately, so that a port conflict is detected early in startup. Requests wait until
 * `sources` resolves.
 *
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openApi(
  place: ApiPlace,
  sources: Promise<ApiSources>,
  options: ApiOptions = {},
): Promise<Api> {
  const { names = [], anyName = false, isFree = false, access, certificate } = options
  if ('path' in place) {
    certificate?.close()
    // Browsers cannot reach a Unix socket, so host names need no check.
    const door = new ApiDoor(sources, undefined, { access })
    const server = door.add()
    await listenAtPath(server, place.path, 'api')
    const posts = [unixPost(server, place.path, 'api')]
    return apiOf(door, { address: `unix:${place.path}`, posts, certificate: undefined })
  }
  const { host, port } = place
  const numeric = await numericHost(host, 'api')
  const own = hostname()
  const known = [...names, host, own, own.split('.')[0] ?? own]
  const boundToLoopback = isLoopback(numeric)
  const hosts = { boundToLoopback, names: known, anyName }
  const door = new ApiDoor(sources, hosts, { access, certificate })
  const server = door.add()
  const bound = await listenOn(server, numeric, port, 'api', isFree || port === 0)
  // `localhost` also listens on ::1. A failure is ignored, because the host may lack IPv6.
  const posts = [postOf(server, numeric, bound)]
  if (host.toLowerCase() === 'localhost' && numeric !== '::1') {
    const twin = door.add()
    await listenOn(twin, '::1', bound, 'api').then(
      () => posts.push(postOf(twin, '::1', bound)),
      () => undefined,
    )
  }
  return apiOf(door, { address: joinAddress(numeric, bound), posts, certificate })
}

function apiOf(door: ApiDoor, place: Omit<Api, 'retire' | 'close'>): Api {
  return { ...place, retire: () => door.retire(), close: () => door.close() }
}

function postOf(server: WebServer, host: string, port: number): ListeningAddress {
  return {
    address: `HTTP ${joinAddress(host, port)} (API)`,
    stands: () => isBoundTo(port, server),
    open: () => listenOn(closePort(server), host, port, 'api'),
  }
}

/** Serves an agent's routes on one or two listeners, which start and stop together. */
class ApiDoor {
  private readonly sources: Promise<ApiSources>
  private readonly hosts: PermittedHosts | undefined
  private readonly guards: Pick<ApiOptions, 'access' | 'certificate'>
  private routes: Promise<RequestHandler> | undefined
  /** The number of requests being handled. */
  private answers = 0
  /** Resolves when no request is in flight. Created when draining starts. */
  private quiet: Deferred<void> | undefined
  /** One or two servers, each with its connection limiter. */
  private readonly servers = new Map<WebServer, Reception>()

  /** @param hosts undefined if no browser can reach the listener */
  constructor(
    sources: Promise<ApiSources>,
    hosts: PermittedHosts | undefined,
    guards: Pick<ApiOptions, 'access' | 'certificate'>,
  ) {
    this.sources = sources
    this.hosts = hosts
    this.guards = guards
  }

  /** Creates the HTTP server for one more address. */
  add(): WebServer {
    const server = this.guards.certificate?.serve() ?? createServer()
    const answer = (request: IncomingMessage, response: ServerResponse): void =>
      void this.answer(request, response)
    this.servers.set(server, new Reception(server, answer))
    return server
  }

  /** Rejects new requests and waits for those in flight. */
  async retire(): Promise<void> {
    this.dismiss()
    if (this.answers > 0) this.quiet ??= deferred()
    await within(Promise.all([this.quiet?.promise, sleep(LAST_CALL)]), ANSWERS)
  }

  async close(): Promise<void> {
    this.dismiss()
    this.guards.certificate?.close()
    this.routes?.then((routes) => routes.close()).catch(() => undefined)
    await Promise.all([...this.servers.keys()].map(closeServer))
  }

  private async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.answers++
    try {
      this.routes ??= this.sources.then((agent) =>
        routesOver(agent, this.hosts, this.guards.access),
      )
      const routes = await this.routes
      // The client may have disconnected while the agent was starting. A lock or stream opened for
      // it now would leak.
      if (!response.destroyed) await routes.handle(request, response)
    } catch (error) {
      fail(request, response, error)
    }
    if (--this.answers === 0) this.quiet?.resolve()
  }

  private dismiss(): void {
    for (const reception of this.servers.values()) reception.close()
  }
}

function fail(request: IncomingMessage, response: ServerResponse, error: unknown): void {
  request.resume()
  if (!response.headersSent)
    response.writeHead(500, { 'keep-alive': REUSE, 'content-type': 'application/json' })
  const body = errorBody('internal', errorText(error), "See the agent's log for details.")
  response.end(JSON.stringify(body))
}
