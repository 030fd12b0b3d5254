/**
 * The listener for the Consul-compatible API. It needs its own port, because the agent's API also
 * has `/v1/kv`.
 *
 * Patroni retries only after status 500 or a broken connection, so retryable requests are rejected
 * by closing the connection.
 */
import type { RequestListener } from 'node:http'
import { hostname } from 'node:os'
import { isLoopback, joinAddress } from '../../../base/address.ts'
import type { Address } from '../../../base/machine.ts'
import { redactSecrets } from '../../../base/text/secrets.ts'
import { HttpResponse, sendResponse } from '../../../agent/api/http-response.ts'
import { formatIsoTime } from '../../../agent/events/iso-time.ts'
import type { AccessRules } from '../../../agent/api/api-security.ts'
import { ConnectionGate } from '../../../agent/api/connection-gate.ts'
import { closePort, closeServer, createServer } from '../../../agent/api/web-server.ts'
import { machineClock, wallTime } from '../../../agent/system/clock.ts'
import type { Finding } from '../../../reports/finding.ts'
import { createSystemRandom } from '../../../agent/system/entropy.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { isBoundTo } from '../../../agent/net/listening-address.ts'
import { listenTcp, resolveHost } from '../../../agent/net/sockets.ts'
import { ConsulStore } from './consul-store.ts'
import { checkStoreCapacity } from './capacity.ts'
import { NO_WAIT, type Scope } from '../../../agent/system/scope.ts'
import type { FeatureState } from '../../../agent/feature.ts'
import { type ConsulSources, ConsulRequestHandler } from './request-handler.ts'

export interface ConsulListener extends FeatureState {
  readonly address: Address
  /**
   * Findings about databases that accept no writes. Empty before the first request.
   * @param outage why the store is unavailable
   */
  findUnwritableDatabases(outage: Finding<string> | undefined): Finding[]
}

const SETTING = 'consul'
/**
 * Serves the API until the scope closes.
 *
 * @param sources resolves when the agent has started; requests wait for it
 * @throws {OperatorError} if the address cannot be bound
 */
export async function openConsul(
  scope: Scope,
  bindAddress: { readonly host: string; readonly port: number },
  sources: Promise<ConsulSources>,
  { access, checksUsers }: AccessRules,
): Promise<ConsulListener> {
  const host = await resolveHost(bindAddress.host, SETTING)
  const permittedHosts = {
    boundToLoopback: isLoopback(host),
    names: [bindAddress.host, hostname()],
    anyName: true,
  }
  const handler = new ConsulRequestHandler({
    sources,
    access,
    checksUsers,
    permittedHosts,
    openStore: (agent) => createStore(scope.child(NO_WAIT), agent, address, access !== undefined),
  })
  const listener: RequestListener = (request, response) =>
    void handler
      .handle(request, response)
      .catch((error: unknown) => new HttpResponse(500, redactSecrets(errorMessage(error))))
      .then((result) => sendResponse(result, request, response))
  const server = createServer()
  const gate = new ConnectionGate(server, listener, { closesSilently: true })
  const port = await listenTcp(server, host, bindAddress.port, SETTING)
  scope.deferTask(() => {
    gate.close()
    return closeServer(server)
  })
  const address: Address = joinAddress(host, port)
  const listeningAddress = {
    address: `HTTP ${address} (Consul API)`,
    isListening: () => isBoundTo(port, server),
    reopen: () => listenTcp(closePort(server), host, port, SETTING),
  }
  return {
    address,
    listeners: [listeningAddress],
    findUnwritableDatabases: (outage) => handler.findUnwritableDatabases(outage),
  }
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
        since: formatIsoTime(since),
        silentSince: before?.heard ? formatIsoTime(before.heard) : null,
      }),
  })
}
