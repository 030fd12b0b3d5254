/**
 * Starts an agent: one node together with its sockets, data directory and API. Components are
 * opened in the order that leaves the least behind on failure, and are closed again if a later one
 * fails to open.
 */
import { randomUUID } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { describeSteps } from '../base/advice.js'
import { splitAddress } from '../base/address.js'
import type { Address } from '../base/machine.js'
import { Node } from '../cluster/node.js'
import type { Finding } from '../cluster/reports/finding.js'
import { setSha256Implementation } from '../cluster/record/digest.js'
import { openAccessControl, type AccessControl } from '../features/security/api/access.js'
import type { Certificate, CertificateFiles } from '../features/security/api/certificate.js'
import { openApi, type Api } from '../agent/api/server.js'
import type { ApiSources } from '../agent/api/sources.js'
import type { AgentDataPlane } from '../features/kv/agent/agent-data-plane.js'
import { readBothClocks } from '../agent/system/clock.js'
import { getManagedKeyringPath } from '../agent/configuration/managed-keyring.js'
import { getPreviousMembership, adviseFreshStart } from '../agent/configuration/rejoin-advice.js'
import { checkReplaceSetting } from '../agent/configuration/replace-setting.js'
import type { Configuration } from '../agent/configuration/configuration.js'
import type { ConsulListener } from '../features/consul/agent/listener.js'
import type { DnsServer } from '../features/dns/agent/server.js'
import type { OpenEngine } from '../features/kv/agent/open-storage.js'
import type { OpenedDataDirectory } from '../agent/disk/data-directory.js'
import { deferred } from '../agent/system/deferred.js'
import type { Encryption } from '../features/security/encryption/encryption.js'
import { createSystemRandom, sha256 } from '../agent/system/entropy.js'
import { OperatorError } from '../agent/failure.js'
import { createIdentityInUseError } from '../agent/process/fatal.js'
import { readLogIdentity } from '../agent/disk/node-manifest.js'
import { openWithLegacyNames, type LegacyNameValues } from '../agent/disk/legacy-names.js'
import {
  createEmptyDirectoryFinding,
  checkBootstrapIsSafe,
  findMemberOfPreviousRing,
} from '../agent/joining/bootstrap-guard.js'
import {
  withFreePort,
  withFreeDataDirectory,
  usesDefaultBind,
  discoverLocalPeers,
} from '../agent/joining/local-discovery.js'
import type { LocalPeers } from '../agent/joining/local-discovery.js'
import { command, msg, setting, type MessageText } from '../base/message.js'
import { logMessage, adaptLogger, withStyle, silentLog } from '../agent/events/log.js'
import type { Log, PinoLogger, WinstonLogger } from '../agent/events/log.js'
import { maintainHealthFile } from '../agent/process/health-file.js'
import {
  checkApiExposure,
  isBeyondLoopback,
  isUnauthenticatedApi,
} from '../agent/health/unauthenticated-api.js'
import {
  renderErrorForOrigins,
  isExplicitlySet,
  createMessageStyle,
} from '../agent/configuration/origins.js'
import { checkPlacementUnchanged, getNodeName } from '../agent/configuration/ring-placement.js'
import type { Recorder } from '../features/recording/agent/recorder.js'
import { checkRowsDirectory, hasEngineIdFile } from '../agent/disk/rows-directory.js'
import { RunningAgent, type Agent } from '../agent/running-agent.js'
import { systemResolver, type Resolver } from '../agent/net/seeds.js'
import { checkServer, prepareGracefulShutdown, type HttpServer } from '../agent/process/server-shutdown.js'
import { publishServerUrl } from '../agent/process/server-url.js'
import { stopOnSignals } from '../agent/process/signals.js'
import {
  parseApiAddress,
  coreAgentSettings,
  type ApiListenAddress,
} from '../agent/configuration/settings.js'
import {
  checkKeyringNotLost,
  hasBootstrapOptions,
  ensureKeyring,
  resolveBootstrapOptions,
} from '../agent/joining/bootstrap-options.js'
import { queryPeersForIdentity, identifyNodeAt } from '../agent/net/identity-check.js'
import { resolveAdvertisedAddress, splitValidAddress } from '../agent/net/advertised-address.js'
import { bindSockets, type BoundSockets } from '../agent/net/sockets.js'
import { undoStartupSteps } from '../agent/process/close-opened.js'
import { AgentTransport } from '../agent/net/transport.js'

export type { Agent }

/** End of the warning logged if other hosts can reach an API that uses tokens without HTTPS. */
const PLAIN_HTTP_API_WARNING = msg`accepts API tokens over plain HTTP, so they can be read on the network. Set
    ${setting('apiCert')} and ${setting('apiKey')} to enable HTTPS.`

/** The equivalent warning for the Consul-compatible API, which does not support HTTPS. */
const PLAIN_HTTP_CONSUL_WARNING =
  'accepts API tokens over plain HTTP, so they can be read on the network. ' +
  'Bind it to 127.0.0.1 and point each Patroni at its local agent.'

/**
 * Options of `runAgent` that replace default components or integrate the agent with the
 * application.
 */
export interface AgentOptions {
  /**
   * A winston or pino logger, or the result of `openLog`. Without one the agent logs nothing, but
   * its events are still available through `subscribe`.
   */
  readonly log?: Log | WinstonLogger | PinoLogger | undefined
  readonly resolver?: Resolver | undefined
  /** Setting values as older versions parsed them. Pass on what `loadConfiguration` returns. */
  readonly misread?: LegacyNameValues | undefined
  /**
   * Whether SIGINT, SIGTERM and SIGHUP release the agent's locks and leaderships before the process
   * exits, which takes about a second. Defaults to true. The agent ignores a signal that the
   * application handles itself.
   */
  readonly signals?: boolean | undefined
  /**
   * The application's HTTP server. Its address is published as this node's `url`. On a signal, it
   * gets up to 10 s to finish its requests before the agent stops.
   */
  readonly server?: HttpServer | undefined
  /**
   * Opens the storage engine of the key-value store, in place of LevelDB or the setting `storage`.
   * The engine gets a directory of its own. Requires `kv`.
   */
  readonly storage?: OpenEngine | undefined
}

function isConfiguration(value: unknown): value is Configuration {
  return typeof value === 'object' && value !== null && 'origins' in value
}

/**
 * Starts an agent in this process: binds its sockets, opens its data directory and, unless `api` is
 * `off`, serves the HTTP API.
 *
 * @throws {OperatorError} if the agent cannot start. Nothing is left open in that case.
 *
 * @example
 *   const agent = await runAgent(configurationOf({ name: 'worker-1', dataDir: './data' }))
 *   await agent.ready
 */
export async function runAgent(
  requested: Configuration,
  options: AgentOptions = {},
): Promise<Agent> {
  // JavaScript callers have no type check and may pass raw settings by mistake.
  if (!isConfiguration(requested))
    throw new TypeError(
      'runAgent expects the result of configurationOf: runAgent(configurationOf({ ... }))',
    )
  try {
    return await withFreeDataDirectory(requested, (configuration) =>
      startAgent(configuration, options),
    )
  } catch (error) {
    throw renderErrorForOrigins(requested.origins, error)
  }
}

async function startAgent(requested: Configuration, options: AgentOptions): Promise<Agent> {
  const { resolver = systemResolver, misread = {} } = options
  const shared = options.log === undefined ? silentLog : adaptLogger(options.log)
  const logIdentity = await readLogIdentity(requested)
  const log = withStyle(
    shared.child?.(logIdentity) ?? shared,
    createMessageStyle(requested.origins),
  )
  if (options.server !== undefined) checkServer(options.server)
  const warn = (text: MessageText): void => logMessage(log, 'warn', text)
  // Cleanup actions, one per startup step. They run in reverse order if a later step fails.
  const undo: (() => Promise<void> | void)[] = []
  let hasStarted = false
  try {
    const bootstrap = hasBootstrapOptions(requested)
      ? await resolveBootstrapOptions(requested)
      : undefined
    const initial = bootstrap?.configuration ?? requested
    const bound = await bindNodeSockets(initial)
    const transport = new AgentTransport(bound)
    undo.push(() => transport.close())
    const address = await resolveAdvertisedAddress(initial, bound, resolver, (text) =>
      logMessage(log, 'info', text),
    )
    const sources = deferred<ApiSources>()
    const access = await loadAccessControl(initial, log)
    undo.push(() => access?.close())
    const api = await openApiWithFallback(initial, sources.promise, access, log)
    undo.push(() => api?.close())
    const consul = await openConsulIfEnabled(initial, sources.promise, access, log)
    undo.push(() => consul?.close())
    const dns = await openDnsIfEnabled(initial, sources.promise)
    undo.push(() => dns?.close())
    const { opened, configuration: withStoredNames } = await openWithLegacyNames(
      initial,
      misread,
      warn,
    )
    undo.push(() => opened.database.close())
    /** Whether a newly created data directory and key must survive a failed start. */
    const mustKeepFiles = (): boolean =>
      hasStarted || (opened.restored === null && hasEngineIdFile(withStoredNames.dataDir))
    // Remove the directory while still holding its lock, so that no other process can have written
    // to it.
    undo.push(async () => {
      if (opened.wasCreated && !mustKeepFiles())
        await rm(withStoredNames.dataDir, { recursive: true, force: true })
    })
    // Register for local discovery only after locking the data directory. Otherwise other agents
    // could wait for one that never starts to bootstrap the ring.
    const neighbours =
      !bootstrap && usesLocalDiscovery(initial)
        ? await discoverLocalPeers(initial.cluster, address)
        : undefined
    undo.push(() => neighbours?.unregister())
    const withSeeds = neighbours
      ? withNeighboursAsSeeds(neighbours, withStoredNames)
      : withStoredNames
    const removeOnFailure = (file: string): void => {
      undo.push(() => (mustKeepFiles() ? undefined : rm(file, { force: true })))
    }
    const configuration = bootstrap
      ? await ensureKeyring({ ...bootstrap, configuration: withSeeds }, opened, {
          warn,
          onKeyringCreated: removeOnFailure,
        })
      : withSeeds
    checkKeyringNotLost(configuration, opened, warn)
    checkPlacementUnchanged(configuration, address, opened)
    const ignoredReplace = checkReplaceSetting(configuration, opened)
    if (ignoredReplace !== undefined)
      logMessage(
        log,
        'warn',
        msg`${ignoredReplace.reason}. ${describeSteps(ignoredReplace.steps)}`,
        ignoredReplace.steps,
      )
    checkApiExposure(api?.address ?? '', configuration, opened)
    const encryption = await openEncryption(configuration, log)
    undo.push(() => encryption?.close())
    const elsewhere =
      opened.restoredRing.record === null && configuration.seeds.length === 0
        ? await findBootstrapObstacle(configuration, address, transport, encryption, log)
        : undefined
    if (encryption !== undefined) transport.setCipher(encryption.shield)
    await checkNoDuplicateInstance(configuration, opened, address, bound, transport)
    const self = createLocalNode(configuration, opened, address)
    logIdentity.name = self.name
    // A getter, because an ephemeral node can change its host ID while running.
    Object.defineProperty(logIdentity, 'hostId', { get: () => self.node.self })
    const recorder = await startRecorder(configuration, self, log)
    undo.push(() => recorder?.close())
    const data = await openDataPlane(
      configuration,
      self,
      opened,
      transport,
      address,
      log,
      options.storage,
    )
    undo.push(() => data?.close())
    const agent = new RunningAgent({
      ...self,
      configuration,
      address,
      access,
      api,
      consul,
      dns,
      transport,
      opened,
      bootstrapObstacle: elsewhere,
      recorder,
      data,
      encryption,
      log,
      resolver,
    })
    undo.push(() => agent.stop('now'))
    sources.resolve(agent.sources)
    agent.start()
    hasStarted = true
    if (options.server !== undefined) publishServerUrl(options.server, agent)
    if (options.signals !== false) stopOnSignals(agent, createServerShutdown(agent, options.server))
    if (neighbours) void agent.ended.catch(() => undefined).then(() => neighbours.unregister())
    if (configuration.healthFile !== '') {
      void maintainHealthFile(configuration.healthFile, agent, warn)
    }
    return agent
  } catch (error) {
    await undoStartupSteps(undo, warn)
    throw error
  }
}

/**
 * Returns a shutdown function that drains the application's services first, so that load balancers
 * stop routing to the server before it stops accepting connections.
 */
function createServerShutdown(
  agent: RunningAgent,
  server: HttpServer | undefined,
): (() => Promise<void>) | undefined {
  if (server === undefined) return undefined
  const finishRequests = prepareGracefulShutdown(server)
  return () => agent.drainServices().then(finishRequests)
}

/**
 * Binds to the `bind` address if one is configured, otherwise to the default port or the next free
 * one.
 */
function bindNodeSockets(configuration: Configuration): Promise<BoundSockets> {
  const [host, port] = splitValidAddress(configuration.bind)
  return usesDefaultBind(configuration)
    ? withFreePort(port, (free) => bindSockets(host, free))
    : bindSockets(host, port)
}

/**
 * Uses the agents discovered on this machine as seeds. Every instance of an application may set
 * `expect: 1`, so only the first keeps it and bootstraps a ring, which the others join.
 */
function withNeighboursAsSeeds(
  { seeds, isFirst }: LocalPeers,
  configuration: Configuration,
): Configuration {
  const expect = isFirst || configuration.expect !== 1 ? configuration.expect : 0
  return Object.freeze({ ...configuration, seeds, expect })
}

/**
 * Whether to discover other agents on this machine: true if neither an address nor seeds are
 * configured.
 */
function usesLocalDiscovery(configuration: Configuration): boolean {
  return usesDefaultBind(configuration) && !isExplicitlySet(configuration.origins, 'seeds')
}

/**
 * Returns the reason, if any, why an agent without seeds must not bootstrap a ring.
 *
 * @throws {OperatorError} if `new` is set but bootstrapping is unsafe
 */
async function findBootstrapObstacle(
  configuration: Configuration,
  address: Address,
  wires: AgentTransport,
  encryption: Encryption | undefined,
  log: Log,
): Promise<Finding | undefined> {
  if (configuration.new)
    await checkBootstrapIsSafe(configuration, address, wires, encryption?.shield, (reason, steps) =>
      logMessage(log, 'warn', msg`${reason}. ${describeSteps(steps)}`, steps),
    )
  const member = await findMemberOfPreviousRing(configuration, address)
  return member === undefined ? undefined : createEmptyDirectoryFinding(member, configuration)
}

/** Imports and opens the encryption layer only if a keyring is configured. */
async function openEncryption(
  { keyring, encryption, cluster, dataDir }: Configuration,
  log: Log,
): Promise<Encryption | undefined> {
  if (keyring === '' && encryption !== 'auto' && encryption !== 'off')
    throw new OperatorError(
      'keyring.none',
      msg`${setting('encryption', encryption)} requires a keyring.`,
      msg`Create one with ${command('key new')}, and set ${setting('keyring', 'FILE')}.`,
    )
  if (keyring === '' || encryption === 'off') return undefined
  const { Encryption } = await import('../features/security/encryption/encryption.js')
  const isOwn = keyring === getManagedKeyringPath(dataDir)
  return Encryption.open({ keyring, encryption, cluster, isOwn }, (level, text) =>
    log.say(level, text),
  )
}

/** This agent's node with its host ID and name. */
interface LocalNode {
  readonly node: Node
  readonly hostId: string
  readonly name: string
}

/** Imports and opens the recorder only if `record` is set. */
async function startRecorder(
  { record, recordSize, recordKeep }: Configuration,
  self: LocalNode,
  log: Log,
): Promise<Recorder | undefined> {
  if (record === '') return undefined
  const { openRecorder } = await import('../features/recording/agent/recorder.js')
  return openRecorder({ path: record, size: recordSize * 1024 * 1024, keep: recordKeep, self, log })
}

/**
 * Imports and opens a data plane only if the built-in key-value store or an external store is
 * configured.
 */
async function openDataPlane(
  configuration: Configuration,
  { node, hostId }: LocalNode,
  { manifest, restoredRing }: OpenedDataDirectory,
  wires: AgentTransport,
  address: Address,
  log: Log,
  storage?: OpenEngine,
): Promise<AgentDataPlane | undefined> {
  const { kv, ownData, dataDir, ephemeral } = configuration
  if (ephemeral && (kv || ownData))
    throw new OperatorError(
      'ephemeral.rows',
      msg`${setting('ephemeral')} cannot be combined with ${setting('kv')} or
        ${setting('externalData')}: an ephemeral agent stores no data.`,
      msg`Remove ${setting('ephemeral')}, and set ${setting('dataDir')} to a persistent volume.`,
    )
  if (!kv && (storage !== undefined || configuration.storage !== ''))
    throw new OperatorError(
      'storage.unused',
      msg`${setting('storage')} is set, but the key-value store is not enabled.`,
      msg`Add ${setting('kv')}, or remove ${setting('storage')}.`,
    )
  const resetAdvice = adviseFreshStart(
    configuration,
    getPreviousMembership(restoredRing.record?.record, hostId),
  )
  checkRowsDirectory(dataDir, {
    kv,
    hadRows: manifest?.keepsRows === true,
    rebuildSteps: resetAdvice,
  })
  if (kv && ownData)
    throw new OperatorError(
      'data.twice',
      msg`${setting('kv')} and ${setting('externalData')} cannot be combined: data is stored either
        in the agent or in an external store.`,
      'Choose one, and use the same on every node of the ring.',
    )
  if (ownData) {
    const { openExternalDataPlane } = await import('../features/kv/agent/external-data-plane.js')
    return openExternalDataPlane(configuration, node, wires, address, hostId)
  }
  if (!kv) return undefined
  const { openEmbeddedDataPlane } = await import('../features/kv/agent/rows-data-plane.js')
  return openEmbeddedDataPlane(configuration, node, wires, address, hostId, log, storage)
}

/**
 * Checks that this node is not already running from a copy of its data directory. Probes the node's
 * previous address and the address that its peers have for it.
 *
 * @throws {OperatorError} identity.in-use
 */
async function checkNoDuplicateInstance(
  configuration: Configuration,
  { restored, manifest }: OpenedDataDirectory,
  address: Address,
  { host }: BoundSockets,
  wires: AgentTransport,
): Promise<void> {
  if (restored === null) return
  const { cluster, dataDir, seeds } = configuration
  const { hostId, members, seen } = restored
  const others = [...seeds, ...members.map(({ identity }) => identity.address)]
  const name = getNodeName(configuration) || hostId.slice(0, 8)
  const knownToPeers = await queryPeersForIdentity(
    others,
    { hostId, name, address },
    cluster,
    wires,
  )
  for (const candidate of new Set([manifest?.address, knownToPeers?.address])) {
    if (candidate === undefined || candidate === address) continue
    const occupant = await identifyNodeAt(candidate, cluster, host, wires.datagrams.cipher)
    if (occupant?.hostId === hostId) throw createIdentityInUseError(dataDir, seen, occupant)
  }
}

function createLocalNode(
  configuration: Configuration,
  opened: OpenedDataDirectory,
  address: Address,
): LocalNode {
  setSha256Implementation(sha256)
  const { cluster, dc, rack, tokens, gossip, expect, replace, ring } = configuration
  const { lockTtl, ephemeral } = configuration
  const { restored, restoredRing } = opened
  const hostId = restored?.hostId ?? randomUUID()
  const name = getNodeName(configuration) || hostId.slice(0, 8)
  const identity = { cluster, hostId, name, address, dc, rack, tokens }
  const keepsData = configuration.kv || configuration.ownData
  const role = { expect, replaces: replace, ephemeral, keepsData, lockTtl }
  const ringOptions = { ...role, ringSettings: ring, restoredRing }
  const { wall, now } = readBothClocks()
  const environment = { settings: gossip, restored, wall, random: createSystemRandom() }
  return { node: new Node({ ...identity, ...ringOptions, ...environment }, now), hostId, name }
}

/** Opens the API at `api`, and falls back to `apiElse` if that fails. See `Configuration`. */
async function openApiWithFallback(
  configuration: Configuration,
  sources: Promise<ApiSources>,
  access: AccessControl | undefined,
  log: Log,
): Promise<Api | undefined> {
  try {
    return await openApiAtAddress(configuration, configuration.api, sources, access, log)
  } catch (error) {
    if (configuration.apiElse === '' || !(error instanceof OperatorError)) throw error
    const opened = await openApiAtAddress(
      configuration,
      configuration.apiElse,
      sources,
      access,
      log,
    )
    const place = opened ? `The API listens on ${opened.address}` : 'The API is disabled'
    const next = msg`${place}; to change that, set ${setting('api')} or MURMUR_AGENT_API.`
    logMessage(
      log,
      'info',
      msg`Cannot listen on MURMUR_API=${configuration.api}, so that variable applies only
      to CLI commands. ${next}`,
    )
    return opened
  }
}

async function openApiAtAddress(
  configuration: Configuration,
  api: string,
  sources: Promise<ApiSources>,
  access: AccessControl | undefined,
  log: Log,
): Promise<Api | undefined> {
  const { apiHosts, apiOpen, apiCert, apiKey } = configuration
  // An agent without a configured address uses the next free port if the default is taken.
  const isChosen = isExplicitlySet(configuration.origins, 'api') && configuration.apiElse === ''
  const isFree =
    usesDefaultBind(configuration) && !isChosen && api === coreAgentSettings.api.default
  const place = api === 'off' ? undefined : parseApiAddress(api)
  if (place === undefined) return undefined
  const certificate = await loadCertificate({ apiCert, apiKey }, log)
  // With tokens, DNS rebinding is harmless because a foreign page has no token. Without --api-open,
  // non-browser clients may use any host name, for backward compatibility.
  const anyName = access !== undefined || !apiOpen
  try {
    const options = { names: apiHosts, anyName, isFree, access, certificate }
    const open = (at: ApiListenAddress): Promise<Api> => openApi(at, sources, options)
    const opened =
      'port' in place && isFree
        ? await withFreePort(place.port, (port) => open({ ...place, port }))
        : await open(place)
    if (access && !certificate && isBeyondLoopback(opened.address))
      logMessage(log, 'warn', msg`The API at ${opened.address} ${PLAIN_HTTP_API_WARNING}`)
    return opened
  } catch (error) {
    certificate?.close()
    throw error
  }
}

/**
 * Imports and opens the Consul-compatible API only if `consul` is set.
 *
 * @throws {OperatorError} consul.open
 */
async function openConsulIfEnabled(
  { consul, apiOpen, tokensFile }: Configuration,
  sources: Promise<ApiSources>,
  access: AccessControl | undefined,
  log: Log,
): Promise<ConsulListener | undefined> {
  const place = splitAddress(consul)
  if (place === undefined) return undefined
  const { openConsul } = await import('../features/consul/agent/listener.js')
  const opened = await openConsul(place, sources, access)
  if (tokensFile !== '' && isBeyondLoopback(opened.address))
    log.say('warn', `The Consul-compatible API at ${opened.address} ${PLAIN_HTTP_CONSUL_WARNING}`)
  if (!isUnauthenticatedApi(opened.address, { tokensFile }) || apiOpen) return opened
  await opened.close()
  throw new OperatorError(
    'consul.open',
    `The Consul-compatible API at ${opened.address} has no authentication: ` +
      'anyone who can reach it could change the PostgreSQL primary.',
    msg`Bind it to 127.0.0.1 and point each Patroni at its local agent, or set
      ${setting('tokensFile')}.`,
  )
}

/** Imports and opens the DNS server only if `dns` is set. */
async function openDnsIfEnabled(
  { dns, dnsZone }: Configuration,
  sources: Promise<ApiSources>,
): Promise<DnsServer | undefined> {
  const place = splitAddress(dns)
  if (place === undefined) return undefined
  const names = sources.then(async ({ services: { known } }) => {
    await known.warmedUp
    return {
      zone: dnsZone.toLowerCase(),
      getInstances: (service: string) => known.getInstances(service),
      getNodeHost: (node: string) => known.getNodeHost(node),
    }
  })
  const { openDns } = await import('../features/dns/agent/server.js')
  return openDns(place, names)
}

/** Imports the TLS code only if a certificate or key file is configured. */
async function loadCertificate(
  files: CertificateFiles,
  log: Log,
): Promise<Certificate | undefined> {
  if (files.apiCert === '' && files.apiKey === '') return undefined
  const { openCertificate } = await import('../features/security/api/certificate.js')
  return openCertificate(files, (level, text) => log.say(level, text))
}

/** Loads the tokens file, unless none is configured or both HTTP listeners are disabled. */
async function loadAccessControl(
  { tokensFile, api, consul }: Configuration,
  log: Log,
): Promise<AccessControl | undefined> {
  if (tokensFile === '' || (api === 'off' && splitAddress(consul) === undefined)) return undefined
  return openAccessControl(tokensFile, (level, text) => log.say(level, text))
}
