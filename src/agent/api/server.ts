/** Opens and closes the HTTP API's listeners. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { hostname } from 'node:os'
// oxlint-disable-next-line murmur/scoped -- awaited by a graceful stop
import { setTimeout as sleep } from 'node:timers/promises'
import { isLoopback, joinAddress } from '../../base/address.ts'
import type { Address, Millis } from '../../base/machine.ts'
import { deferred, within, type Deferred } from '../system/deferred.ts'
import { isBoundTo, type ListeningAddress } from '../net/listening-address.ts'
import { listenTcp, resolveHost } from '../net/sockets.ts'
import { errorMessage } from '../../base/text/error-details.ts'
import { listenAtPath, createUnixListener } from '../net/unix-socket.ts'
import type { ApiListenAddress } from '../configuration/settings.ts'
import type { AccessRules, Certificate } from './api-security.ts'
import { KEEP_ALIVE_VALUE } from './http-response.ts'
import type { PermittedHosts } from './origin-check.ts'
import { ConnectionGate } from './connection-gate.ts'
import { trackTcpSockets } from './connection-reset.ts'
import { createErrorBody } from './error-response.ts'
import { createRouter, type RequestHandler } from './router.ts'
import type { AgentSources } from '../feature.ts'
import { closePort, closeServer, createServer, type WebServer } from './web-server.ts'

export interface Api {
  /** HOST:PORT, or `unix:PATH`. */
  readonly address: Address
  /** Two for `localhost` (IPv4 and IPv6), otherwise one. */
  readonly listeners: readonly ListeningAddress[]
  readonly certificate: Certificate | undefined
  /** Whether the agent chose the port: the default, or the next that was free. */
  readonly hasChosenPort: boolean
  /**
   * Rejects new requests, and resolves when those in flight have finished or timed out. Streams
   * stay open.
   */
  drain(): Promise<void>
  /** Resolves once the port is free. */
  close(): Promise<void>
}

/** How long to wait for requests in flight. It exceeds the default timeout of an operation. */
const DRAIN_TIMEOUT_MS: Millis = 5000
/** How long a stopping agent keeps its port open to send new clients to another agent. */
const MIN_DRAIN_MS: Millis = 100

export interface ApiOptions extends AccessRules {
  /** Accepted host names, in addition to those of this machine. */
  readonly names?: readonly string[]
  /** Whether non-browser clients may use any host name, unless the API listens on loopback. */
  readonly anyName?: boolean
  /** If undefined, the API uses plain HTTP. */
  readonly certificate?: Certificate | undefined
  /**
   * Whether the caller tries another port if this one is taken, even by another `node:cluster`
   * worker.
   */
  readonly mayChangePort?: boolean
}

/**
 * Listens immediately, so that a port conflict is detected early in startup. Requests wait until
 * `sources` resolves.
 *
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openApi(
  listenAddress: ApiListenAddress,
  sources: Promise<AgentSources>,
  options: ApiOptions = {},
): Promise<Api> {
  const { names = [], anyName = false, mayChangePort = false, certificate } = options
  const { access, checksUsers } = options
  if ('path' in listenAddress) {
    certificate?.close()
    // Browsers cannot reach a Unix socket, so host names need no check. Its mode selects the users.
    const apiServer = new ApiServer(sources, undefined, { access })
    const server = apiServer.addServer()
    await listenAtPath(server, listenAddress.path, 'api')
    const listeners = [createUnixListener(server, listenAddress.path, 'api')]
    return createApiHandle(apiServer, {
      address: `unix:${listenAddress.path}`,
      listeners,
      certificate: undefined,
      hasChosenPort: false,
    })
  }
  const { host, port } = listenAddress
  const ip = await resolveHost(host, 'api')
  const localHostname = hostname()
  const knownNames = [...names, host, localHostname, localHostname.split('.')[0] ?? localHostname]
  const boundToLoopback = isLoopback(ip)
  const hosts = { boundToLoopback, names: knownNames, anyName }
  const apiServer = new ApiServer(sources, hosts, { access, checksUsers, certificate })
  const server = apiServer.addServer()
  const boundPort = await listenTcp(server, ip, port, 'api', mayChangePort || port === 0)
  // `localhost` also listens on ::1. A failure is ignored, because the host may lack IPv6.
  const listeners = [describeListener(server, ip, boundPort)]
  if (host.toLowerCase() === 'localhost' && ip !== '::1') {
    const ipv6Server = apiServer.addServer()
    await listenTcp(ipv6Server, '::1', boundPort, 'api').then(
      () => listeners.push(describeListener(ipv6Server, '::1', boundPort)),
      () => undefined,
    )
  }
  return createApiHandle(apiServer, {
    address: joinAddress(ip, boundPort),
    listeners,
    certificate,
    hasChosenPort: mayChangePort,
  })
}

function createApiHandle(apiServer: ApiServer, details: Omit<Api, 'drain' | 'close'>): Api {
  return { ...details, drain: () => apiServer.drain(), close: () => apiServer.close() }
}

function describeListener(server: WebServer, host: string, port: number): ListeningAddress {
  return {
    address: `HTTP ${joinAddress(host, port)} (API)`,
    isListening: () => isBoundTo(port, server),
    reopen: () => listenTcp(closePort(server), host, port, 'api'),
  }
}

/** Serves an agent's routes on one or two listeners, which start and stop together. */
class ApiServer {
  private readonly sources: Promise<AgentSources>
  private readonly hosts: PermittedHosts | undefined
  private readonly security: Pick<ApiOptions, keyof AccessRules | 'certificate'>
  private routes: Promise<RequestHandler> | undefined
  /** The value of `routes`, once it has resolved. */
  private router: RequestHandler | undefined
  /** The number of requests being handled. */
  private inFlight = 0
  /** Resolves when no request is in flight. Created when draining starts. */
  private drained: Deferred<void> | undefined
  /** One or two servers, each with its connection limiter. */
  private readonly servers = new Map<WebServer, ConnectionGate>()

  /** @param hosts undefined if no browser can reach the listener */
  constructor(
    sources: Promise<AgentSources>,
    hosts: PermittedHosts | undefined,
    security: Pick<ApiOptions, keyof AccessRules | 'certificate'>,
  ) {
    this.sources = sources
    this.hosts = hosts
    this.security = security
  }

  /** Creates the HTTP server for one more address. */
  addServer(): WebServer {
    const server = this.security.certificate?.createServer() ?? createServer()
    if (this.security.certificate !== undefined) trackTcpSockets(server)
    const handler = (request: IncomingMessage, response: ServerResponse): void =>
      void this.handleRequest(request, response)
    this.servers.set(server, new ConnectionGate(server, handler))
    return server
  }

  /** Rejects new requests and waits for those in flight. */
  async drain(): Promise<void> {
    this.stopAdmitting()
    if (this.inFlight > 0) this.drained ??= deferred()
    await within(Promise.all([this.drained?.promise, sleep(MIN_DRAIN_MS)]), DRAIN_TIMEOUT_MS)
  }

  async close(): Promise<void> {
    this.stopAdmitting()
    this.security.certificate?.close()
    this.routes?.then((routes) => routes.close()).catch(() => undefined)
    await Promise.all([...this.servers.keys()].map(closeServer))
  }

  private async handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.inFlight++
    try {
      this.routes ??= this.sources.then((agent) => createRouter(agent, this.hosts, this.security))
      const routes = (this.router ??= await this.routes)
      // The client may have disconnected while the agent was starting. A lock or stream opened for
      // it now would leak.
      if (!response.destroyed) await routes.handle(request, response)
    } catch (error) {
      sendInternalError(request, response, error)
    }
    if (--this.inFlight === 0) this.drained?.resolve()
  }

  private stopAdmitting(): void {
    for (const gate of this.servers.values()) gate.close()
  }
}

function sendInternalError(
  request: IncomingMessage,
  response: ServerResponse,
  error: unknown,
): void {
  request.resume()
  if (!response.headersSent)
    response.writeHead(500, { 'keep-alive': KEEP_ALIVE_VALUE, 'content-type': 'application/json' })
  const body = createErrorBody('internal', errorMessage(error), "See the agent's log for details.")
  response.end(JSON.stringify(body))
}
