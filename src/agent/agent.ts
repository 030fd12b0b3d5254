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
import { hashBy } from '../cluster/record/digest.js'
import { openAccess, type Access } from './api/access.js'
import type { Certificate, CertificateFiles } from './api/certificate.js'
import { openApi, type Api } from './api/server.js'
import type { ApiSources } from './api/sources.js'
import type { AgentDataPlane } from './data/agent-data-plane.js'
import { bothClocks } from './system/clock.js'
import { formerOf, ownKeyring, startAnew, uselessReplace } from './configuration/come-back.js'
import type { Configuration } from './configuration/configuration.js'
import type { ConsulListener } from './consul/listener.js'
import type { DnsServer } from './dns/server.js'
import type { OpenEngine } from './data/open-storage.js'
import type { Opened } from './disk/data-directory.js'
import { deferred } from './system/deferred.js'
import type { Encryption } from './encryption/encryption.js'
import { entropy, sha256 } from './system/entropy.js'
import { OperatorError } from './failure.js'
import { inUse } from './process/fatal.js'
import { speakerOf } from './disk/witness.js'
import { openWithReleasedNames, type Misread } from './disk/released-names.js'
import { belongsTo, checkFounder, memberBeside } from './joining/lone-founder.js'
import { atFreePort, inFreeDirectory, isUnplaced, meetNeighbours } from './joining/neighbours.js'
import type { Neighbourhood } from './joining/neighbours.js'
import { command, msg, setting, type MessageText } from '../base/message.js'
import { logMessage, logOf, withStyle, silentLog } from './events/log.js'
import type { Log, PinoLogger, WinstonLogger } from './events/log.js'
import { keepHealthFile } from './process/health-file.js'
import { checkOpenApi, isBeyondLoopback, isOpenApi } from './health/open-api.js'
import { errorInWordsOf, isGiven, styleOf } from './configuration/origins.js'
import { checkRingPlace, nameOf } from './configuration/ring-place.js'
import type { Recorder } from './recording/recorder.js'
import { checkRows, isMarked } from './disk/rows-directory.js'
import { RunningAgent, type Agent } from './running.js'
import { systemResolver, type Resolver } from './net/seeds.js'
import { checkServer, lastRequestsOf, type HttpServer } from './process/last-requests.js'
import { tellUrlOf } from './process/server-url.js'
import { handOverAtSignals } from './process/signals.js'
import { apiPlace, ownSettings, type ApiPlace } from './configuration/settings.js'
import { checkKeys, hasWayIn, keepKey, wayInOf } from './joining/way-in.js'
import { heldBy, whoLivesAt } from './net/identity-check.js'
import { advertised, hostAndPort } from './net/own-address.js'
import { bindSockets, type Bound } from './net/sockets.js'
import { closeOpened } from './process/close-opened.js'
import { Wires } from './net/wires.js'

/** End of the warning logged if other hosts can reach an API that uses tokens without HTTPS. */
const PLAIN_TOKENS = msg`accepts API tokens over plain HTTP, so they can be read on the network. Set
    ${setting('apiCert')} and ${setting('apiKey')} to enable HTTPS.`

/** The equivalent warning for the Consul-compatible API, which does not support HTTPS. */
const PLAIN_PATRONI =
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
  readonly misread?: Misread | undefined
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

function isConfiguration(given: unknown): given is Configuration {
  return typeof given === 'object' && given !== null && 'origins' in given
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
export async function runAgent(given: Configuration, options: AgentOptions = {}): Promise<Agent> {
  // JavaScript callers have no type check and may pass raw settings by mistake.
  if (!isConfiguration(given))
    throw new TypeError(
      'runAgent expects the result of configurationOf: runAgent(configurationOf({ ... }))',
    )
  try {
    return await inFreeDirectory(given, (configuration) => startAgent(configuration, options))
  } catch (error) {
    throw errorInWordsOf(given.origins, error)
  }
}

async function startAgent(asked: Configuration, options: AgentOptions): Promise<Agent> {
  const { resolver = systemResolver, misread = {} } = options
  const shared = options.log === undefined ? silentLog : logOf(options.log)
  const speaker = await speakerOf(asked)
  const log = withStyle(shared.child?.(speaker) ?? shared, styleOf(asked.origins))
  if (options.server !== undefined) checkServer(options.server)
  const warn = (text: MessageText): void => logMessage(log, 'warn', text)
  // Cleanup actions, one per startup step. They run in reverse order if a later step fails.
  const undo: (() => Promise<void> | void)[] = []
  let hasStarted = false
  try {
    const way = hasWayIn(asked) ? await wayInOf(asked) : undefined
    const placed = way?.configuration ?? asked
    const bound = await bindAt(placed)
    const wires = new Wires(bound)
    undo.push(() => wires.close())
    const address = await advertised(placed, bound, resolver, (text) =>
      logMessage(log, 'info', text),
    )
    const sources = deferred<ApiSources>()
    const access = await accessOf(placed, log)
    undo.push(() => access?.close())
    const api = await openApiAt(placed, sources.promise, access, log)
    undo.push(() => api?.close())
    const consul = await openConsulAt(placed, sources.promise, access, log)
    undo.push(() => consul?.close())
    const dns = await openDnsAt(placed, sources.promise)
    undo.push(() => dns?.close())
    const { opened, configuration: held } = await openWithReleasedNames(placed, misread, warn)
    undo.push(() => opened.database.close())
    /** Whether a newly created data directory and key must survive a failed start. */
    const isNeeded = (): boolean =>
      hasStarted || (opened.restored === null && isMarked(held.dataDir))
    // Remove the directory while still holding its lock, so that no other process can have written
    // to it.
    undo.push(async () => {
      if (opened.isMade && !isNeeded()) await rm(held.dataDir, { recursive: true, force: true })
    })
    // Register for local discovery only after locking the data directory. Otherwise other agents
    // could wait for one that never starts to bootstrap the ring.
    const neighbours =
      !way && hasNeighbours(placed) ? await meetNeighbours(placed.cluster, address) : undefined
    undo.push(() => neighbours?.leave())
    const given = neighbours ? among(neighbours, held) : held
    const made = (file: string): void => {
      undo.push(() => (isNeeded() ? undefined : rm(file, { force: true })))
    }
    const configuration = way
      ? await keepKey({ ...way, configuration: given }, opened, { warn, made })
      : given
    checkKeys(configuration, opened, warn)
    checkRingPlace(configuration, address, opened)
    const useless = uselessReplace(configuration, opened)
    if (useless !== undefined)
      logMessage(
        log,
        'warn',
        msg`${useless.reason}. ${describeSteps(useless.steps)}`,
        useless.steps,
      )
    checkOpenApi(api?.address ?? '', configuration, opened)
    const encryption = await encryptionOf(configuration, log)
    undo.push(() => encryption?.close())
    const elsewhere =
      opened.restoredRing.record === null && configuration.seeds.length === 0
        ? await elsewhereOf(configuration, address, wires, encryption, log)
        : undefined
    if (encryption !== undefined) wires.guard(encryption.shield)
    await checkAlone(configuration, opened, address, bound, wires)
    const self = nodeOf(configuration, opened, address)
    speaker.name = self.name
    // A getter, because an ephemeral node can change its host ID while running.
    Object.defineProperty(speaker, 'hostId', { get: () => self.node.self })
    const recorder = await recorderOf(configuration, self, log)
    undo.push(() => recorder?.close())
    const data = await dataOf(configuration, self, opened, wires, address, log, options.storage)
    undo.push(() => data?.close())
    const agent = new RunningAgent({
      ...self,
      configuration,
      address,
      access,
      api,
      consul,
      dns,
      wires,
      opened,
      elsewhere,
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
    if (options.server !== undefined) tellUrlOf(options.server, agent)
    if (options.signals !== false) handOverAtSignals(agent, closingOf(agent, options.server))
    if (neighbours) void agent.ended.catch(() => undefined).then(() => neighbours.leave())
    if (configuration.healthFile !== '') {
      void keepHealthFile(configuration.healthFile, agent, warn)
    }
    return agent
  } catch (error) {
    await closeOpened(undo, warn)
    throw error
  }
}

/**
 * Returns a shutdown function that drains the application's services first, so that load balancers
 * stop routing to the server before it stops accepting connections.
 */
function closingOf(
  agent: RunningAgent,
  server: HttpServer | undefined,
): (() => Promise<void>) | undefined {
  if (server === undefined) return undefined
  const answerLast = lastRequestsOf(server)
  return () => agent.drainServices().then(answerLast)
}

/**
 * Binds to the `bind` address if one is configured, otherwise to the default port or the next free
 * one.
 */
function bindAt(configuration: Configuration): Promise<Bound> {
  const [host, port] = hostAndPort(configuration.bind)
  return isUnplaced(configuration)
    ? atFreePort(port, (free) => bindSockets(host, free))
    : bindSockets(host, port)
}

/**
 * Uses the agents discovered on this machine as seeds. Every instance of an application may set
 * `expect: 1`, so only the first keeps it and bootstraps a ring, which the others join.
 */
function among({ seeds, isFirst }: Neighbourhood, placed: Configuration): Configuration {
  const expect = isFirst || placed.expect !== 1 ? placed.expect : 0
  return Object.freeze({ ...placed, seeds, expect })
}

/**
 * Whether to discover other agents on this machine: true if neither an address nor seeds are
 * configured.
 */
function hasNeighbours(configuration: Configuration): boolean {
  return isUnplaced(configuration) && !isGiven(configuration.origins, 'seeds')
}

/**
 * Returns the reason, if any, why an agent without seeds must not bootstrap a ring.
 *
 * @throws {OperatorError} if `new` is set but bootstrapping is unsafe
 */
async function elsewhereOf(
  configuration: Configuration,
  address: Address,
  wires: Wires,
  encryption: Encryption | undefined,
  log: Log,
): Promise<Finding | undefined> {
  if (configuration.new)
    await checkFounder(configuration, address, wires, encryption?.shield, (reason, steps) =>
      logMessage(log, 'warn', msg`${reason}. ${describeSteps(steps)}`, steps),
    )
  const member = await memberBeside(configuration, address)
  return member === undefined ? undefined : belongsTo(member, configuration)
}

/** Imports and opens the encryption layer only if a keyring is configured. */
async function encryptionOf(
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
  const { Encryption } = await import('./encryption/encryption.js')
  const isOwn = keyring === ownKeyring(dataDir)
  return Encryption.open({ keyring, encryption, cluster, isOwn }, (level, text) =>
    log.say(level, text),
  )
}

/** This agent's node with its host ID and name. */
interface Self {
  readonly node: Node
  readonly hostId: string
  readonly name: string
}

/** Imports and opens the recorder only if `record` is set. */
async function recorderOf(
  { record, recordSize, recordKeep }: Configuration,
  self: Self,
  log: Log,
): Promise<Recorder | undefined> {
  if (record === '') return undefined
  const { openRecorder } = await import('./recording/recorder.js')
  return openRecorder({ path: record, size: recordSize * 1024 * 1024, keep: recordKeep, self, log })
}

/**
 * Imports and opens a data plane only if the built-in key-value store or an external store is
 * configured.
 */
async function dataOf(
  configuration: Configuration,
  { node, hostId }: Self,
  { witness, restoredRing }: Opened,
  wires: Wires,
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
  const anew = startAnew(configuration, formerOf(restoredRing.record?.record, hostId))
  checkRows(dataDir, { kv, keptRows: witness?.keepsRows === true, anew })
  if (kv && ownData)
    throw new OperatorError(
      'data.twice',
      msg`${setting('kv')} and ${setting('externalData')} cannot be combined: data is stored either
        in the agent or in an external store.`,
      'Choose one, and use the same on every node of the ring.',
    )
  if (ownData) {
    const { openOwnData } = await import('./data/own-data.js')
    return openOwnData(configuration, node, wires, address, hostId)
  }
  if (!kv) return undefined
  const { openData } = await import('./data/rows-data-plane.js')
  return openData(configuration, node, wires, address, hostId, log, storage)
}

/**
 * Checks that this node is not already running from a copy of its data directory. Probes the node's
 * previous address and the address that its peers have for it.
 *
 * @throws {OperatorError} identity.in-use
 */
async function checkAlone(
  configuration: Configuration,
  { restored, witness }: Opened,
  address: Address,
  { host }: Bound,
  wires: Wires,
): Promise<void> {
  if (restored === null) return
  const { cluster, dataDir, seeds } = configuration
  const { hostId, members, seen } = restored
  const others = [...seeds, ...members.map(({ identity }) => identity.address)]
  const name = nameOf(configuration) || hostId.slice(0, 8)
  const held = await heldBy(others, { hostId, name, address }, cluster, wires)
  for (const place of new Set([witness?.address, held?.address])) {
    if (place === undefined || place === address) continue
    const who = await whoLivesAt(place, cluster, host, wires.datagrams.shield)
    if (who?.hostId === hostId) throw inUse(dataDir, seen, who)
  }
}

function nodeOf(configuration: Configuration, opened: Opened, address: Address): Self {
  hashBy(sha256)
  const { cluster, dc, rack, tokens, gossip, expect, replace, ring } = configuration
  const { lockTtl, ephemeral } = configuration
  const { restored, restoredRing } = opened
  const hostId = restored?.hostId ?? randomUUID()
  const name = nameOf(configuration) || hostId.slice(0, 8)
  const identity = { cluster, hostId, name, address, dc, rack, tokens }
  const keepsData = configuration.kv || configuration.ownData
  const part = { expect, replaces: replace, ephemeral, keepsData, lockTtl }
  const chain = { ...part, ringSettings: ring, restoredRing }
  const { wall, now } = bothClocks()
  const around = { settings: gossip, restored, wall, random: entropy() }
  return { node: new Node({ ...identity, ...chain, ...around }, now), hostId, name }
}

/** Opens the API at `api`, and falls back to `apiElse` if that fails. See `Configuration`. */
async function openApiAt(
  given: Configuration,
  sources: Promise<ApiSources>,
  access: Access | undefined,
  log: Log,
): Promise<Api | undefined> {
  try {
    return await openApiWhere(given, given.api, sources, access, log)
  } catch (error) {
    if (given.apiElse === '' || !(error instanceof OperatorError)) throw error
    const opened = await openApiWhere(given, given.apiElse, sources, access, log)
    const place = opened ? `The API listens on ${opened.address}` : 'The API is disabled'
    const next = msg`${place}; to change that, set ${setting('api')} or MURMUR_AGENT_API.`
    logMessage(
      log,
      'info',
      msg`Cannot listen on MURMUR_API=${given.api}, so that variable applies only
      to CLI commands. ${next}`,
    )
    return opened
  }
}

async function openApiWhere(
  given: Configuration,
  api: string,
  sources: Promise<ApiSources>,
  access: Access | undefined,
  log: Log,
): Promise<Api | undefined> {
  const { apiHosts, apiOpen, apiCert, apiKey } = given
  // An agent without a configured address uses the next free port if the default is taken.
  const isChosen = isGiven(given.origins, 'api') && given.apiElse === ''
  const isFree = isUnplaced(given) && !isChosen && api === ownSettings.api.default
  const place = api === 'off' ? undefined : apiPlace(api)
  if (place === undefined) return undefined
  const certificate = await certificateOf({ apiCert, apiKey }, log)
  // With tokens, DNS rebinding is harmless because a foreign page has no token. Without --api-open,
  // non-browser clients may use any host name, for backward compatibility.
  const anyName = access !== undefined || !apiOpen
  try {
    const options = { names: apiHosts, anyName, isFree, access, certificate }
    const open = (at: ApiPlace): Promise<Api> => openApi(at, sources, options)
    const opened =
      'port' in place && isFree
        ? await atFreePort(place.port, (port) => open({ ...place, port }))
        : await open(place)
    if (access && !certificate && isBeyondLoopback(opened.address))
      logMessage(log, 'warn', msg`The API at ${opened.address} ${PLAIN_TOKENS}`)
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
async function openConsulAt(
  { consul, apiOpen, tokensFile }: Configuration,
  sources: Promise<ApiSources>,
  access: Access | undefined,
  log: Log,
): Promise<ConsulListener | undefined> {
  const place = splitAddress(consul)
  if (place === undefined) return undefined
  const { openConsul } = await import('./consul/listener.js')
  const opened = await openConsul(place, sources, access)
  if (tokensFile !== '' && isBeyondLoopback(opened.address))
    log.say('warn', `The Consul-compatible API at ${opened.address} ${PLAIN_PATRONI}`)
  if (!isOpenApi(opened.address, { tokensFile }) || apiOpen) return opened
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
async function openDnsAt(
  { dns, dnsZone }: Configuration,
  sources: Promise<ApiSources>,
): Promise<DnsServer | undefined> {
  const place = splitAddress(dns)
  if (place === undefined) return undefined
  const names = sources.then(async ({ services: { known } }) => {
    await known.acquainted
    return {
      zone: dnsZone.toLowerCase(),
      named: (service: string) => known.named(service),
      hostOf: (node: string) => known.hostOf(node),
    }
  })
  const { openDns } = await import('./dns/server.js')
  return openDns(place, names)
}

/** Imports the TLS code only if a certificate or key file is configured. */
async function certificateOf(files: CertificateFiles, log: Log): Promise<Certificate | undefined> {
  if (files.apiCert === '' && files.apiKey === '') return undefined
  const { openCertificate } = await import('./api/certificate.js')
  return openCertificate(files, (level, text) => log.say(level, text))
}

/** Loads the tokens file, unless none is configured or both HTTP listeners are disabled. */
async function accessOf(
  { tokensFile, api, consul }: Configuration,
  log: Log,
): Promise<Access | undefined> {
  if (tokensFile === '' || (api === 'off' && splitAddress(consul) === undefined)) return undefined
  return openAccess(tokensFile, (level, text) => log.say(level, text))
}
