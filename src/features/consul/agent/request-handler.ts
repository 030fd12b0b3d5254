/**
 * Authorizes, serves and audits the requests to the Consul-compatible API.
 *
 * Patroni retries only after status 500 or a broken connection. Its Consul libraries recognize 400,
 * 401, 403, 404 and 5xx, and python3-consul treats any other error status, such as 408, as success.
 * Invalid requests are therefore rejected with 400.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AccessRole } from '../../../client/api/route-declaration.ts'
import {
  auditRequest,
  hasMisplacedToken,
  MISPLACED_TOKEN_MESSAGE,
} from '../../../agent/api/audit.ts'
import { HttpResponse, REQUEST_ID_HEADER } from '../../../agent/api/http-response.ts'
import { createRequestIdGenerator } from '../../../agent/api/request-id.ts'
import { textResponse } from './call.ts'
import type { AccessRules } from '../../../agent/api/api-security.ts'
import { readBody } from '../../../agent/api/body.ts'
import {
  checkHostAndOrigin,
  getRequestHead,
  type PermittedHosts,
} from '../../../agent/api/origin-check.ts'
import { isOwner, mayReadPrivateTexts, otherUserResponse } from '../../../agent/api/user-check.ts'
import { API_IDLE_TIMEOUT_MS } from '../../../agent/api/connection-gate.ts'
import type { Finding } from '../../../reports/finding.ts'
import type { AgentLocks } from '../../locks/agent/locks.ts'
import type { ServiceSources } from '../../services/agent/services.ts'
import { handleConsulCall } from './kv-session-handlers.ts'
import { MAX_BLOCKING_WAIT_MS } from './catalogue-routes.ts'
import { isServiceUpdate } from './discovery.ts'
import type { ConsulStore } from './consul-store.ts'
import { findUnwritableDatabases } from './unwritable.ts'
import type { Host } from '../../../agent/feature.ts'

/** What the listener needs of its agent. */
export interface ConsulSources {
  readonly host: Pick<Host, 'sources' | 'log' | 'findings' | 'emit'>
  readonly locks: Pick<AgentLocks, 'read' | 'write'>
  readonly services: ServiceSources
}

/**
 * Matches the request with which Patroni reads all keys of its database. Captures the key prefix.
 */
const DATABASE_READ_PATTERN = /^\/v1\/kv\/([\w./-]+\/)\?(?:.*&)?recurse/
const REGISTRATION_PATTERN = /^PUT \/v1\/agent\/service\/(register$|deregister\/)/
/** Limit on the databases that are remembered from such requests. */
const MAX_REQUESTED_FOLDERS = 64

interface RequestHandlerDeps extends AccessRules {
  readonly sources: Promise<ConsulSources>
  readonly permittedHosts: PermittedHosts
  readonly openStore: (agent: ConsulSources) => ConsulStore
}

/** A request that has been authorized and read. */
interface AdmittedRequest {
  readonly method: string
  readonly url: URL
  readonly body: Uint8Array
  /** Undefined if authentication is disabled. */
  readonly tokenName: string | undefined
}

export class ConsulRequestHandler {
  private readonly deps: RequestHandlerDeps
  /** Undefined until the first request. */
  private store: ConsulStore | undefined
  /** Bounded by `MAX_REQUESTED_FOLDERS`. */
  private readonly requestedFolders = new Set<string>()
  private hasWarnedOfRegistration = false
  private readonly generateRequestId = createRequestIdGenerator()

  constructor(deps: RequestHandlerDeps) {
    this.deps = deps
  }

  findUnwritableDatabases(outage: Finding<string> | undefined): Finding[] {
    const { store, requestedFolders } = this
    return store === undefined ? [] : findUnwritableDatabases(store, requestedFolders, outage)
  }

  async handle(request: IncomingMessage, response: ServerResponse): Promise<HttpResponse> {
    const { sources, access, checksUsers, permittedHosts, openStore } = this.deps
    const { url: target = '' } = request
    const method = getEffectiveMethod(request)
    const originError = checkHostAndOrigin(getRequestHead(request), permittedHosts)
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
    const role = isIgnored ? 'rows' : getRequiredRole(method, url.pathname)
    const isOtherUser = checksUsers === true && role !== 'read' && !(await isOwner(request.socket))
    const tokenName = isOtherUser
      ? otherUserResponse(role, (await sources).host.sources.view([]).cluster)
      : access?.admit(request, response, role)
    if (tokenName instanceof HttpResponse)
      return new HttpResponse(403, `Permission denied: ${getBodyText(tokenName)}`)
    const body = await readBody(request, response)
    if (body instanceof HttpResponse)
      return new HttpResponse(body.status === 503 ? 503 : 400, getBodyText(body))
    const agent = await sources
    this.store ??= openStore(agent)
    this.rememberRequestedFolder(target)
    if (isIgnored) return this.ignoreRegistration(agent, grant?.name)
    // A blocking query is silent for longer than the idle timeout. Node restores that timeout for
    // the connection's next request.
    if (url.searchParams.has('index'))
      request.socket.setTimeout(MAX_BLOCKING_WAIT_MS + API_IDLE_TIMEOUT_MS)
    return this.serve({ method, url, body, tokenName }, response, agent, this.store)
  }

  private rememberRequestedFolder(target: string): void {
    const [, folder] = DATABASE_READ_PATTERN.exec(target) ?? []
    if (folder !== undefined && this.requestedFolders.size < MAX_REQUESTED_FOLDERS)
      this.requestedFolders.add(folder)
  }

  private ignoreRegistration({ host }: ConsulSources, tokenName: string | undefined): HttpResponse {
    const warning = `Ignoring service registrations from ${tokenName}: its API token lacks the role operate.`
    if (!this.hasWarnedOfRegistration) host.log.say('warn', warning)
    this.hasWarnedOfRegistration = true
    return new HttpResponse(200, '')
  }

  /** Runs the call, and audits it if it changes a service. */
  private async serve(
    { method, url, body, tokenName }: AdmittedRequest,
    response: ServerResponse,
    agent: ConsulSources,
    store: ConsulStore,
  ): Promise<HttpResponse> {
    const warn = (message: string): void => agent.host.log.say('warn', message)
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
    const mayReadOutput =
      this.deps.checksUsers === true ? () => mayReadPrivateTexts(response.req.socket) : undefined
    const result =
      isVisibleChange && hasMisplacedToken(publicTarget, bodyText)
        ? textResponse(400, MISPLACED_TOKEN_MESSAGE)
        : await handleConsulCall(
            { method, path, query, body, signal: disconnected.signal, mayReadOutput },
            store,
            { ...agent.services, warn },
            () => agent.host.sources.record()?.record,
          )
    if (tokenName !== undefined && isServiceUpdate(method, path) && !isHeartbeat(path)) {
      const requestId = this.generateRequestId()
      response.setHeader(REQUEST_ID_HEADER, requestId)
      const audited = { by: tokenName, request: `${method} ${publicTarget}`, requestId }
      auditRequest(agent.host.sources, { ...audited, body: bodyText, status: result.status })
    }
    return result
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

function getRequiredRole(method: string, path: string): AccessRole {
  // Reading the catalogue needs only `read`. Patroni's keys need `rows`.
  if (method === 'GET' && !path.startsWith('/v1/kv/')) return 'read'
  return isServiceUpdate(method, path) ? 'operate' : 'rows'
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
