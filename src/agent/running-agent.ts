/**
 * A running agent: drives the node, emits its events, keeps its seeds resolved, and stops by
 * `leave`, `drain` or `now`. It only relays the node's decisions. Liveness is decided in the node,
 * never here.
 */
import { resolve } from 'node:path'
import {
  API_METADATA_KEY,
  BUILD_METADATA_KEY,
  INTERNAL_ADDRESS_METADATA_KEY,
  RING_METADATA_KEY,
  SCHEME_METADATA_KEY,
  checkApplicationKey,
  type ReservedKey,
} from '../base/metadata-keys.js'
import {
  createAdvice,
  formatRejection,
  type AdvisedRejection,
  type AdvisedStep,
} from '../base/advice.js'
import { describeValue } from '../base/describe-value.js'
import type { Address, Millis, Ticket } from '../base/machine.js'
import { msg, setting, type MessageText } from '../base/message.js'
import { toSentence } from '../base/sentence.js'
import { warnOnce } from '../client/warn-once.js'
import { getCustomSettings, type CustomSettings } from '../cluster/cluster-settings.js'
import { isLockEvent } from '../cluster/locks/lock-event.js'
import type { Node, NodeCommand, NodeEvent } from '../cluster/node.js'
import { listMoveParts } from '../cluster/record/batch.js'
import { findBannedNode, findRingMember, type BannedNode } from '../cluster/record/record.js'
import { encodeBuild } from '../cluster/reports/build-info.js'
import { createFinding, type Finding, type FindingEvidence } from '../cluster/reports/finding.js'
import { findSettingConflicts } from '../gossip/setting-conflicts.js'
import { encodeFindings } from '../cluster/reports/findings-metadata.js'
import { PREVIOUS_RELEASE_LEVEL } from '../cluster/record/features.js'
import { checkUpgradePath } from '../cluster/reports/upgrade-path.js'
import {
  checkForeignSeeds,
  checkMissingRing,
  checkNotJoined,
  explainMissingRing,
} from '../cluster/reports/no-ring.js'
import {
  addClusterFlags,
  describeBannedNode,
  isStartAgentStep,
} from '../cluster/reports/start-flags.js'
import type { HostId } from '../gossip/identity.js'
import type { Ring } from '../ring/ring.js'
import type { AgentCore, AgentOptions } from './agent-interface.js'
import { encodeApiAddress } from './api/api-metadata.js'
import type { AccessControl } from './api/api-security.js'
import type { Api } from './api/server.js'
import type { StopMode } from './api/sources.js'
import { collectTrafficCounters } from './api/traffic.js'
import type { Configuration } from './configuration/configuration.js'
import { LiveSettings } from './configuration/live-settings.js'
import { getManagedKeyringPath } from './configuration/managed-keyring.js'
import { renderForOrigins } from './configuration/origins.js'
import { getPreviousMembership } from './configuration/rejoin-advice.js'
import type { OpenedDataDirectory } from './disk/data-directory.js'
import { describeDiskError, describeDiskRemedy } from './disk/disk-fault.js'
import { openKeyring } from './disk/keyring-file.js'
import { STATE_LOG_ZEROED, STATE_LOST } from './disk/lost-state.js'
import { ManifestWriter } from './disk/manifest-writer.js'
import { StateLostError } from './disk/state-database.js'
import { StateStore } from './disk/state-store.js'
import { Driver } from './driver.js'
import { suggestEventName } from './events/event-names.js'
import type { EmittedEvent } from './events/event-types.js'
import {
  EVENT_DEFINITIONS,
  isEvent,
  toEventPayload,
  type AgentEvent,
  type EventDetails,
  type EventName,
} from './events/events.js'
import { Journal, type AgentEventListener } from './events/journal.js'
import { silentLog, type Log } from './events/log.js'
import { reportLogFileProblems } from './health/log-file-finding.js'
import { OperatorError } from './failure.js'
import type {
  AgentSources,
  DataPlaneHooks,
  FeatureState,
  Host,
  NodeMachine,
  TransportEncryption,
} from './feature.js'
import { AddressFamilyCheck } from './health/address-family.js'
import { ConnectivityMonitor } from './health/connectivity-monitor.js'
import { watchDiskConfirmation } from './health/disk-confirmation.js'
import { startListenerWatchdog } from './health/listener-watchdog.js'
import { LocalFindings } from './health/local-findings.js'
import { createNoRingAdvisor } from './health/no-ring-advice.js'
import { createPauseReporter } from './health/process-pauses.js'
import {
  computeReadiness,
  isLivePeer,
  listSeedProblems,
  type NotReadyReason,
  type Readiness,
} from './health/readiness.js'
import { isUnauthenticatedApi } from './health/unauthenticated-api.js'
import { watchWallClock } from './health/wall-clock-watch.js'
import { reportRejection } from './joining/rejection.js'
import { KeyOwners, type ProgramNode } from './key-owners.js'
import { listDirectPeers, TCP_CHECK_INTERVAL_MS, TcpLinkCheck } from './health/tcp-link-check.js'
import { probeTcpPort } from './net/tcp-probe.js'
import { InternalAddresses } from './net/internal-addresses.js'
import { retireStaleConnections } from './net/stale-connections.js'
import { encodeJoinToken } from './keys/join-token.js'
import type { LoadedFeatures } from './loaded-features.js'
import { routesToSelf } from './net/identity-check.js'
import { SeedLookup, type Resolver } from './net/seeds.js'
import type { AgentTransport } from './net/transport.js'
import { createFatalError, createWriteFailureError } from './process/fatal.js'
import { monotonic, wallTime } from './system/clock.js'
import { deferred, within } from './system/deferred.js'
import { getLocalBuild, getVersion } from './system/release.js'
import { NO_WAIT, type Scope } from './system/scope.js'

/** Advice for disk failures while the agent is running. */
const DISK_ADVICE =
  'Check free space, inodes and permissions. The agent recovers without a restart.'

/** The agent's scope, and its children in the order in which they close. */
export interface AgentScopes {
  readonly root: Scope
  /** The API and the other ports that clients use. */
  readonly listeners: Scope
  readonly features: Scope
  /** The node and its sockets. */
  readonly node: Scope
  /** Everything that has writes to flush. */
  readonly storage: Scope
  /** Files that must not outlive the agent, or a failed start. */
  readonly files: Scope
}

export interface RunningAgentDeps {
  readonly configuration: Configuration
  readonly options: AgentOptions
  readonly scopes: AgentScopes
  readonly features: LoadedFeatures
  readonly node: Node
  /** The node itself, or a feature's wrapper around it. */
  readonly machine: NodeMachine
  readonly name: string
  readonly address: Address
  /** Undefined if authentication is disabled. */
  readonly access: AccessControl | undefined
  readonly api: Api | undefined
  /** The address for members of the same datacenter, if it differs. */
  readonly internalAddress: Address | undefined
  readonly transport: AgentTransport
  readonly opened: OpenedDataDirectory
  /**
   * The reason, if any, why this agent must not bootstrap a ring although its data directory has
   * none.
   */
  readonly bootstrapObstacle: Finding | undefined
  /** Undefined if there is no keyring. */
  readonly encryption: TransportEncryption | undefined
  readonly log: Log
  readonly resolver: Resolver
}

/** How long an ephemeral agent waits to be removed from the ring. */
const RING_LEAVE_TIMEOUT_MS: Millis = 3000
/** How long to wait for peers to learn that this node is leaving. */
const LEAVE_GOSSIP_TIMEOUT_MS: Millis = 1000
/** How often the seeds resolved so far are probed while other DNS lookups are pending. */
const SEED_PROBE_INTERVAL_MS: Millis = 1000

export class RunningAgent implements AgentCore, Host {
  readonly name: string
  readonly address: Address
  readonly api: Address
  readonly node: Node
  readonly now = monotonic
  readonly configuration: Configuration
  readonly options: AgentOptions
  readonly log: Log
  readonly transport: AgentTransport
  readonly scope: Scope
  readonly storageScope: Scope
  readonly sources: AgentSources
  readonly owners: KeyOwners
  isStopping = false
  private readonly deps: RunningAgentDeps
  private readonly driver: Driver<NodeCommand, NodeEvent>
  private readonly journal: Journal
  private readonly store: StateStore
  /** Runs lookups and diagnoses that a stop does not wait for. */
  private readonly background: Scope
  private readonly seeds: SeedLookup
  private readonly manifest: ManifestWriter
  readonly findings: LocalFindings
  private readonly recordPause: (durationMs: Millis) => void
  private readonly connectivity: ConnectivityMonitor
  private readonly addressFamily: AddressFamilyCheck
  private readonly tcpLinks: TcpLinkCheck
  private readonly internalAddresses: InternalAddresses
  readonly expectRing: () => void
  private startedAt = monotonic()
  private readonly becameReady = deferred<undefined>()
  readonly ready = this.becameReady.promise
  private readonly becameMember = deferred<undefined>()
  readonly joined = this.becameMember.promise
  private readonly hasEnded = deferred<undefined>()
  readonly ended = this.hasEnded.promise
  /** Resolved when peers have learned that this node is leaving. */
  private readonly hasLeftGossip = deferred<undefined>()
  /** Resolved when this node has been decommissioned from the ring. */
  private readonly hasLeftRing = deferred<undefined>()
  /** Resolved by `stop('now')`, which cuts short the waits of an earlier stop. */
  private readonly immediateStop = deferred<undefined>()
  /** The range movements in the last announced ring record. Bounded by the record. */
  private lastMoveIds: readonly string[] = []
  /** Whether any peer has ever been up. */
  private hadPeer = false
  private hasWarnedOfUpgrade = false
  /** Whether seed resolution has produced a first result, or there are no seeds. */
  private areSeedsResolved: boolean
  private hasJoined = false
  private failure: OperatorError | undefined

  constructor(deps: RunningAgentDeps) {
    const { configuration, scopes, node, transport, opened, name, address, log } = deps
    this.deps = deps
    this.configuration = configuration
    this.options = deps.options
    this.log = log
    this.transport = transport
    this.scope = scopes.features
    this.storageScope = scopes.storage
    this.background = scopes.node.child(NO_WAIT)
    this.areSeedsResolved = configuration.seeds.length === 0
    this.owners = new KeyOwners(node, () => this.findHook('getMemberUrls')?.())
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
    this.findings = new LocalFindings(
      scopes.node,
      (command) => this.submitCommand(command)?.reason,
      (found) =>
        encodeFindings(
          found.map((each) => this.adaptFindingSteps(each)),
          node.record?.record.features,
        ),
    )
    this.recordPause = createPauseReporter(scopes.node, this.findings, monotonic)
    this.driver = new Driver(deps.machine, {
      send: (to, bytes) => transport.datagrams.send(to, bytes),
      stream: (to, bytes, hold) => transport.streams.send(to, bytes, hold),
      persist: (ticket, key, bytes) => this.store.persist(ticket, key, bytes),
      event: (event) => this.onEvent(event),
    })
    this.store = new StateStore(
      opened.database,
      (ticket, ok) => this.onStored(ticket, ok),
      () => scopes.storage.spawn(() => this.onDiskStalled()),
    )
    const flags = {
      openApi: isUnauthenticatedApi(this.api, configuration),
      ownKeys: deps.encryption !== undefined && this.hasManagedKeyring,
    }
    this.manifest = new ManifestWriter({ configuration, node, log, scope: scopes.storage, flags })
    deps.log.onGap((lines) => this.emit('log.dropped', { lines }))
    reportLogFileProblems(deps.log, this.findings)
    this.internalAddresses = new InternalAddresses(configuration.dc, transport.endpoints)
    this.addressFamily = new AddressFamilyCheck({
      address,
      canSendTo: (to) => transport.datagrams.canSendTo(to),
      findings: this.findings,
    })
    this.tcpLinks = new TcpLinkCheck({
      listReachableMembers: () =>
        listDirectPeers(node).filter((member) => transport.datagrams.canSendTo(member.address)),
      getRoute: (to) => transport.endpoints.getRoute(to),
      testConnection: probeTcpPort,
      findings: this.findings,
      warn: (text) => deps.log.say('warn', text),
    })
    this.connectivity = new ConnectivityMonitor({
      address,
      findings: this.findings,
      log: (level, text) => deps.log.say(level, text),
      view: () => this.node.view(monotonic()),
      seeds: () => this.node.seeds(),
      identity: (memberId) => this.node.identityOf(memberId),
      getRoute: (to) => transport.endpoints.getRoute(to),
      evidence: (memberId) => this.node.evidence(memberId),
      now: wallTime,
      sleep: (delayMs) => scopes.node.sleep(delayMs),
      canSendTo: (to) => transport.datagrams.canSendTo(to),
      isRejectedBy: async (seed) =>
        this.node.ringView().foreignRings.some(({ from }) => from === seed) ||
        ((await deps.encryption?.waitIfRejectedBy(seed)) ?? false),
      routesToSelf: (seed) => routesToSelf(seed, deps.configuration.cluster, transport),
      detectOneSidedEncryption: async (seed) => {
        // An agent without a keyring needs this diagnosis too.
        const all = [...deps.features.enabled, ...(await deps.features.loadDisabled('keyring'))]
        const security = all.find((feature) => feature.security)?.security
        const hasKeys = deps.encryption !== undefined
        return security?.detectOneSidedEncryption(seed, configuration.cluster, hasKeys)
      },
      isMember: () => this.node.record !== undefined,
    })
    this.expectRing = createNoRingAdvisor(scopes.node, {
      explainNoRing: () => this.explainNoRing(),
      log: (text) => this.logAdvice(text),
    })
    this.seeds = this.createSeedLookup()
    this.sources = this.createApiSources()
    scopes.node.defer(() => this.driver.stop())
  }

  /** Changes if an ephemeral agent rejoins as a new member. */
  get hostId(): HostId {
    return this.node.self
  }

  /** Call once the features are open. */
  start(): void {
    const { configuration, transport, api, encryption, internalAddress } = this.deps
    this.startedAt = monotonic()
    this.storageScope.deferTask(() => this.store.close())
    transport.setReceiver({
      receive: (from, bytes, via) => this.driver.receive(from, bytes, via),
      closed: (peer, why) => {
        this.tcpLinks.handleFailedConnection(peer)
        this.driver.closed(peer, why)
      },
    })
    // Published first, so that it fits into the datagram in which this node introduces itself.
    if (internalAddress !== undefined)
      this.publish(INTERNAL_ADDRESS_METADATA_KEY, Buffer.from(internalAddress))
    this.dataPlane?.connect()
    // Publish the scheme first, so that no peer sees the API address without it.
    if (api?.certificate !== undefined) this.publish(SCHEME_METADATA_KEY, Buffer.from('https'))
    const apiAddress = encodeApiAddress(this.api, this.address)
    if (apiAddress !== null) this.publish(API_METADATA_KEY, apiAddress)
    this.publish(BUILD_METADATA_KEY, encodeBuild(getLocalBuild()))
    for (const state of this.deps.features.states) state.start?.()
    // Older versions allowed an open API without `apiOpen`.
    if (isUnauthenticatedApi(this.api, configuration) && !configuration.apiOpen)
      this.findings.report(createFinding('api.open', { address: this.api }))
    const conflicts = findSettingConflicts(configuration.gossip).map((each) => each.description)
    if (conflicts.length > 0)
      this.findings.report(createFinding('settings.conflict', { conflicts }))
    if (this.deps.bootstrapObstacle !== undefined) this.findings.report(this.deps.bootstrapObstacle)
    if (this.deps.opened.hasLostWrites) this.findings.report(STATE_LOST)
    else if (this.deps.opened.hasZeroedTail) this.findings.report(STATE_LOG_ZEROED)
    encryption?.start(this)
    this.startWatchers()
    // An application without a log may not need a ring, so it is advised only when it uses one.
    if (this.log !== silentLog) this.expectRing()
    void this.startGossip()
  }

  command(command: NodeCommand): string | undefined {
    const reserved = command.kind === 'publish' ? checkApplicationKey(command.key) : undefined
    if (reserved !== undefined) return reserved
    const rejection = this.submitCommand(command)
    return rejection && formatRejection(rejection)
  }

  publish(key: ReservedKey, value: Uint8Array | null): string | undefined {
    return this.submitCommand({ kind: 'publish', key, value })?.reason
  }

  private submitCommand(command: NodeCommand): AdvisedRejection | undefined {
    for (const effect of this.driver.command(command))
      if (effect.kind === 'event' && effect.event.kind === 'command.refused') return effect.event
    return undefined
  }

  subscribe(listener: AgentEventListener): () => void {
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

  members(): readonly ProgramNode[] {
    return this.owners.listNodes().filter(({ state }) => state !== 'left')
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

  joinCode(): Promise<string> {
    return this.joinToken()
  }

  async joinToken(): Promise<string> {
    const { keyring, cluster } = this.configuration
    if (keyring === '')
      throw new OperatorError(
        'code.none',
        `The cluster ${cluster} is not encrypted, so it has no join token.`,
        msg`Start other agents with ${setting('seeds', this.address)}. A cluster created with
          ${setting('new')} is encrypted and has a join token.`,
      )
    const [key] = (await openKeyring(keyring)).keys
    const others = this.node.view(monotonic()).members.filter(isLivePeer)
    const own = [this.address, this.deps.internalAddress ?? []].flat()
    const seeds = [...own, ...others.map(({ address }) => address)]
    return encodeJoinToken({
      cluster,
      seeds,
      key,
      ring: this.node.ringView().clusterId || undefined,
      kv: this.configuration.kv,
    })
  }

  async stop(how: StopMode = 'drain'): Promise<void> {
    // Validate first, because a stop that fails halfway cannot be retried.
    if (!['leave', 'drain', 'now'].includes(how))
      throw new TypeError(
        `The stop mode must be 'leave', 'drain' or 'now', not ${describeValue(how)}`,
      )
    if (how === 'now') this.immediateStop.resolve(undefined)
    if (!this.isStopping) {
      this.isStopping = true
      await this.leaveGracefully(how)
      await this.close(how)
    }
    await this.hasEnded.promise.catch(() => undefined)
  }

  /** Returns the reason, if any, why this agent has not joined an existing ring. */
  private findReasonNotInRing(): Finding | undefined {
    const { bootstrapObstacle } = this.deps
    if (this.node.record === undefined && bootstrapObstacle !== undefined) return bootstrapObstacle
    return checkNotJoined(this.node.view(monotonic()), this.node.ringView())
  }

  explainNoRing(): Finding | undefined {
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
      this.background.spawn(() => this.seeds.start())
    }
  }

  /** Returns as soon as one seed accepts the key, without waiting for slow DNS lookups. */
  private async waitUntilSeedsAcceptKey(encryption: TransportEncryption): Promise<void> {
    const getSeedAddresses = (): Address[] =>
      this.seeds.list().flatMap(({ addresses }) => addresses)
    const resolved = this.seeds.start().then(() => true)
    while ((await within(resolved, SEED_PROBE_INTERVAL_MS)) === undefined)
      if (this.isStopping || (await encryption.probeSeeds(getSeedAddresses())).includes(true))
        return
    await encryption.waitUntilKeyAccepted(getSeedAddresses())
  }

  /** Watches the sockets, the certificate, the tokens file and the wall clock. */
  private startWatchers(): void {
    const { access, api, features, scopes, transport } = this.deps
    const { findings } = this
    api?.certificate?.startReporting(findings)
    access?.startReporting(findings)
    const listeners = [
      ...transport.listeners,
      ...(api?.listeners ?? []),
      ...features.states.flatMap((state) => state.listeners ?? []),
    ]
    // A child scope, so that a running check ends before the listeners close.
    startListenerWatchdog(scopes.listeners.child(), listeners, {
      findings,
      onClosed: (address) => this.emit('address.shut', { address }),
      onReopened: (address) => this.emit('address.opened', { address }),
    })
    this.background.every(TCP_CHECK_INTERVAL_MS, () => this.tcpLinks.runRound())
    watchDiskConfirmation(scopes.node, this.node, this.findings)
    watchWallClock(scopes.node, (wall) => this.command({ kind: 'clock', wall }))
  }

  /** Makes clients send new work to other nodes, and resolves once they have had time to do so. */
  async withdraw(): Promise<void> {
    for (const state of this.deps.features.states) await state.withdraw?.()
  }

  private async drainFeatures(): Promise<void> {
    for (const state of this.deps.features.states.toReversed()) await state.drain?.()
  }

  private get dataPlane(): DataPlaneHooks | undefined {
    return this.findHook('dataPlane')
  }

  /** Returns a hook that at most one feature provides. */
  private findHook<Name extends keyof FeatureState>(name: Name): FeatureState[Name] | undefined {
    return this.deps.features.states.find((state) => state[name] !== undefined)?.[name]
  }

  private async leaveGracefully(how: StopMode): Promise<void> {
    this.seeds.stop()
    this.emit('agent.stopping', { how })
    if (how === 'now' || !this.node.view(monotonic()).started) return
    await Promise.race([this.withdraw(), this.immediateStop.promise])
    // Finish client requests before peers learn that this node is gone.
    const drained = Promise.all([this.deps.api?.drain(), this.drainFeatures()])
    await Promise.race([drained, this.immediateStop.promise])
    const { ephemeral } = this.configuration
    if (ephemeral) await this.leaveRing()
    // A node that has left the ring never returns either, so it must leave gossip, or peers would
    // list it as down forever.
    this.driver.command({ kind: ephemeral || this.banEntry?.as === 'left' ? 'leave' : how })
    const timeoutMs =
      how === 'leave'
        ? this.configuration.gossip.leaveWait + LEAVE_GOSSIP_TIMEOUT_MS
        : LEAVE_GOSSIP_TIMEOUT_MS
    await within(Promise.race([this.hasLeftGossip.promise, this.immediateStop.promise]), timeoutMs)
  }

  /**
   * An ephemeral agent never returns, so it leaves the ring to hand over its ring and lock votes.
   */
  private async leaveRing(): Promise<void> {
    const change = { kind: 'leave', hostId: this.hostId, force: true } as const
    // Rejected if the node is in no ring, or is its last member.
    if (this.submitCommand({ kind: 'intend', wish: change }) !== undefined) return
    await within(
      Promise.race([this.hasLeftRing.promise, this.immediateStop.promise]),
      RING_LEAVE_TIMEOUT_MS,
    )
  }

  private async close(how: StopMode): Promise<void> {
    this.emit('agent.stopped', { how })
    await this.deps.scopes.root.close()
    const stoppedError = new OperatorError(
      'agent.stopped',
      'The agent was stopped before it was ready.',
      'Start it again.',
    )
    this.becameReady.reject(this.failure ?? stoppedError)
    this.becameMember.reject(this.failure ?? stoppedError)
    if (this.failure === undefined) this.hasEnded.resolve(undefined)
    else this.hasEnded.reject(this.failure)
  }

  private onEvent(nodeEvent: NodeEvent): void {
    // Lock events are too frequent for the journal.
    if (isLockEvent(nodeEvent)) return this.notifyFeatures(nodeEvent)
    const event =
      'steps' in nodeEvent ? { ...nodeEvent, steps: this.adaptSteps(nodeEvent.steps) } : nodeEvent
    const payload = toEventPayload(event)
    const affectedMoves = event.kind === 'ring.changed' ? this.updateAffectedMoves() : []
    const details = affectedMoves.length === 0 ? {} : { moves: affectedMoves }
    this.journal.emit({ ...payload, details: { ...payload.details, ...details } }, this.logEvent)
    // Features may respond to the event with a request, which must take the new route.
    this.internalAddresses.handleEvent(event, this.node.table)
    retireStaleConnections(event, this.transport.streams)
    this.notifyFeatures(event)
    this.addressFamily.handleEvent(event)
    reportRejection(event, this.hostId, () => this.node.record?.record, this.findings)
    switch (event.kind) {
      case 'gossip.started':
        this.manifest.update(event.self)
        this.markDirectoryIfLeft()
        this.emitReady(event.self.generation)
        this.warnOfUnsupportedUpgrade()
        break
      case 'self.reborn':
        this.manifest.update(event.self)
        break
      case 'ring.changed':
        this.findings.republish()
        this.warnOfUnsupportedUpgrade()
        this.markDirectoryIfLeft()
        this.manifest.update()
        this.resolveJoinedIfDue()
        break
      case 'member.up':
        if (event.member.hostId !== this.hostId) this.hadPeer = true
        this.connectivity.clearResolvedFindings()
        this.resolveJoinedIfDue()
        break
      case 'member.refuted':
        this.background.spawn(() => this.connectivity.handleRefutation(event.member.hostId))
        break
      case 'health.changed':
        // Each suspicion of this node worsens its local health score.
        this.background.spawn(() => this.connectivity.handleRefutation(this.hostId))
        break
      case 'node.stalled':
        this.recordPause(event.millis)
        break
      case 'seed.silent':
        this.background.spawn(() => this.connectivity.diagnoseSilentSeed(event.address))
        break
      case 'seed.joined':
      case 'cluster.foreign':
        this.connectivity.clearResolvedFindings()
        break
      case 'self.left':
        this.hasLeftGossip.resolve(undefined)
        break
      case 'store.failed':
        this.onStoreFailed(event.key)
        break
      case 'ring.decommissioned':
        this.hasLeftRing.resolve(undefined)
        void this.stop('leave')
        break
      case 'identity.conflict':
      case 'self.banned': {
        const previous = getPreviousMembership(this.node.namedRecord?.record, this.hostId)
        return this.stopWithError(createFatalError(event, this.configuration, previous))
      }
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

  private adaptFindingSteps(finding: Finding): Finding {
    const steps = this.adaptSteps(finding.steps)
    return steps === finding.steps ? finding : { ...finding, ...createAdvice(...steps) }
  }

  /** Returns the range movements that the new ring record starts, advances or ends. */
  private updateAffectedMoves(): readonly string[] {
    const before = this.lastMoveIds
    this.lastMoveIds = listMoveParts(this.node.record?.record ?? { moves: [] }).map(({ id }) => id)
    return [...new Set([...before, ...this.lastMoveIds])]
  }

  private notifyFeatures(event: NodeEvent): void {
    for (const state of this.deps.features.states) state.onEvent?.(event)
  }

  /** Resolves `joined` once a peer has been up, or if there is no seed to wait for. */
  private resolveJoinedIfDue(): void {
    if (this.hasJoined || this.isJoining) return
    const isActive = this.node.running && !this.isStopping && this.banEntry === undefined
    this.hasJoined =
      this.hadPeer || (this.areSeedsResolved && isActive && this.listSeedProblems().length === 0)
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
      const fault = [this.store.lastFailure, this.configuration.dataDir] as const
      const isLost = this.store.lastFailure instanceof StateLostError
      if (isLost) this.findings.report(STATE_LOST)
      this.reportDiskFailure({
        error: describeDiskError(...fault),
        remedy: isLost ? 'Check the disk, and restart the agent' : describeDiskRemedy(...fault),
      })
    }
    this.driver.stored(ticket, ok)
    if (ok && !this.node.isVoteRefused) this.findings.clear('disk.failing')
  }

  private onDiskStalled(): void {
    this.reportDiskFailure({ error: 'no response for 10 s' })
    const problem = 'The disk of the data directory has not responded for 10 s.'
    this.log.say('error', `${problem} ${DISK_ADVICE}`)
  }

  private reportDiskFailure(evidence: FindingEvidence['disk.failing']): void {
    this.findings.report(createFinding('disk.failing', evidence))
    this.findings.flush()
  }

  private onStoreFailed(key: string): void {
    const error = createWriteFailureError(this.configuration.dataDir, key, this.store.lastFailure)
    const { started } = this.node.view(monotonic())
    const canRecover = started && !(this.store.lastFailure instanceof StateLostError)
    this.log.say('error', `${error.message} ${canRecover ? DISK_ADVICE : error.next}`)
    // The node cannot start gossiping without a stored generation.
    if (!started) this.stopWithError(error)
  }

  private stopWithError(error: OperatorError): void {
    if (this.failure !== undefined) return
    this.failure = error
    void this.stop('now')
  }

  emit<Name extends EventName>(
    event: Name,
    details: EventDetails[Name],
    about = this.journal.localNode,
  ): void {
    const { level } = EVENT_DEFINITIONS[event]
    this.journal.emit({ level, event, about, details }, this.logEvent)
  }

  private readonly logEvent = (entry: EmittedEvent): void => this.log.event(entry)

  /** Whether the keyring is the one in the data directory. */
  private get hasManagedKeyring(): boolean {
    return this.configuration.keyring === getManagedKeyringPath(this.configuration.dataDir)
  }

  private warnOfUnsupportedUpgrade(): void {
    const record = this.node.record?.record
    if (this.hasWarnedOfUpgrade || record === undefined) return
    // The view of a large cluster is expensive to build.
    if (record.features >= PREVIOUS_RELEASE_LEVEL) return
    for (const { what, next } of checkUpgradePath(this.node.view(this.now()), record)) {
      this.hasWarnedOfUpgrade = true
      this.log.say('warn', `${toSentence(what)} ${next}`)
    }
  }

  /** If this node has left the ring for good, marks its data directory as no longer needed. */
  private markDirectoryIfLeft(): void {
    const reason = this.banEntry?.as === 'left' ? this.banReason : undefined
    if (reason !== undefined) this.manifest.markLeft(reason)
  }

  /** The ring record's entry that bans this node, if any. */
  private get banEntry(): BannedNode | undefined {
    const record = this.node.record?.record
    return record && findBannedNode(record, this.hostId)
  }

  /** Whether this agent is ephemeral and has not yet joined a ring that exists or is expected. */
  private get isJoining(): boolean {
    const record = this.node.record?.record
    const { ephemeral, expect } = this.configuration
    if (!ephemeral) return false
    if (record !== undefined) return findRingMember(record, this.hostId) === undefined
    return expect > 0 || this.node.said(RING_METADATA_KEY).size > 0
  }

  private get banReason(): string | undefined {
    return this.banEntry && describeBannedNode(this.banEntry, this.node.view(monotonic()))
  }

  private getReadiness(): Readiness {
    const { node } = this
    const record = node.record?.record
    const isMember = record !== undefined && findRingMember(record, this.hostId) !== undefined
    const outside = this.findings.get('node.outside')
    return computeReadiness({
      isStopping: this.isStopping,
      hasStarted: node.running,
      banned: this.banReason,
      rejected: outside && toSentence(outside.what),
      seedProblems: this.listSeedProblems(),
      ringSize: isMember ? record.members.length : 0,
      uptimeMs: monotonic() - this.startedAt,
      isInLockGrace: node.hasQuietLocks(monotonic()),
      isTakingItsPlace: this.isJoining || node.isTakingOver,
      isDiskUnconfirmed: node.isAwaitingDiskConfirmation,
    })
  }

  private listSeedProblems(): readonly NotReadyReason[] {
    return this.hadPeer ? [] : listSeedProblems(this.seeds.list(), this.connectivity.view())
  }

  private createSeedLookup(): SeedLookup {
    const { configuration, resolver, log, address, internalAddress, transport } = this.deps
    return new SeedLookup(this.background, {
      seeds: configuration.seeds,
      isSelf: (seed, isNamed) =>
        seed === address || seed === internalAddress || transport.isOwnAddress(seed, isNamed),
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

  private createApiSources(): AgentSources {
    const { configuration, transport, features, log } = this.deps
    const initialSettings = { ...configuration, logLevel: log.level ?? configuration.logLevel }
    return {
      scope: this.scope,
      features,
      view: () => this.connectivity.view(),
      record: () => this.node.namedRecord,
      ring: () => this.node.ringView(),
      notInRingFinding: () => this.findReasonNotInRing(),
      evidence: (hostId) => this.node.evidence(hostId),
      getConnectResult: (hostId) => this.connectivity.getConnectResult(hostId),
      lockTtl: configuration.lockTtl,
      readiness: () => this.getReadiness(),
      heldLocks: () => this.findHook('getHeldLocks')?.() ?? { count: 0, names: [] },
      journal: this.journal,
      log,
      settings: new LiveSettings(initialSettings, {
        logLevel: log.level && ((level) => (log.level = level)),
        copyRate: configuration.kv ? (rate) => this.dataPlane?.setStreamingRate(rate) : undefined,
      }),
      streams: configuration.apiStreams,
      dataPlane: () => this.dataPlane,
      traffic: () => [
        ...collectTrafficCounters(transport.datagrams, transport.streams, this.store, this.log),
        ...(this.dataPlane?.counters ?? []),
        ...(this.deps.encryption?.counters ?? []),
      ],
      command: (command) => this.submitCommand(command),
      addSeeds: (seeds) => this.background.spawn(() => this.seeds.add(seeds)),
      auditOperatorAction: (action) => this.emit('operator.acted', { ...action }),
      stop: (how) => void this.stop(how),
      certificateExpiry: () => this.deps.api?.certificate?.expiresAt,
      keyring: configuration.keyring === '' ? undefined : resolve(configuration.keyring),
      ownKeys: this.hasManagedKeyring,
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
