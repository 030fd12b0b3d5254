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
import { isLoopback, joinAddress } from '../../base/address.js'
import type { Address } from '../../base/machine.js'
import type { Role } from '../../client/route.js'
import { HttpAnswer, send } from '../api/answer.js'
import type { Access } from '../api/access.js'
import { admits } from '../api/grants.js'
import { readBody } from '../api/body.js'
import { suspicious } from '../api/guard.js'
import { Reception } from '../api/reception.js'
import { closePort, closeServer, createServer } from '../api/web-server.js'
import { machineClock, wallTime } from '../system/clock.js'
import type { EncodedRecord } from '../../cluster/record/record-bytes.js'
import type { Finding } from '../../cluster/reports/finding.js'
import type { EventDetails } from '../events/events.js'
import type { Journal } from '../events/journal.js'
import type { Log } from '../events/log.js'
import { entropy } from '../system/entropy.js'
import { errorText } from '../../base/thrown.js'
import type { AgentLocks } from '../locks/locks.js'
import type { ServiceSources } from '../services/services.js'
import { isBoundTo, type ListeningAddress } from '../net/listening-address.js'
import { listenOn, numericHost } from '../net/sockets.js'
import { answerTo } from './calls.js'
import { tellsOfService } from './catalogue-calls.js'
import { Registry } from './registry.js'
import { fullFinding } from './room.js'
import { unwritable } from './unwritable.js'

export interface ConsulListener {
  readonly address: Address
  readonly posts: readonly ListeningAddress[]
  /**
   * Findings about databases that accept no writes. Empty before the first request.
   * @param outage why the store is unavailable
   */
  unwritable(outage: Finding<string> | undefined): Finding[]
  /** Resolves when the port is free. */
  close(): Promise<void>
}

/** What the listener needs of its agent. */
export interface ConsulSources {
  readonly locks: Pick<AgentLocks, 'read' | 'write'>
  readonly log: Pick<Log, 'say'>
  readonly journal: Pick<Journal, 'speaker'>
  readonly services: ServiceSources
  /** Called when a database has a new primary. */
  succeeded(succession: EventDetails['database.primary']): void
  /**
   * Called after each change: with a finding if the store is nearly full, otherwise with undefined.
   */
  filled(finding: Finding | undefined): void
  /** The current ring record. */
  record(): EncodedRecord | undefined
}

const SETTING = 'consul'
/**
 * Matches the request with which Patroni reads all keys of its database. Captures the key prefix.
 */
const DATABASE = /^\/v1\/kv\/([\w./-]+\/)\?(?:.*&)?recurse/
/** Limit on the databases that are remembered from such requests. */
const ASKED_MAX = 64

/**
 * @param sources resolves when the agent has started; requests wait for it
 * @param access undefined if authentication is disabled
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openConsul(
  place: { readonly host: string; readonly port: number },
  sources: Promise<ConsulSources>,
  access: Access | undefined,
): Promise<ConsulListener> {
  const host = await numericHost(place.host, SETTING)
  const doors = {
    boundToLoopback: isLoopback(host),
    names: [place.host, hostname()],
    anyName: true,
  }
  let registry: Registry | undefined
  const asked = new Set<string>()
  let hasWarned = false

  const answer = async (
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<HttpAnswer> => {
    const { url: target = '', headers } = request
    const method = methodOf(request)
    const why = suspicious({ method, host: headers.host, origin: headers.origin }, doors)
    if (why !== undefined) return new HttpAnswer(403, why)
    const url = new URL(target, 'http://agent')
    showToken(request, url)
    const grant = access?.grantShownBy(request)
    const mayTell = access === undefined || (grant !== undefined && admits(grant, 'operate'))
    const refused = access?.admit(request, response, roleFor(method, url.pathname, mayTell))
    if (refused instanceof HttpAnswer)
      return new HttpAnswer(403, `Permission denied: ${textIn(refused)}`)
    const body = await readBody(request, response)
    if (body instanceof HttpAnswer) return new HttpAnswer(400, textIn(body))
    const agent = await sources
    registry ??= registryOver(agent, address, access !== undefined)
    const [, folder] = DATABASE.exec(target) ?? []
    if (folder !== undefined && asked.size < ASKED_MAX) asked.add(folder)
    if (!mayTell && !hasWarned && tellsOfService(method, url.pathname)) {
      hasWarned = true
      agent.log.say(
        'warn',
        `Ignoring service registrations from ${grant?.name}: its API token lacks the role operate.`,
      )
    }
    const gone = new AbortController()
    response.once('close', () => {
      if (!response.writableFinished) gone.abort()
    })
    return answerTo(
      { method, path: url.pathname, query: url.searchParams, body, signal: gone.signal },
      registry,
      { known: agent.services.known, own: mayTell ? agent.services.own : undefined },
      () => agent.record()?.record,
    )
  }

  const listener: RequestListener = (request, response) =>
    void answer(request, response)
      .catch((error: unknown) => new HttpAnswer(500, errorText(error)))
      .then((said) => send(said, request, response))
  const server = createServer()
  const reception = new Reception(server, listener, { isTerse: true })
  const port = await listenOn(server, host, place.port, SETTING)
  const address = joinAddress(host, port)
  const post = {
    address: `HTTP ${address} (Consul API)`,
    stands: () => isBoundTo(port, server),
    open: () => listenOn(closePort(server), host, port, SETTING),
  }
  return {
    address,
    posts: [post],
    unwritable: (outage) =>
      registry === undefined
        ? []
        : unwritable({ document: registry.latest, silence: registry.silence, asked }, outage),
    close: async () => {
      reception.close()
      registry?.close()
      await closeServer(server)
    },
  }
}

/**
 * With Debian's python3-consul, Patroni deregisters services by GET, so that is treated as PUT.
 * Other GET requests must not change state, because any web page can trigger them.
 */
function methodOf({ method = '', url = '', headers }: IncomingMessage): string {
  const isPatroni = headers['user-agent']?.startsWith('Patroni/') === true
  return isPatroni && url.startsWith('/v1/agent/service/deregister/') ? 'PUT' : method
}

/** @param mayTell whether the client has the role `operate` */
function roleFor(method: string, path: string, mayTell: boolean): Role {
  // Reading the catalogue needs only `read`. Patroni's keys need `rows`.
  if (method === 'GET' && !path.startsWith('/v1/kv/')) return 'read'
  // Patroni treats any rejection as an outage, so its registrations are admitted with `rows` and
  // then ignored.
  const isExcused = !mayTell && /^\/v1\/agent\/service\/(de)?register/.test(path)
  return tellsOfService(method, path) && !isExcused ? 'operate' : 'rows'
}

/**
 * Called on the first request, so that an agent without a Patroni never has to follow the store.
 */
function registryOver(agent: ConsulSources, address: Address, asksForTokens: boolean): Registry {
  const { locks, log, journal } = agent
  const chance = entropy()
  return new Registry({
    locks,
    clock: machineClock,
    wall: wallTime,
    self: journal.speaker.hostId,
    random: () => chance.between(0, 1),
    onEnded: (name) =>
      log.say('warn', `The Consul session of ${name} expired: it was not renewed within its TTL.`),
    onChange: (document, size) => agent.filled(fullFinding(document, size, address, asksForTokens)),
    onPrimary: ({ namespace = '', database, primary, since }, before) =>
      agent.succeeded({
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
function showToken({ headers }: IncomingMessage, { searchParams }: URL): void {
  const token = headers['x-consul-token'] ?? searchParams.get('token')
  if (token !== null && token !== '') headers.authorization ??= `Bearer ${String(token)}`
}

function textIn({ body }: HttpAnswer): string {
  return typeof body === 'string' ? body : JSON.stringify(body)
}
