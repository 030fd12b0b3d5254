/**
 * A running agent: drives the node, emits its events, keeps its seeds resolved, and stops by
 * `leave`, `drain` or `now`. It only relays the node's decisions. Liveness is decided in the node,
 * never here.
 */
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as v from 'valibot'
import {
  createAdvice,
  formatRejection,
  type AdvisedRejection,
  type AdvisedStep,
} from '../base/advice.js'
import type { Address, Millis, Ticket } from '../base/machine.js'
import { STORE_KIND_METADATA_KEY } from '../cluster/changes/streaming-metadata.js'
import { isLockEvent, type LockEvent } from '../cluster/locks/lock-event.js'
import type { Node, NodeCommand, NodeEvent } from '../cluster/node.js'
import { getCustomSettings, type CustomSettings } from '../cluster/cluster-settings.js'
import { MAX_FEATURE_LEVEL, hasFeature } from '../cluster/record/features.js'
import { findBannedNode, findRingMember, type BannedNode } from '../cluster/record/record.js'
import { RING_METADATA_KEY } from '../cluster/ring-metadata.js'
import type { HostId, Identity } from '../gossip/identity.js'
import {
  EVENT_DEFINITIONS,
  isEvent,
  toEventPayload,
  type AgentEvent,
  type EventDetails,
  type EventName,
} from './events/events.js'
import { BUILD_METADATA_KEY, encodeBuild } from '../cluster/reports/build-info.js'
import { API_METADATA_KEY, SCHEME_METADATA_KEY } from '../client/address.js'
import { requestSchemas, type ServiceDefinition } from '../client/request-schemas.js'
import { encodeApiAddress } from './api/api-metadata.js'
import type { AccessControl } from '../features/security/api/access.js'
import type { MetricRegistry } from '../features/monitoring/agent/metrics.js'
import type { Api } from './api/server.js'
import type { ConsulListener } from '../features/consul/agent/listener.js'
import { readPrimaryTerms } from '../features/consul/agent/consul-store.js'
import type { ApiSources, StopHow } from './api/sources.js'
import type { DnsServer } from '../features/dns/agent/server.js'
import type { AgentDataPlane } from '../features/kv/agent/agent-data-plane.js'
import {
  Channels,
  type ChannelsDeps,
  type ChannelOptions,
} from '../features/channels/agent/channels.js'
import type { ProgramChannel, ProgramNode } from '../features/channels/agent/channels.js'
import {
  openApplicationRpc,
  type ApplicationRpc,
} from '../features/channels/agent/application-rpc.js'
import { monotonic, wallTime } from './system/clock.js'
import { getManagedKeyringPath } from './configuration/managed-keyring.js'
import {
  getPreviousMembership,
  adviseStopAndFreshStart,
  type PreviousMembership,
} from './configuration/rejoin-advice.js'
import type { Configuration } from './configuration/configuration.js'
import {
  getDefaultServiceId,
  parseServiceSetting,
  type ServiceSetting,
} from './configuration/service-setting.js'
import type { OpenedDataDirectory } from './disk/data-directory.js'
import { describeDiskError, describeDiskRemedy } from './disk/disk-fault.js'
import { STATE_LOG_ZEROED, STATE_LOST } from './disk/lost-state.js'
import { deferred, within } from './system/deferred.js'
import type { Encryption } from '../features/security/encryption/encryption.js'
import { encodeJoinToken } from './keys/join-token.js'
import { openKeyring } from './disk/keyring-file.js'
import { Driver } from './driver.js'
import { warnOnce } from '../client/warn-once.js'
import { describeValue } from '../base/describe-value.js'
import { errorMessage } from '../base/error-details.js'
import { OperatorError } from './failure.js'
import { createFatalError, createWriteFailureError } from './process/fatal.js'
import { suggestEventName } from './events/event-names.js'
import { Journal, type Listener } from './events/journal.js'
import type { Announcement } from './events/event-types.js'
import { silentLog, type Log } from './events/log.js'
import { isUnauthenticatedApi, createOpenApiFinding } from './health/unauthenticated-api.js'
import { LocalFindings } from './health/local-findings.js'
import { msg, setting, type MessageText } from '../base/message.js'
import { renderForOrigins } from './configuration/origins.js'
import { detectOneSidedEncryption } from '../features/security/encryption/one-sided-encryption.js'
import {
  isLivePeer,
  NOT_READY_JOINING,
  NOT_READY_LOCK_GRACE,
  computeReadiness,
  type Readiness,
} from './health/readiness.js'
import { ConnectivityMonitor } from './health/connectivity-monitor.js'
import { AddressFamilyCheck } from './health/address-family.js'
import type { Recorder } from '../features/recording/agent/recorder.js'
import { getLocalBuild, getVersion } from './system/release.js'
import { reportRejection } from './joining/rejection.js'
import { createNoRingAdvisor } from './health/no-ring-advice.js'
import { routesToSelf } from './net/identity-check.js'
import { SeedLookup, type Resolver } from './net/seeds.js'
import { Catalogue } from '../features/services/agent/catalogue.js'
import { PersistedServices } from '../features/services/agent/persisted-services.js'
import type { ServedService } from '../features/services/agent/served-service.js'
import { LocalServices } from '../features/services/agent/services.js'
import type { ReportedStatus } from '../features/services/agent/watched-service.js'
import { createPauseReporter } from './health/process-pauses.js'
import { StateStore } from './disk/state-store.js'
import { collectTrafficCounters } from './api/traffic.js'
import { LiveSettings } from './configuration/live-settings.js'
import type { AgentTransport } from './net/transport.js'
import { startListenerWatchdog } from './health/listener-watchdog.js'
import { watchWallClock } from './health/wall-clock-watch.js'
import { writeLeftMarker, writeNodeManifest } from './disk/node-manifest.js'
import { createFinding, type Finding, type FindingEvidence } from '../cluster/reports/finding.js'
import type { ServiceInstance } from '../cluster/reports/service-metadata.js'
import {
  encodeFindings,
  collectSelfReportedFindings,
} from '../cluster/reports/findings-metadata.js'
import {
  addClusterFlags,
  isStartAgentStep,
  describeBannedNode,
} from '../cluster/reports/start-flags.js'
import {
  explainMissingRing,
  checkNotJoined,
  checkMissingRing,
  checkForeignSeeds,
} from '../cluster/reports/no-ring.js'
import { findSoleFounder } from '../features/doctor/core/non-members.js'
import type { Ring } from '../ring/ring.js'
import { ReleaseOnExit } from '../features/locks/agent/release-on-exit.js'
import { lead, type LeadOptions, type LeaderRun } from '../features/locks/agent/lead.js'
import { AgentLocks, type Lock, type LockOptions } from '../features/locks/agent/locks.js'
import { ChannelError } from '../features/channels/agent/channel-error.js'
import { ShareError } from '../features/sharding/agent/share-error.js'
import type { Share, ShareOptions } from '../features/sharding/agent/shared-group.js'
import { SharedGroups, type ShareHost } from '../features/sharding/agent/shared-groups.js'
import { KeyOwners } from './key-owners.js'

/** Advice for disk failures while the agent is running. */
const DISK_ADVICE =
  'Check free space, inodes and permissions. The agent recovers without a restart.'

/** The read-only methods of a node. */
export type NodeReader = Pick<Node, 'view' | 'status' | 'evidence'>

/**
 * An agent embedded in this process.
 *
 * @example
 *   const agent = await runAgent(configurationOf({ name: 'worker-1', seeds: ['10.0.0.2:7946'] }))
 *   agent.on('member.down', ({ node }) => console.log(`${node} is down`))
 *   await agent.joined
 *   const [first] = agent.ownersOf('job 17')
 */
export interface Agent {
  /** Resolves when the sockets, the API and gossip are up. Rejects if the agent stops first. */
  readonly ready: Promise<void>
  /**
   * Resolves when another node is up, or when the agent has no seed except itself. An `ephemeral`
   * agent also waits to join the ring, if one exists or is expected. Rejects if the agent stops
   * first.
   */
  readonly joined: Promise<void>
  /** Resolves after `stop`. Rejects with an OperatorError if a fatal error stops the agent. */
  readonly ended: Promise<void>
  readonly hostId: HostId
  readonly name: string
  /** The address that this agent advertises to other nodes. */
  readonly address: Address
  /** HOST:PORT of the HTTP API or `unix:PATH`, or '' if the API is disabled. */
  readonly api: Address
  readonly node: NodeReader
  /** Returns the monotonic time that the methods of `node` take as an argument. */
  now(): number
  /** Submits a command to the node. Returns the reason if it is rejected, otherwise undefined. */
  command(command: NodeCommand): string | undefined
  /** Calls `listener` for every later event. Returns a function that unsubscribes. */
  subscribe(listener: Listener): () => void
  /** Like `subscribe`, for one kind of event, with typed details. */
  on<Name extends EventName>(event: Name, listener: (entry: AgentEvent<Name>) => void): () => void
  /** Returns the current token ring. Its members are identified by host ID. */
  ring(): Ring
  /**
   * Returns the replicas of a key in ring order, live nodes first. A string is encoded as UTF-8.
   * This is the local view, so two nodes can briefly disagree. For exclusive ownership use `share`.
   *
   * @param keyspace whose replication applies; the default is three replicas per datacenter
   * @throws {RangeError} when the ring has no such keyspace
   */
  ownersOf(key: string | Uint8Array, keyspace?: string): readonly ProgramNode[]
  /**
   * Returns the cluster-wide application settings by name, such as `app.schema`. The event
   * `ring.configured` reports each change with its epoch, which is the same on all nodes.
   */
  settings(): CustomSettings
  /**
   * Acquires a cluster-wide lock. `await using` needs TypeScript or Node 24; otherwise call
   * `lock.release()` in a `finally` block.
   *
   * @example
   *   await using lock = await agent.lock('doc:17', { wait: 2000 })
   *   console.log(`holding the lock on document 17 with fencing token ${lock.token}`)
   *
   * @throws {LockError} if the lock is not acquired in time. If `signal` aborts, throws its reason.
   */
  lock(name: string, options?: LockOptions): Promise<Lock>
  /**
   * Campaigns for leadership while the agent runs, and calls `run` each time it is elected. At most
   * one process is the leader at a time. The `signal` passed to `run` aborts before another leader
   * is elected, and this process campaigns again only after `run` has finished. If `run` returns on
   * its own, this process steps down and campaigns again after a second.
   *
   * If `run` throws, the lock is released and the promise rejects with that error. Errors thrown
   * after its `signal` has aborted are ignored. The promise resolves once `options.signal` aborts or
   * the agent stops, and `run` has finished.
   *
   * @example
   *   await agent.lead('nightly', async ({ token, signal }) => {
   *     while (!signal.aborted) {
   *       console.log(`the only timer of the cluster, with token ${token}`)
   *       await sleep(60_000, undefined, { signal })
   *     }
   *   })
   */
  lead(name: string, run: LeaderRun, options?: LeadOptions): Promise<void>
  /**
   * Joins a shard group until the agent stops. The group's shards are distributed over all agents
   * that join it, and each key has at most one owner at a time.
   *
   * @throws {ShareError}
   * @throws {RangeError} if `parts` is not a power of two up to 4096
   */
  share(group: string, options: ShareOptions): Promise<Share>
  /**
   * Opens a channel for messages between the application instances that open the same name.
   * Channels work without a ring.
   *
   * @throws {ChannelError}
   */
  channel(name: string, options?: ChannelOptions): ProgramChannel
  /**
   * Registers a service until the agent stops. The service is up while its port is open.
   *
   * @example
   *   server.listen(8080, () => agent.serve({ name: 'web', port: 8080 }))
   *
   * @throws {TypeError} if the name or the port is invalid
   * @throws {OperatorError} if the agent's limit on services is reached
   */
  serve(service: ServiceDefinition): ServedService
  /**
   * Returns the service instances in the cluster, in any state, optionally only those of one name.
   */
  services(name?: string): readonly ServiceInstance[]
  /**
   * The HTTP URL of this application, such as http://10.0.0.5:8080. Other instances see it as this
   * node's `url`. The option `server` sets it automatically.
   */
  url: string | undefined
  /**
   * Returns the join token, for the setting `join` of other agents. It contains the cluster's
   * encryption key, so anyone who has it can join the cluster.
   *
   * @throws {OperatorError} if the cluster is not encrypted
   */
  joinCode(): Promise<string>
  /**
   * Returns the text of `GET /metrics`, without request latencies, to append to the application's
   * own metrics. It also works if the API is disabled.
   *
   * @example
   *   response.end((await register.metrics()) + (await agent.metrics()))
   */
  metrics(): Promise<string>
  /**
   * Adds the same metrics to a prom-client registry.
   *
   * @example
   *   import { register } from 'prom-client'
   *   await agent.registerMetrics(register)
   */
  registerMetrics(registry: MetricRegistry): Promise<void>
  /**
   * Stops the agent. `leave` and `drain` first notify the other nodes and release all locks: their
   * signals abort, and the work that they protect has one second to finish. A further call with
   * `now` skips that wait.
   *
   * @param how defaults to `drain`
   */
  stop(how?: StopHow): Promise<void>
}

export interface RunningAgentDeps {
  readonly configuration: Configuration
  readonly node: Node
  readonly hostId: HostId
  readonly name: string
  readonly address: Address
  /**
   * Access control for the agent's API and the Consul-compatible one. Undefined if authentication
   * is disabled.
   */
  readonly access: AccessControl | undefined
  readonly api: Api | undefined
  readonly consul: ConsulListener | undefined
  readonly dns: DnsServer | undefined
  readonly transport: AgentTransport
  readonly opened: OpenedDataDirectory
  /**
   * The reason, if any, why this agent must not bootstrap a ring although its data directory has
   * none.
   */
  readonly bootstrapObstacle: Finding | undefined
  /** Wraps the node to record its inputs. Undefined if recording is off. */
  readonly recorder: Recorder | undefined
  /** The built-in key-value store or the link to an external one, if either is configured. */
  readonly data: AgentDataPlane | undefined
  /** Undefined if there is no keyring. */
  readonly encryption: Encryption | undefined
  readonly log: Log
  readonly resolver: Resolver
}

/** The note is shown to others who wait for the lock. */
const DEFAULT_LOCK_NOTE = `pid ${process.pid}`
/** How long an ephemeral agent waits to be removed from the ring. */
const RING_LEAVE_TIMEOUT_MS: Millis = 3000
/** How long to wait for peers to learn that this node is leaving. */
const LEAVE_GOSSIP_TIMEOUT_MS: Millis = 1000
/** How long to wait for the last writes of the node, the recorder and the data plane. */
const FLUSH_TIMEOUT_MS: Millis = 5000
/** How long the application's work on shards may continue while the agent stops. */
const SHARD_HANDOVER_TIMEOUT_MS: Millis = 5000

/** How often the seeds resolved so far are probed while other DNS lookups are pending. */
const SEED_PROBE_INTERVAL_MS: Millis = 1000

/** The number of peer addresses stored in the node manifest (witness.json). */
const MANIFEST_PEER_COUNT = 3
const MANIFEST_RETRY_DELAY_MS: Millis = 1000

/** Returns the metadata value that names this node's storage mode, or null if it stores no rows. */
function encodeStorageMode({ kv, ownData }: Configuration): Uint8Array | null {
  if (kv) return Buffer.from('kv')
  return ownData ? Buffer.from('own') : null
}

export class RunningAgent implements Agent {
  readonly name: string
  readonly address: Address
  readonly api: Address
  readonly node: Node
  readonly now = monotonic
  readonly sources: ApiSources
  private readonly deps: RunningAgentDeps
  private readonly driver: Driver<NodeCommand, NodeEvent>
  private readonly journal: Journal
  private readonly store: StateStore
  private readonly seeds: SeedLookup
  private readonly findings = new LocalFindings(
    (command) => this.command(command),
    (found) =>
      encodeFindings(
        found.map((each) => this.adaptFindingSteps(each)),
        this.featureLevel,
      ),
  )
  private readonly pauseReporter = createPauseReporter(this.findings, monotonic)
  private readonly connectivity: ConnectivityMonitor
  private readonly addressFamily: AddressFamilyCheck
  private readonly noRingAdvisor: ReturnType<typeof createNoRingAdvisor>
  private readonly stopClockWatch = watchWallClock((wall) => this.command({ kind: 'clock', wall }))
  private stopListenerWatchdog: ReturnType<typeof startListenerWatchdog> | undefined
  private readonly startedAt = monotonic()
  private readonly becameReady = deferred<undefined>()
  readonly ready = this.becameReady.promise
  private readonly becameMember = deferred<undefined>()
  readonly joined = this.becameMember.promise
  private readonly owners: KeyOwners
  /** Opened on the first use of a channel or shard group. */
  private applicationRpc: ApplicationRpc | undefined
  private channels: Channels | undefined
  private shares: SharedGroups | undefined
  private readonly locks = new AgentLocks({
    command: (command) => this.command(command),
    heldUntil: () => this.node.locksHeldUntil,
    record: () => this.node.namedRecord?.record,
    explainNotJoined: () => this.whyNoRing(),
    explainGracePeriod: () =>
      collectSelfReportedFindings(this.node.view(monotonic())).find(
        ({ code }) => code === 'locks.resting',
      ),
    warn: (text) => this.deps.log.say('warn', text),
  })
  private readonly releaseOnExit = new ReleaseOnExit(() => {
    const { datagrams } = this.deps.transport
    return this.node
      .lastWords()
      .flatMap(({ to, bytes }) => datagrams.prepareDetachedDatagram(to, bytes) ?? [])
  })
  private readonly localServices = new LocalServices({
    address: () => this.address,
    publish: (key, value) => this.command({ kind: 'publish', key, value }),
    quota: () => this.deps.configuration.gossip.factQuota,
    isUp: (name): boolean => this.catalogue.getInstances(name).some(({ state }) => state === 'up'),
    findings: this.findings,
  })
  /** The application's own services, by ID. Bounded by the limit on services. */
  private readonly serviceHandles = new Map<string, ServedService>()
  private readonly catalogue = new Catalogue({
    node: () => this.node,
    emit: (event, { node: name, hostId }, details) =>
      this.journal.emit(
        { level: EVENT_DEFINITIONS[event].level, event, about: { name, hostId }, details },
        this.logEvent,
      ),
  })
  private readonly finished = deferred<undefined>()
  readonly ended = this.finished.promise
  /** Resolved when peers have learned that this node is leaving. */
  private readonly leftGossip = deferred<undefined>()
  /** Resolved when this node has been decommissioned from the ring. */
  private readonly leftRing = deferred<undefined>()
  /** Resolved by `stop('now')`, which cuts short the waits of an earlier stop. */
  private readonly stopNow = deferred<undefined>()
  /** The last write of the node manifest. Writes are chained on it. */
  private manifestWrite = Promise.resolve()
  /** This node's identity for the manifest. Set when gossip starts. */
  private identity: Identity | undefined
  /** The manifest as last written, to skip identical writes. */
  private manifestJson = ''
  /** Set from a failed manifest write until a retry succeeds. */
  private manifestRetryTimer: NodeJS.Timeout | undefined
  /** The range movements in the last announced ring record. Bounded by the record. */
  private lastMoveIds: readonly string[] = []
  /** Whether any peer has ever been up. */
  private hadPeer = false
  /** Whether seed resolution has produced a first result, or there are no seeds. */
  private areSeedsResolved: boolean
  private hasJoined = false
  private stopping = false
  private failure: OperatorError | undefined

  constructor(deps: RunningAgentDeps) {
    const { node, transport, opened, name, address } = deps
    this.deps = deps
    this.areSeedsResolved = deps.configuration.seeds.length === 0
    this.owners = new KeyOwners(node)
    this.node = node
    this.name = name
    this.address = address
    this.api = deps.api?.address ?? ''
    const localNode = {
      name,
      get hostId() {
        return node.self
      },
    }
    this.journal = new Journal(localNode, wallTime)
    this.driver = new Driver(deps.recorder ?? node, {
      send: (to, bytes) => transport.datagrams.send(to, bytes),
      stream: (to, bytes, hold) => transport.streams.send(to, bytes, hold),
      persist: (ticket, key, bytes) => this.store.persist(ticket, key, bytes),
      event: (event) => this.onEvent(event),
    })
    this.store = new StateStore(
      opened.database,
      (ticket, ok) => this.onStored(ticket, ok),
      () => {
        this.reportDiskFailure({ error: 'no response for 10 s' })
        deps.log.say(
          'error',
          `The disk of the data directory has not responded for 10 s. ${DISK_ADVICE}`,
        )
      },
    )
    deps.log.onGap((lines) => this.emit('log.dropped', { lines }))
    this.addressFamily = new AddressFamilyCheck({
      address,
      canSendTo: (to) => transport.datagrams.canSendTo(to),
      findings: this.findings,
    })
    this.connectivity = new ConnectivityMonitor({
      address,
      findings: this.findings,
      log: (level, text) => deps.log.say(level, text),
      view: () => this.node.view(monotonic()),
      seeds: () => this.node.seeds(),
      identity: (memberId) => this.node.identityOf(memberId),
      evidence: (memberId) => this.node.evidence(memberId),
      now: wallTime,
      sleep: (millis) => sleep(millis, undefined, { ref: false }),
      canSendTo: (to) => transport.datagrams.canSendTo(to),
      isRejectedBy: async (seed) =>
        this.node.ringView().foreigners.some(({ from }) => from === seed) ||
        ((await deps.encryption?.waitIfRejectedBy(seed)) ?? false),
      routesToSelf: (seed) => routesToSelf(seed, deps.configuration.cluster, transport),
      detectOneSidedEncryption: (seed) =>
        detectOneSidedEncryption(seed, deps.configuration.cluster, deps.encryption !== undefined),
      isMember: () => this.node.record !== undefined,
    })
    this.noRingAdvisor = createNoRingAdvisor({
      whyNoRing: () => this.whyNoRing(),
      log: (text) => this.logAdvice(text),
    })
    this.seeds = this.createSeedLookup(deps)
    this.sources = this.createApiSources(deps)
  }

  /** Changes if an ephemeral agent rejoins as a new member. */
  get hostId(): HostId {
    return this.node.self
  }

  start(): void {
    this.deps.transport.setReceiver(this.driver)
    this.deps.data?.connect((command) => this.command(command), this.findings)
    // Published before gossip starts, so that a peer that sees this node's ring record also sees
    // its storage mode.
    const storageMode = encodeStorageMode(this.deps.configuration)
    if (storageMode !== null)
      this.driver.command({ kind: 'publish', key: STORE_KIND_METADATA_KEY, value: storageMode })
    // Publish the scheme first, so that no peer sees the API address without it.
    if (this.deps.api?.certificate !== undefined)
      this.driver.command({
        kind: 'publish',
        key: SCHEME_METADATA_KEY,
        value: Buffer.from('https'),
      })
    const api = encodeApiAddress(this.api, this.address)
    if (api !== null) this.driver.command({ kind: 'publish', key: API_METADATA_KEY, value: api })
    this.driver.command({
      kind: 'publish',
      key: BUILD_METADATA_KEY,
      value: encodeBuild(getLocalBuild()),
    })
    const { configuration } = this.deps
    for (const text of configuration.service) this.addService(parseServiceSetting(text))
    const warn = (text: string): void => this.deps.log.say('warn', text)
    if (!configuration.ephemeral)
      this.localServices.restore(new PersistedServices(configuration.dataDir, warn), warn)
    if (isUnauthenticatedApi(this.api, configuration) && !configuration.apiOpen)
      this.findings.report(createOpenApiFinding(this.api))
    if (this.deps.bootstrapObstacle !== undefined) this.findings.report(this.deps.bootstrapObstacle)
    if (this.deps.opened.hasLostWrites) this.findings.report(STATE_LOST)
    else if (this.deps.opened.hasZeroedTail) this.findings.report(STATE_LOG_ZEROED)
    this.updateStaleDiskFinding()
    this.startEncryption()
    this.startWatchers()
    // An application without a log may not need a ring, so it is advised only when it uses one.
    if (this.deps.log !== silentLog) this.noRingAdvisor.wanted()
    void this.startGossip()
  }

  command(command: NodeCommand): string | undefined {
    const rejection = this.submitCommand(command)
    return rejection && formatRejection(rejection)
  }

  private submitCommand(command: NodeCommand): AdvisedRejection | undefined {
    for (const effect of this.driver.command(command))
      if (effect.kind === 'event' && effect.event.kind === 'command.refused') return effect.event
    return undefined
  }

  subscribe(listener: Listener): () => void {
    return this.journal.subscribe(validateListener(listener))
  }

  on<Name extends EventName>(event: Name, listener: (entry: AgentEvent<Name>) => void): () => void {
    const suggestion = suggestEventName(event)
    // Only a warning, because another version may have this event.
    if (suggestion !== undefined)
      warnOnce(event, `Unknown event ${event}. Did you mean ${suggestion}?`)
    const callback = validateListener(listener)
    return this.subscribe((entry) => {
      if (isEvent(entry, event)) callback(entry)
    })
  }

  ring(): Ring {
    return this.owners.ring
  }

  ownersOf(key: string | Uint8Array, keyspace?: string): readonly ProgramNode[] {
    return this.owners.findOwners(key, keyspace)
  }

  settings(): CustomSettings {
    return getCustomSettings(this.node.record?.record.config ?? [])
  }

  lock(name: string, options?: LockOptions): Promise<Lock> {
    this.noRingAdvisor.wanted()
    return this.locks.lock(name, { note: DEFAULT_LOCK_NOTE, ...options })
  }

  async lead(name: string, run: LeaderRun, options?: LeadOptions): Promise<void> {
    // Validate now: `run` is called only after election, when an error could no longer be traced to
    // this call.
    if (typeof run !== 'function')
      throw new TypeError(`The callback of lead() must be a function, not ${describeValue(run)}`)
    this.noRingAdvisor.wanted()
    return lead(this.locks, name, run, { note: DEFAULT_LOCK_NOTE, ...options })
  }

  share(group: string, options: ShareOptions): Promise<Share> {
    // Report invalid calls by rejecting the promise, not by throwing.
    return Promise.resolve().then(() => {
      if (this.stopping) throw new ShareError('share.closed', 'This agent is stopping.')
      this.noRingAdvisor.wanted()
      this.shares ??= new SharedGroups(this.openApplicationDeps())
      return this.shares.share(group, options)
    })
  }

  channel(name: string, options?: ChannelOptions): ProgramChannel {
    if (this.stopping) throw new ChannelError('channel.closed', 'This agent is stopping.')
    return this.openChannels().channel(name, options)
  }

  serve(service: ServiceDefinition): ServedService {
    const read = v.safeParse(requestSchemas.service, service)
    if (!read.success) throw new TypeError(`Invalid service: ${v.summarize(read.issues)}`)
    const id = this.addService(read.output)
    const setStatus = (status: ReportedStatus, words = ''): void => {
      // Ignore the call if a later registration with the same ID has replaced this one.
      if (this.serviceHandles.get(id) === served) this.localServices.reportStatus(id, status, words)
    }
    const end = (): void => {
      if (this.serviceHandles.get(id) !== served) return
      this.serviceHandles.delete(id)
      this.localServices.remove(id)
    }
    const served: ServedService = {
      drain: (isDraining = true) => setStatus(isDraining ? 'draining' : 'resumed'),
      say: (isWell, words) => setStatus(isWell ? 'up' : 'failing', words),
      end,
      [Symbol.dispose]: end,
    }
    this.serviceHandles.set(id, served)
    return served
  }

  services(name?: string): readonly ServiceInstance[] {
    const { all } = this.catalogue
    return name === undefined ? all : all.filter((each) => each.name === name)
  }

  /** Marks all local services as draining, and resolves once peers have had time to learn that. */
  drainServices(): Promise<void> {
    return this.localServices.drain()
  }

  /**
   * @param setting a string is a parse error, which settings validation should have caught
   * @returns the service's ID
   */
  private addService(setting: ServiceSetting | string): string {
    if (typeof setting === 'string') throw new RangeError(setting)
    const id = getDefaultServiceId(setting)
    this.localServices.add(id, setting, true)
    return id
  }

  get url(): string | undefined {
    return this.channels?.url
  }

  set url(url: string | undefined) {
    this.openChannels().url = url
  }

  private openChannels(): Channels {
    return (this.channels ??= new Channels(this.openApplicationDeps()))
  }

  /** Returns what channels and shard groups need from this agent. Opens their RPC on first use. */
  private openApplicationDeps(): ChannelsDeps & ShareHost {
    const { node, address, locks, owners } = this
    const subscribe = (listener: Listener): (() => void) => this.subscribe(listener)
    this.applicationRpc ??= openApplicationRpc({ ...this.deps, subscribe })
    return {
      get hostId() {
        return node.self
      },
      address,
      locks,
      rpc: this.applicationRpc,
      ring: () => owners.ring,
      features: () => node.record?.record.features ?? MAX_FEATURE_LEVEL,
      endpoint: (memberId) => owners.findNode(memberId),
      getMetadata: (key) => node.said(key),
      publish: (key, value) => this.command({ kind: 'publish', key, value }),
      time: () => Math.round(node.time(monotonic())),
      subscribe,
      warn: (text) => this.deps.log.say('warn', text),
    }
  }

  async metrics(): Promise<string> {
    // Imported lazily, because most agents are never scraped.
    const { renderMetrics } = await import('../features/monitoring/agent/metrics.js')
    return renderMetrics(this.sources)
  }

  async registerMetrics(registry: MetricRegistry): Promise<void> {
    const { registerMetrics } = await import('../features/monitoring/agent/metrics.js')
    registerMetrics(this.sources, registry)
  }

  async joinCode(): Promise<string> {
    const { keyring, cluster } = this.deps.configuration
    if (keyring === '')
      throw new OperatorError(
        'code.none',
        `The cluster ${cluster} is not encrypted, so it has no join token.`,
        msg`Start other agents with ${setting('seeds', this.address)}. A cluster created with
          ${setting('new')} is encrypted and has a join token.`,
      )
    const [key] = (await openKeyring(keyring)).keys
    const others = this.node.view(monotonic()).members.filter(isLivePeer)
    const seeds = [this.address, ...others.map(({ address }) => address)]
    return encodeJoinToken({
      cluster,
      seeds,
      key,
      ring: this.node.ringView().clusterId || undefined,
    })
  }

  async stop(how: StopHow = 'drain'): Promise<void> {
    // Validate first, because a stop that fails halfway cannot be retried.
    if (!['leave', 'drain', 'now'].includes(how))
      throw new TypeError(
        `The stop mode must be 'leave', 'drain' or 'now', not ${describeValue(how)}`,
      )
    if (how === 'now') this.stopNow.resolve(undefined)
    if (!this.stopping) {
      this.stopping = true
      await this.leaveGracefully(how)
      await this.closeComponents(how)
    }
    await this.finished.promise.catch(() => undefined)
  }

  /** Returns the reason, if any, why this agent has not joined an existing ring. */
  private findReasonNotInRing(): Finding | undefined {
    const { bootstrapObstacle } = this.deps
    if (this.node.record === undefined && bootstrapObstacle !== undefined) return bootstrapObstacle
    return checkNotJoined(this.node.view(monotonic()), this.node.ringView())
  }

  /** Why this agent has no ring; undefined if it has one. */
  private whyNoRing(): Finding | undefined {
    if (this.node.record !== undefined) return undefined
    const [view, ring] = [this.connectivity.view(), this.node.ringView()]
    const [finding] = [...checkForeignSeeds(view, ring), ...checkMissingRing(view, ring)]
    return this.findReasonNotInRing() ?? finding ?? explainMissingRing(view, ring)
  }

  /** Logs advice, or emits a process warning if the application supplied no log. */
  private logAdvice(text: MessageText): void {
    const { log, configuration } = this.deps
    const message = renderForOrigins(configuration.origins, text)
    if (log === silentLog) process.emitWarning(message, { type: 'MurmurationWarning' })
    else log.say('info', message)
  }

  /**
   * Starts the node. If it may bootstrap a ring, it first waits until no seed rejects its key. With
   * an outdated key it would see no peers and bootstrap a second ring.
   */
  private async startGossip(): Promise<void> {
    const { encryption, configuration } = this.deps
    const mayBootstrap = configuration.expect > 0 && this.node.record === undefined
    if (!this.areSeedsResolved)
      this.driver.command({ kind: 'seeds', addresses: [], unresolved: true })
    if (encryption !== undefined && mayBootstrap) {
      await this.waitUntilSeedsAcceptKey(encryption)
      this.driver.command({ kind: 'start' })
    } else {
      this.driver.command({ kind: 'start' })
      void this.seeds.start()
    }
  }

  /** Returns as soon as one seed accepts the key, without waiting for slow DNS lookups. */
  private async waitUntilSeedsAcceptKey(encryption: Encryption): Promise<void> {
    const found = (): Address[] => this.seeds.list().flatMap(({ addresses }) => addresses)
    const resolved = this.seeds.start().then(() => true)
    while ((await within(resolved, SEED_PROBE_INTERVAL_MS)) === undefined)
      if (this.stopping || (await encryption.probeSeeds(found())).includes(true)) return
    await encryption.waitUntilKeyAccepted(found())
  }

  private startEncryption(): void {
    this.deps.encryption?.start({
      findings: this.findings,
      publish: (key, value) => {
        this.command({ kind: 'publish', key, value })
        // The prepared lock release must be encrypted with the current key.
        this.releaseOnExit.updateDatagrams()
      },
      view: () => this.node.view(monotonic()),
      ring: () => this.node.record?.record.members.map(({ hostId }) => hostId),
      subscribe: (then) => void this.subscribe(then),
      isPeer: (address) => {
        const { members, seeds } = this.node.view(monotonic())
        // After a restart with an outdated key, gossip has no members, so check the ring record
        // too.
        const record = this.node.record?.record
        // For a node that bootstrapped alone, any sender may be from the ring that this host really
        // belongs to.
        if (record !== undefined && findSoleFounder(record) !== undefined) return true
        const inRing = record?.members ?? []
        return [...members, ...seeds, ...inRing].some((peer) => peer.address === address)
      },
      reportUnknownKey: (address, key) => this.emit('key.unknown', { address, key }),
    })
  }

  /**
   * Watches the sockets, the certificate and the tokens file, which can close, expire or change at
   * runtime.
   */
  private startWatchers(): void {
    const { access, api, consul, dns, transport } = this.deps
    const { findings } = this
    const apiListeners = [
      ...(api?.posts ?? []),
      ...(consul?.posts ?? []),
      ...(dns?.listeners ?? []),
    ]
    api?.certificate?.begin(findings)
    access?.begin(findings)
    this.stopListenerWatchdog = startListenerWatchdog([...transport.listeners, ...apiListeners], {
      findings,
      onClosed: (address) => this.emit('address.shut', { address }),
      onReopened: (address) => this.emit('address.opened', { address }),
    })
  }

  /**
   * Hands this agent's shards to other instances, once the application's work on them has ended.
   */
  private async handOverShards(): Promise<void> {
    if (this.shares !== undefined) await within(this.shares.close(), SHARD_HANDOVER_TIMEOUT_MS)
  }

  private async leaveGracefully(how: StopHow): Promise<void> {
    this.seeds.stop()
    this.emit('agent.stopping', { how })
    if (how === 'now' || !this.node.view(monotonic()).started) return
    await Promise.race([this.localServices.drain(), this.stopNow.promise])
    // Finish client requests before peers learn that this node is gone.
    const served = [
      Promise.resolve(this.deps.api?.drain()),
      this.handOverShards().then(() => this.locks.shutDown()),
    ]
    await Promise.race([Promise.all(served), this.stopNow.promise])
    const { ephemeral } = this.deps.configuration
    if (ephemeral) await this.leaveRing()
    // A node that has left the ring never returns either, so it must leave gossip, or peers would
    // list it as down forever.
    this.driver.command({ kind: ephemeral || this.banEntry?.as === 'left' ? 'leave' : how })
    const timeoutMs =
      how === 'leave'
        ? this.deps.configuration.gossip.leaveWait + LEAVE_GOSSIP_TIMEOUT_MS
        : LEAVE_GOSSIP_TIMEOUT_MS
    await within(Promise.race([this.leftGossip.promise, this.stopNow.promise]), timeoutMs)
  }

  /**
   * An ephemeral agent never returns, so it leaves the ring to hand over its ring and lock votes.
   */
  private async leaveRing(): Promise<void> {
    const change = { kind: 'leave', hostId: this.hostId, force: true } as const
    // Rejected if the node is in no ring, or is its last member.
    if (this.submitCommand({ kind: 'intend', wish: change }) !== undefined) return
    await within(Promise.race([this.leftRing.promise, this.stopNow.promise]), RING_LEAVE_TIMEOUT_MS)
  }

  private async closeComponents(how: StopHow): Promise<void> {
    this.emit('agent.stopped', { how })
    await this.stopListenerWatchdog?.()
    await Promise.all([this.deps.api?.close(), this.deps.consul?.close()])
    this.deps.access?.close()
    this.deps.dns?.close()
    this.locks.close()
    const services = this.localServices.close()
    this.catalogue.close()
    this.releaseOnExit.disable()
    void this.handOverShards()
    this.channels?.close()
    void this.applicationRpc?.close()
    this.driver.stop()
    this.pauseReporter.close()
    this.noRingAdvisor.close()
    this.findings.close()
    this.stopClockWatch()
    this.deps.transport.close()
    this.deps.encryption?.close()
    const others = [this.deps.recorder?.close(), this.deps.data?.close()]
    const writes = [this.store.close(), this.manifestWrite, services, ...others]
    // A failure in one component, such as a custom storage engine, must not block the rest of the
    // shutdown.
    const logError = (error: unknown): void =>
      this.deps.log.say('error', `Error during shutdown: ${errorMessage(error)}`)
    await within(Promise.all(writes.map(async (each) => each?.catch(logError))), FLUSH_TIMEOUT_MS)
    const early = new OperatorError(
      'agent.stopped',
      'The agent was stopped before it was ready.',
      'Start it again.',
    )
    this.becameReady.reject(this.failure ?? early)
    this.becameMember.reject(this.failure ?? early)
    if (this.failure === undefined) this.finished.resolve(undefined)
    else this.finished.reject(this.failure)
  }

  private onEvent(nodeEvent: NodeEvent): void {
    if (isLockEvent(nodeEvent)) return this.onLockEvent(nodeEvent)
    const event =
      'steps' in nodeEvent ? { ...nodeEvent, steps: this.adaptSteps(nodeEvent.steps) } : nodeEvent
    const payload = toEventPayload(event)
    const touched = event.kind === 'ring.changed' ? this.updateAffectedMoves() : []
    const details = touched.length === 0 ? {} : { moves: touched }
    this.journal.emit({ ...payload, details: { ...payload.details, ...details } }, this.logEvent)
    this.deps.data?.hear(event)
    this.addressFamily.handleEvent(event)
    if (event.kind.startsWith('member.')) this.catalogue.handleMemberEvent(payload)
    reportRejection(event, this.hostId, () => this.node.record?.record, this.findings)
    switch (event.kind) {
      case 'gossip.started':
        this.updateManifest(event.self)
        this.markDirectoryIfLeft()
        this.emitReady(event.self.generation)
        break
      case 'self.reborn':
        this.updateManifest(event.self)
        this.releaseOnExit.updateDatagrams()
        break
      case 'ring.changed':
        this.updateStaleDiskFinding()
        this.findings.republish()
        this.releaseOnExit.updateDatagrams()
        this.markDirectoryIfLeft()
        this.updateManifest()
        this.resolveJoinedIfDue()
        break
      case 'member.up':
        if (event.member.hostId !== this.hostId) this.hadPeer = true
        this.connectivity.clearResolvedFindings()
        this.releaseOnExit.updateDatagrams()
        this.resolveJoinedIfDue()
        break
      case 'member.refuted':
        void this.connectivity.handleRefutation(event.member.hostId)
        break
      case 'health.changed':
        // Each suspicion of this node worsens its local health score.
        void this.connectivity.handleRefutation(this.hostId)
        break
      case 'node.stalled':
        this.pauseReporter.heard(event.millis)
        break
      case 'seed.silent':
        void this.connectivity.diagnoseSilentSeed(event.address)
        break
      case 'seed.joined':
      case 'cluster.foreign':
        this.connectivity.clearResolvedFindings()
        break
      case 'self.left':
        this.leftGossip.resolve(undefined)
        break
      case 'store.failed':
        this.onStoreFailed(event.key)
        break
      case 'ring.decommissioned':
        this.leftRing.resolve(undefined)
        void this.stop('leave')
        break
      case 'identity.conflict':
      case 'self.banned':
        return this.stopWithError(
          createFatalError(event, this.deps.configuration, this.previousMembership),
        )
      default:
    }
  }

  /**
   * Adapts the commands in advice to this cluster's configuration. The expensive member view is
   * built only for steps that start an agent.
   */
  private adaptSteps(steps: readonly AdvisedStep[]): readonly AdvisedStep[] {
    return steps.some(isStartAgentStep)
      ? addClusterFlags(steps, this.node.view(monotonic()))
      : steps
  }

  private adaptFindingSteps(found: Finding): Finding {
    const steps = this.adaptSteps(found.steps)
    return steps === found.steps ? found : { ...found, ...createAdvice(...steps) }
  }

  private get previousMembership(): PreviousMembership {
    return getPreviousMembership(this.node.namedRecord?.record, this.hostId)
  }

  /** Returns the range movements that the new ring record starts, advances or ends. */
  private updateAffectedMoves(): readonly string[] {
    const before = this.lastMoveIds
    this.lastMoveIds = this.node.record?.record.moves.map(({ id }) => id) ?? []
    return [...new Set([...before, ...this.lastMoveIds])]
  }

  /** Notifies lock holders first. Only lost locks are emitted as agent events. */
  private onLockEvent(event: LockEvent): void {
    if (event.kind === 'lock.muted') return this.updateStaleDiskFinding()
    if (event.kind === 'lock.resting')
      return event.left === 0
        ? this.findings.clear('locks.resting')
        : this.findings.report(
            createFinding('locks.resting', { resetAt: wallTime(), until: wallTime() + event.left }),
          )
    // Prepare the release on exit first, because the process may die as soon as the application has
    // the lock.
    if (event.kind === 'lock.granted') {
      if (this.locks.hasClients || this.deps.configuration.keepLocks) this.releaseOnExit.disable()
      else this.releaseOnExit.handleGrant()
    }
    this.locks.handleEvent(event)
    if (event.kind !== 'lock.lost' || this.stopping) return
    const { name, token, why } = event
    this.emit(event.kind, { name, token, why })
  }

  /**
   * Reports a stale disk that keeps this node from voting on locks, unless the ring can replace the
   * voter automatically.
   */
  private updateStaleDiskFinding(): void {
    const { lockStanding, namedRecord } = this.node
    const record = namedRecord?.record
    if (
      lockStanding?.muted !== true ||
      hasFeature(record?.features ?? 0, 'staleLockVoterReplacement')
    )
      return this.findings.clear('locks.old-disk')
    const steps = adviseStopAndFreshStart(this.deps.configuration, record, this.hostId)
    this.findings.report(createFinding('locks.old-disk', {}, steps))
  }

  /** Resolves `joined` once a peer has been up, or if there is no seed to wait for. */
  private resolveJoinedIfDue(): void {
    if (this.hasJoined || this.isJoining) return
    // Readiness needs a view of all members, so it is not recomputed once the agent has joined.
    this.hasJoined = this.hadPeer || (this.areSeedsResolved && this.getReadiness().ready)
    if (this.hasJoined) this.becameMember.resolve(undefined)
  }

  /** Deferred, so that `agent.ready` follows this node's own `member.up` from the same step. */
  private emitReady(generation: number): void {
    queueMicrotask(() => {
      const { address, api } = this
      const millis = Math.round(performance.now())
      this.emit('agent.ready', { address, api, generation, pid: process.pid, millis })
      this.becameReady.resolve(undefined)
    })
  }

  /**
   * The finding must be set before the node stops voting, and cleared after it resumes. Peers treat
   * a non-voting node without it as having a stale disk, and replace it.
   */
  private onStored(ticket: Ticket, ok: boolean): void {
    if (!ok) {
      const fault = [this.store.lastFailure, this.deps.configuration.dataDir] as const
      this.reportDiskFailure({
        error: describeDiskError(...fault),
        remedy: describeDiskRemedy(...fault),
      })
    }
    this.driver.stored(ticket, ok)
    if (ok && !this.node.isVoteRefused) this.findings.clear('disk.failing')
  }

  private reportDiskFailure(evidence: FindingEvidence['disk.failing']): void {
    this.findings.report(createFinding('disk.failing', evidence))
    this.findings.flush()
  }

  private onStoreFailed(key: string): void {
    const error = createWriteFailureError(
      this.deps.configuration.dataDir,
      key,
      this.store.lastFailure,
    )
    const { started } = this.node.view(monotonic())
    this.deps.log.say('error', `${error.message} ${started ? DISK_ADVICE : error.next}`)
    // The node cannot start gossiping without a stored generation.
    if (!started) this.stopWithError(error)
  }

  private stopWithError(error: OperatorError): void {
    if (this.failure !== undefined) return
    this.failure = error
    void this.stop('now')
  }

  private emit<Name extends EventName>(event: Name, details: EventDetails[Name]): void {
    const { level } = EVENT_DEFINITIONS[event]
    this.journal.emit({ level, event, details }, this.logEvent)
  }

  private readonly logEvent = (entry: Announcement): void => this.deps.log.event(entry)

  /** 0 if there is no ring. */
  private get featureLevel(): number {
    return this.node.record?.record.features ?? 0
  }

  /** If this node has left the ring for good, marks its data directory as no longer needed. */
  private markDirectoryIfLeft(): void {
    const { banEntry } = this
    if (banEntry?.as === 'left')
      this.queueManifestWrite(() =>
        writeLeftMarker(this.deps.configuration.dataDir, this.banReason),
      )
  }

  /** The addresses of a few other ring members. */
  private get peerAddresses(): readonly Address[] {
    const members = this.node.record?.record.members ?? []
    return members
      .flatMap(({ hostId, address }) => (hostId === this.hostId ? [] : [address]))
      .slice(0, MANIFEST_PEER_COUNT)
  }

  private updateManifest(identity = this.identity): void {
    if (identity === undefined) return
    this.identity = identity
    const { hostId, generation, address } = identity
    const { featureLevel, peerAddresses } = this
    const { dataDir, cluster, keyring, kv: keepsRows } = this.deps.configuration
    const { dc, rack, tokens } = this.deps.configuration
    const place = { dc, rack, tokens }
    const openApi = isUnauthenticatedApi(this.api, this.deps.configuration)
    const ownKeys = this.deps.encryption !== undefined && keyring === getManagedKeyringPath(dataDir)
    const known = { cluster, hostId, generation, keepsRows, place, address, openApi }
    const witness = {
      ...known,
      ownKeys,
      others: peerAddresses,
      hasRing: this.node.record !== undefined,
    }
    const json = JSON.stringify([featureLevel, witness])
    if (json === this.manifestJson) return
    this.manifestJson = json
    this.queueManifestWrite(() => writeNodeManifest(dataDir, witness, featureLevel))
  }

  private queueManifestWrite(write: () => Promise<void>): void {
    if (this.deps.configuration.ephemeral) return
    this.manifestWrite = this.manifestWrite.then(write).catch((error: unknown) => {
      const why = `Cannot update witness.json in the data directory: ${errorMessage(error)}`
      if (this.manifestRetryTimer === undefined) this.deps.log.say('warn', why)
      clearTimeout(this.manifestRetryTimer)
      this.manifestRetryTimer = setTimeout(
        () => void this.retryManifestWrites(),
        MANIFEST_RETRY_DELAY_MS,
      ).unref()
    })
  }

  private async retryManifestWrites(): Promise<void> {
    if (this.stopping) return
    const attempt = this.manifestRetryTimer
    this.manifestJson = ''
    this.updateManifest()
    this.markDirectoryIfLeft()
    await this.manifestWrite
    if (this.manifestRetryTimer === attempt) this.manifestRetryTimer = undefined
  }

  /** The ring record's entry that bans this node, if any. */
  private get banEntry(): BannedNode | undefined {
    const record = this.node.record?.record
    return record && findBannedNode(record, this.hostId)
  }

  /** Whether this agent is ephemeral and has not yet joined a ring that exists or is expected. */
  private get isJoining(): boolean {
    const record = this.node.record?.record
    const { ephemeral, expect } = this.deps.configuration
    if (!ephemeral) return false
    if (record !== undefined) return findRingMember(record, this.hostId) === undefined
    return expect > 0 || this.node.said(RING_METADATA_KEY).size > 0
  }

  private get banReason(): string | undefined {
    return this.banEntry && describeBannedNode(this.banEntry, this.node.view(monotonic()))
  }

  private getReadiness(): Readiness {
    const { stopping, banReason: banned } = this
    // Fast path that avoids the member view, which costs more than the rest of the request.
    if (this.hadPeer && this.node.running && !stopping && banned === undefined)
      return { ready: true, reasons: [] }
    const view = this.connectivity.view()
    const joined = this.hadPeer || view.members.some(isLivePeer)
    return computeReadiness({ stopping, view, seeds: this.seeds.list(), joined, banned })
  }

  private createSeedLookup({
    configuration,
    resolver,
    log,
    address,
    transport,
  }: RunningAgentDeps): SeedLookup {
    return new SeedLookup({
      seeds: configuration.seeds,
      isSelf: (seed, isNamed) => seed === address || transport.isOwnAddress(seed, isNamed),
      canSendTo: (seed) => transport.datagrams.canSendTo(seed),
      resolver,
      onAddresses: (addresses, { self, unresolved }) => {
        const all = self ? [...addresses, address] : addresses
        this.driver.command({ kind: 'seeds', addresses: all, unresolved })
        this.connectivity.checkSeedAddresses(addresses)
        this.areSeedsResolved = true
        this.resolveJoinedIfDue()
      },
      onProblem: (seed, problem) => {
        this.emit('seed.unresolvable', { seed, problem })
        log.say('warn', `Seed ${seed}: ${problem}. Retrying.`)
      },
    })
  }

  private createApiSources({ configuration, transport, data, log }: RunningAgentDeps): ApiSources {
    const started = { ...configuration, logLevel: log.level ?? configuration.logLevel }
    return {
      view: () => this.connectivity.view(),
      record: () => this.node.namedRecord,
      ring: () => this.node.ringView(),
      notInRingFinding: () => this.findReasonNotInRing(),
      evidence: (hostId) => this.node.evidence(hostId),
      getConnectResult: (hostId) => this.connectivity.getConnectResult(hostId),
      lockTtl: configuration.lockTtl,
      readiness: () => {
        const base = this.getReadiness()
        if (!base.ready) return base
        if (this.node.hasQuietLocks(monotonic())) return NOT_READY_LOCK_GRACE
        return this.isJoining || this.node.isTakingOver ? NOT_READY_JOINING : base
      },
      locks: this.locks,
      groups: () => this.shares?.joinedGroups ?? [],
      journal: this.journal,
      log,
      settings: new LiveSettings(started, {
        logLevel: log.level && ((level) => (log.level = level)),
        copyRate: data?.keyValue && ((rate) => data.changePace?.(rate * 1024 * 1024)),
      }),
      streams: configuration.apiStreams,
      kv: data?.keyValue,
      ownStore: data?.ownStore,
      cleanedEpoch: () => data?.cleaned ?? null,
      triggerRepair: data && ((keyspace) => data.repairNow.triggerRepair(keyspace)),
      snapshots: data?.snapshots,
      services: { known: this.catalogue, own: this.localServices },
      traffic: () => [
        ...collectTrafficCounters(
          transport.datagrams,
          transport.streams,
          this.store,
          this.deps.log,
        ),
        ...(this.deps.data?.counters ?? []),
        ...(this.deps.encryption?.counters ?? []),
      ],
      command: (command) => this.submitCommand(command),
      addSeeds: (seeds) => void this.seeds.add(seeds),
      auditOperatorAction: (action) => this.emit('operator.acted', { ...action }),
      primaries: () => readPrimaryTerms(this.locks),
      findUnwritableDatabases: (outage) => this.deps.consul?.findUnwritableDatabases(outage) ?? [],
      reportNewPrimary: (details) => this.emit('database.primary', details),
      reportPatroniStoreFull: (finding) =>
        finding === undefined
          ? this.findings.clear('databases.full')
          : this.findings.report(finding),
      stop: (how) => void this.stop(how),
      certificateExpiry: () => this.deps.api?.certificate?.end,
      keyring: configuration.keyring === '' ? undefined : resolve(configuration.keyring),
      ownKeys: configuration.keyring === getManagedKeyringPath(configuration.dataDir),
      release: getVersion(),
      uptime: () => (monotonic() - this.startedAt) / 1000,
    }
  }
}

/** Returns the listener, or warns and returns a no-op if it is not a function. */
function validateListener<T>(listener: (entry: T) => void): (entry: T) => void {
  if (typeof listener === 'function') return listener
  warnOnce('listener', `Ignoring a listener that is not a function: ${describeValue(listener)}.`)
  return () => undefined
}
