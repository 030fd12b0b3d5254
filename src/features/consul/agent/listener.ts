/**
 * The listener for the Consul-compatible API. It needs its own port, because the agent's API also
 * has `/v1/kv`.
 *
 * Patroni retries only after status 500 or a broken connection. Its Consul libraries recognize 400,
 * 401, 403, 404 and 5xx, and python3-consul treats any other error status, such as 408, as success.
 * Retryable requests are therefore rejected by closing the connection, and invalid ones with 400.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import { hostname } from 'node:os'
import { isLoopback, joinAddress } from '../../../base/address.js'
import type { Address } from '../../../base/machine.js'
import type { Role } from '../../../client/route-declaration.js'
import { redactSecrets } from '../../../base/secrets.js'
import {
  auditRequest,
  hasMisplacedToken,
  MISPLACED_TOKEN_MESSAGE,
} from '../../../agent/api/audit.js'
import { HttpResponse, REQUEST_ID_HEADER, sendResponse } from '../../../agent/api/http-response.js'
import { createRequestIdGenerator } from '../../../agent/api/request-id.js'
import { textResponse } from './call.js'
import type { AccessControl } from '../../../agent/api/api-security.js'
import { readBody } from '../../../agent/api/body.js'
import { checkHostAndOrigin } from '../../../agent/api/origin-check.js'
import { API_IDLE_TIMEOUT_MS, ConnectionGate } from '../../../agent/api/connection-gate.js'
import { closePort, closeServer, createServer } from '../../../agent/api/web-server.js'
import { machineClock, wallTime } from '../../../agent/system/clock.js'
import type { Finding } from '../../../cluster/reports/finding.js'
import { createSystemRandom } from '../../../agent/system/entropy.js'
import { errorMessage } from '../../../base/error-details.js'
import type { AgentLocks } from '../../locks/agent/locks.js'
import type { ServiceSources } from '../../services/agent/services.js'
import { isBoundTo } from '../../../agent/net/listening-address.js'
import { listenTcp, resolveHost } from '../../../agent/net/sockets.js'
import { handleConsulCall } from './kv-session-handlers.js'
import { MAX_BLOCKING_WAIT_MS } from './catalogue-routes.js'
import { isServiceUpdate } from './discovery.js'
import { ConsulStore } from './consul-store.js'
import { checkStoreCapacity } from './capacity.js'
import { findUnwritableDatabases } from './unwritable.js'
import { NO_WAIT, type Scope } from '../../../agent/system/scope.js'
import type { Host, FeatureState } from '../../../agent/feature.js'

export interface ConsulListener extends FeatureState {
  readonly address: Address
  /**
   * Findings about databases that accept no writes. Empty before the first request.
   * @param outage why the store is unavailable
   */
  findUnwritableDatabases(outage: Finding<string> | undefined): Finding[]
}

/** What the listener needs of its agent. */
export interface ConsulSources {
  readonly host: Pick<Host, 'sources' | 'log' | 'findings' | 'emit'>
  readonly locks: Pick<AgentLocks, 'read' | 'write'>
  readonly services: ServiceSources
}

const SETTING = 'consul'
/**
 * Matches the request with which Patroni reads all keys of its database. Captures the key prefix.
 */
const DATABASE_READ_PATTERN = /^\/v1\/kv\/([\w./-]+\/)\?(?:.*&)?recurse/
const REGISTRATION_PATTERN = /^PUT \/v1\/agent\/service\/(register$|deregister\/)/
/** Limit on the databases that are remembered from such requests. */
const MAX_REQUESTED_FOLDERS = 64

/**
 * Serves the API until the scope closes.
 *
 * @param sources resolves when the agent has started; requests wait for it
 * @param access undefined if authentication is disabled
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openConsul(
  scope: Scope,
  bindAddress: { readonly host: string; readonly port: number },
  sources: Promise<ConsulSources>,
  access: AccessControl | undefined,
): Promise<ConsulListener> {
  const host = await resolveHost(bindAddress.host, SETTING)
  const permittedHosts = {
    boundToLoopback: isLoopback(host),
    names: [bindAddress.host, hostname()],
    anyName: true,
  }
  let store: ConsulStore | undefined
  const requestedFolders = new Set<string>()
  let hasWarned = false
  const generateRequestId = createRequestIdGenerator()

  const handleRequest = async (
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<HttpResponse> => {
    const { url: target = '', headers } = request
    const method = getEffectiveMethod(request)
    const originError = checkHostAndOrigin(
      { method, host: headers.host, origin: headers.origin },
      permittedHosts,
    )
    if (originError !== undefined) return new HttpResponse(403, originError)
    const url = new URL(target, 'http://agent')
    copyTokenToAuthorization(request, url)
    const grant = access?.getGrant(request)
    const mayRegister = access === undefined || grant?.roles.includes('operate') === true
    // Patroni treats any rejection as an outage, so its registrations are admitted with the role
    // `rows`, and then ignored with a warning.
    const isIgnored =
      !mayRegister &&
      isFromPatroni(request) &&
      REGISTRATION_PATTERN.test(`${method} ${url.pathname}`)
    const authorization = access?.admit(
      request,
      response,
      isIgnored ? 'rows' : getRequiredRole(method, url.pathname),
    )
    if (authorization instanceof HttpResponse)
      return new HttpResponse(403, `Permission denied: ${getBodyText(authorization)}`)
    const body = await readBody(request, response)
    if (body instanceof HttpResponse) return new HttpResponse(400, getBodyText(body))
    const agent = await sources
    store ??= createStore(scope.child(NO_WAIT), agent, address, access !== undefined)
    const [, folder] = DATABASE_READ_PATTERN.exec(target) ?? []
    if (folder !== undefined && requestedFolders.size < MAX_REQUESTED_FOLDERS)
      requestedFolders.add(folder)
    const warn = (message: string): void => agent.host.log.say('warn', message)
    if (isIgnored) {
      if (!hasWarned)
        warn(
          `Ignoring service registrations from ${grant?.name}: its API token lacks the role operate.`,
        )
      hasWarned = true
      return new HttpResponse(200, '')
    }
    // A blocking query is silent for longer than the idle timeout. Node restores that timeout for
    // the connection's next request.
    if (url.searchParams.has('index'))
      request.socket.setTimeout(MAX_BLOCKING_WAIT_MS + API_IDLE_TIMEOUT_MS)
    // oxlint-disable-next-line murmur/scoped -- hot path: once per request
    const disconnected = new AbortController()
    response.once('close', () => {
      if (!response.writableFinished) disconnected.abort()
    })
    const { pathname: path, searchParams: query } = url
    // Only the role `rows` can read keys, so they may hold anything.
    const isVisibleChange = method !== 'GET' && !path.startsWith('/v1/kv/')
    const bodyText = isVisibleChange ? Buffer.from(body).toString() : ''
    const publicTarget = `${path}${formatPublicQuery(query)}`
    const result =
      isVisibleChange && hasMisplacedToken(publicTarget, bodyText)
        ? textResponse(400, MISPLACED_TOKEN_MESSAGE)
        : await handleConsulCall(
            { method, path, query, body, signal: disconnected.signal },
            store,
            { ...agent.services, warn },
            () => agent.host.sources.record()?.record,
          )
    if (authorization !== undefined && isServiceUpdate(method, path) && !isHeartbeat(path)) {
      const requestId = generateRequestId()
      response.setHeader(REQUEST_ID_HEADER, requestId)
      const audited = { by: authorization, request: `${method} ${publicTarget}`, requestId }
      auditRequest(agent.host.sources, { ...audited, wish: bodyText, status: result.status })
    }
    return result
  }

  const listener: RequestListener = (request, response) =>
    void handleRequest(request, response)
      .catch((error: unknown) => new HttpResponse(500, redactSecrets(errorMessage(error))))
      .then((result) => sendResponse(result, request, response))
  const server = createServer()
  const gate = new ConnectionGate(server, listener, { closesSilently: true })
  const port = await listenTcp(server, host, bindAddress.port, SETTING)
  scope.deferTask(() => {
    gate.close()
    return closeServer(server)
  })
  const address = joinAddress(host, port)
  const listeningAddress = {
    address: `HTTP ${address} (Consul API)`,
    isListening: () => isBoundTo(port, server),
    reopen: () => listenTcp(closePort(server), host, port, SETTING),
  }
  return {
    address,
    listeners: [listeningAddress],
    findUnwritableDatabases: (outage) =>
      store === undefined ? [] : findUnwritableDatabases(store, requestedFolders, outage),
  }
}

/**
 * With Debian's python3-consul, Patroni deregisters services by GET, so that is treated as PUT.
 * Other GET requests must not change state, because any web page can trigger them.
 */
function getEffectiveMethod(request: IncomingMessage): string {
  const { method = '', url = '' } = request
  return isFromPatroni(request) && url.startsWith('/v1/agent/service/deregister/') ? 'PUT' : method
}

/** Services send these every few seconds, so they are not audited. */
function isHeartbeat(path: string): boolean {
  return /^\/v1\/agent\/check\/(pass|warn|fail|update)\//.test(path)
}

/** Formats the query with its question mark, and without the API token. */
function formatPublicQuery(query: URLSearchParams): string {
  const parameters = new URLSearchParams([...query].filter(([name]) => name !== 'token'))
  return parameters.size === 0 ? '' : `?${parameters.toString()}`
}

function isFromPatroni({ headers }: IncomingMessage): boolean {
  return headers['user-agent']?.startsWith('Patroni/') === true
}

function getRequiredRole(method: string, path: string): Role {
  // Reading the catalogue needs only `read`. Patroni's keys need `rows`.
  if (method === 'GET' && !path.startsWith('/v1/kv/')) return 'read'
  return isServiceUpdate(method, path) ? 'operate' : 'rows'
}

/**
 * Called on the first request, so that an agent without a Patroni never has to follow the store.
 */
function createStore(
  scope: Scope,
  { host, locks }: ConsulSources,
  address: Address,
  requiresToken: boolean,
): ConsulStore {
  const { sources, log, findings } = host
  const generator = createSystemRandom()
  return new ConsulStore({
    scope,
    locks,
    clock: machineClock,
    wall: wallTime,
    self: sources.journal.localNode.hostId,
    random: () => generator.between(0, 1),
    onExpired: (name) =>
      log.say('warn', `The Consul session of ${name} expired: it was not renewed within its TTL.`),
    onChange: (document, size) => {
      const finding = checkStoreCapacity(document, size, address, requiresToken)
      if (finding === undefined) findings.clear('databases.full')
      else findings.report(finding)
    },
    onPrimary: ({ namespace = '', database, primary, since }, before) =>
      host.emit('database.primary', {
        namespace,
        database,
        primary,
        before: before?.primary ?? null,
        since: new Date(since).toISOString(),
        silentSince: before?.heard ? new Date(before.heard).toISOString() : null,
      }),
  })
}

/**
 * Consul clients send the token in `X-Consul-Token` or `?token=`, but access control reads
 * `Authorization`.
 */
function copyTokenToAuthorization({ headers }: IncomingMessage, { searchParams }: URL): void {
  const token = headers['x-consul-token'] ?? searchParams.get('token')
  if (token !== null && token !== '') headers.authorization ??= `Bearer ${String(token)}`
}

function getBodyText({ body }: HttpResponse): string {
  return typeof body === 'string' ? body : JSON.stringify(body)
}
