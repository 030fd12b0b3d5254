/** The server of the API. */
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
  /** The addresses at which it listens: two for `localhost`, else one. */
  readonly posts: readonly ListeningAddress[]
  readonly certificate: Certificate | undefined
  /**
   * Refuses further requests, and resolves once those before are answered, or have had their time.
   * Streams go on.
   */
  retire(): Promise<void>
  /** Resolves once the port is free. */
  close(): Promise<void>
}

/** Longest that answers are waited for: an operation lasts less where its client says nothing else. */
const ANSWERS: Millis = 5000
/** How long an agent that stops still tells new clients to ask another one, before its port is closed. */
const LAST_CALL: Millis = 100

export interface ApiOptions {
  /** Names by which the API may be asked, beside those of this host. */
  readonly names?: readonly string[]
  /** Whether programs, unlike pages, may ask by any other name too, unless the API listens on loopback. */
  readonly anyName?: boolean
  /** Without it no token is asked for. */
  readonly access?: Access | undefined
  /** Without it the API speaks plain HTTP. */
  readonly certificate?: Certificate | undefined
  /** Whether another port is tried where this one is taken, also by another worker of `node:cluster`. */
  readonly isFree?: boolean
}

/**
 * Listens at once, so that a port that is taken shows before anything else was done; requests wait
 * for `sources`.
 *
 * @throws {OperatorError} when the address cannot be bound
 */
export async function openApi(
  place: ApiPlace,
  sources: Promise<ApiSources>,
  options: ApiOptions = {},
): Promise<Api> {
  const { names = [], anyName = false, isFree = false, access, certificate } = options
  if ('path' in place) {
    certificate?.close()
    // No browser reaches a Unix socket, so there are no names of hosts to check.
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
  // The name stands for two addresses; a host without IPv6 has only the one.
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

/** The routes of one agent behind one port or two, which begin and end together. */
class ApiDoor {
  private readonly sources: Promise<ApiSources>
  private readonly hosts: PermittedHosts | undefined
  private readonly guards: Pick<ApiOptions, 'access' | 'certificate'>
  private routes: Promise<RequestHandler> | undefined
  /** Answers under way. */
  private answers = 0
  /** Resolves once there are none any more; undefined as long as nobody waits for that. */
  private quiet: Deferred<void> | undefined
  /** Servers, each with what bounds its connections; one or two. */
  private readonly servers = new Map<WebServer, Reception>()

  /** @param hosts undefined where no browser comes */
  constructor(
    sources: Promise<ApiSources>,
    hosts: PermittedHosts | undefined,
    guards: Pick<ApiOptions, 'access' | 'certificate'>,
  ) {
    this.sources = sources
    this.hosts = hosts
    this.guards = guards
  }

  /** Makes the server for one more address. */
  add(): WebServer {
    const server = this.guards.certificate?.serve() ?? createServer()
    const answer = (request: IncomingMessage, response: ServerResponse): void =>
      void this.answer(request, response)
    this.servers.set(server, new Reception(server, answer))
    return server
  }

  /** @see Api.retire */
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
      // Its client may have gone while the agent started: nothing would end the lock or stream that it asked for.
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
