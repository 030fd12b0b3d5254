/**
 * A running agent: connects the node to its sockets and its disk, and passes its events to the
 * journal, the features and the parts in `runtime/`. It only relays the node's decisions. Liveness
 * is decided in the node, never here.
 */
import { resolve } from 'node:path'
import {
  createAdvice,
  formatRejection,
  type AdvisedRejection,
  type AdvisedStep,
} from '../base/advice.js'
import { describeValue } from '../base/describe-value.js'
import type { Address, Millis } from '../base/machine.js'
import type { MessageText } from '../base/message.js'
import {
  API_METADATA_KEY,
  BUILD_METADATA_KEY,
  INTERNAL_ADDRESS_METADATA_KEY,
  SCHEME_METADATA_KEY,
  SETTINGS_METADATA_KEY,
  checkApplicationKey,
  type ReservedKey,
} from '../base/metadata-keys.js'
import { toSentence } from '../base/sentence.js'
import { warnOnce } from '../client/warn-once.js'
import { getCustomSettings, type CustomSettings } from '../cluster/cluster-settings.js'
import { isLockEvent } from '../locks/lock-event.js'
import type { Node, NodeCommand, NodeEvent } from '../node/node.js'
import { listMoveParts } from '../cluster/record/batch.js'
import { PREVIOUS_RELEASE_LEVEL } from '../cluster/record/features.js'
import { encodeBuild } from '../reports/build-info.js'
import { createFinding, type Finding } from '../reports/finding.js'
import { encodeFindings } from '../reports/findings-metadata.js'
import { addClusterFlags, isStartAgentStep } from '../reports/start-flags.js'
import { checkUpgradePath } from '../reports/upgrade-path.js'
import type { SafeStop } from '../stops/safe-stop.js'
import { STOP_SERVICE } from '../stops/stop-messages.js'
import type { HostId } from '../gossip/identity.js'
import { describeConflicts } from './configuration/conflicts.js'
import type { Ring } from '../ring/ring.js'
import type { AgentCore, AgentOptions } from './agent-interface.js'
import { encodeApiAddress } from './api/api-metadata.js'
import type { StopMode } from './api/sources.js'
import { collectTrafficCounters } from './api/traffic.js'
import type { Configuration } from './configuration/configuration.js'
import { LiveSettings } from './configuration/live-settings.js'
import { getManagedKeyringPath } from './configuration/managed-keyring.js'
import { renderForOrigins } from './configuration/origins.js'
import { encodeUniformSettings } from './configuration/uniform-settings.js'
import { STATE_LOG_ZEROED, STATE_LOST } from './disk/lost-state.js'
import { ManifestWriter } from './disk/manifest-writer.js'
import { Driver } from './driver.js'
import { EventLogger } from './events/event-logger.js'
import { suggestEventName } from './events/event-names.js'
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
import type { AgentSources, DataPlaneHooks, FeatureState, Host } from './feature.js'
import { watchDiskConfirmation } from './health/disk-confirmation.js'
import { startListenerWatchdog } from './health/listener-watchdog.js'
import { LocalFindings } from './health/local-findings.js'
import { reportLogFileProblems } from './health/log-file-finding.js'
import { createNoRingAdvisor } from './health/no-ring-advice.js'
import { createPauseReporter } from './health/process-pauses.js'
import { isUnauthenticatedApi } from './health/unauthenticated-api.js'
import { watchWallClock } from './health/wall-clock-watch.js'
import { reportRejection } from './joining/rejection.js'
import { KeyOwners, type ProgramNode } from './key-owners.js'
import { InternalAddresses } from './net/internal-addresses.js'
import { retireStaleConnections } from './net/stale-connections.js'
import type { AgentTransport } from './net/transport.js'
import type { AgentComponents } from './runtime/components.js'
import { createJoinToken } from './runtime/create-join-token.js'
import { createSafeStop } from './runtime/create-safe-stop.js'
import { JoinStatus } from './runtime/join-status.js'
import { NetworkChecks } from './runtime/network-checks.js'
import { NodeStorage } from './runtime/node-storage.js'
import { SeedContact } from './runtime/seed-contact.js'
import { Shutdown } from './runtime/shutdown.js'
import { VoteReporter } from './runtime/vote-reporter.js'
import { monotonic, wallTime } from './system/clock.js'
import { deferred } from './system/deferred.js'
import { getLocalBuild, getVersion } from './system/release.js'
import { NO_WAIT, type Scope } from './system/scope.js'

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
  readonly findings: LocalFindings
  readonly expectRing: () => void
  readonly ready: Promise<void>
  readonly joined: Promise<void>
  readonly ended: Promise<void>
  private readonly components: AgentComponents
  private readonly driver: Driver<NodeCommand, NodeEvent>
  private readonly journal: Journal
  private readonly storage: NodeStorage
  private readonly manifest: ManifestWriter
  /** Runs lookups and diagnoses that a stop does not wait for. */
  private readonly background: Scope
  private readonly network: NetworkChecks
  private readonly internalAddresses: InternalAddresses
  private readonly seeds: SeedContact
  private readonly joinStatus: JoinStatus
  private readonly shutdown: Shutdown
  private readonly safeStop: SafeStop
  private readonly votes: VoteReporter
  private readonly recordPause: (durationMs: Millis) => void
  private readonly logEvent: AgentEventListener
  private readonly becameReady = deferred<undefined>()
  private startedAt = monotonic()
  /** The range movements in the last announced ring record. Bounded by the record. */
  private lastMoveIds: readonly string[] = []
  private hasWarnedOfUpgrade = false

  constructor(components: AgentComponents) {
    const { configuration, scopes, node, transport, name, address, log } = components
    this.components = components
    this.configuration = configuration
    this.options = components.options
    this.log = log
    this.transport = transport
    this.scope = scopes.features
    this.storageScope = scopes.storage
    this.background = scopes.node.child(NO_WAIT)
    this.owners = new KeyOwners(node, () => this.findHook('getMemberUrls')?.())
    this.node = node
    this.name = name
    this.address = address
    this.api = components.api?.address ?? ''
    const localNode = {
      name,
      get hostId() {
        return node.self
      },
    }
    this.journal = new Journal(localNode, wallTime)
    this.logEvent = new EventLogger(log, scopes.node).write
    this.findings = new LocalFindings(
      scopes.node,
      (command) => this.submitCommand(command)?.reason,
      (found) =>
        encodeFindings(
          found.map((each) => this.adaptFindingSteps(each)),
          node.record?.record.features,
        ),
    )
    this.votes = new VoteReporter(node, (key, value) => this.publish(key, value))
    this.recordPause = createPauseReporter(scopes.node, this.findings, monotonic)
    this.driver = new Driver(components.machine, {
      send: (to, bytes) => transport.datagrams.send(to, bytes),
      stream: (to, bytes, hold) => transport.streams.send(to, bytes, hold),
      persist: (ticket, key, bytes) => this.storage.store.persist(ticket, key, bytes),
      event: (event) => this.onEvent(event),
    })
    this.storage = new NodeStorage(components, {
      findings: this.findings,
      onStored: (ticket, ok) => this.driver.stored(ticket, ok),
      onFatalError: (error) => this.shutdown.stopWithError(error),
    })
    const flags = {
      openApi: isUnauthenticatedApi(this.api, configuration),
      ownKeys: components.encryption !== undefined && this.hasManagedKeyring,
    }
    this.manifest = new ManifestWriter({ configuration, node, log, scope: scopes.storage, flags })
    log.onGap((lines) => this.emit('log.dropped', { lines }))
    reportLogFileProblems(log, this.findings)
    this.internalAddresses = new InternalAddresses(configuration.dc, transport.endpoints)
    this.network = new NetworkChecks(components, this.background, this.findings)
    this.expectRing = createNoRingAdvisor(scopes.node, {
      explainNoRing: () => this.explainNoRing(),
      log: (text) => this.logAdvice(text),
    })
    this.seeds = this.createSeedContact()
    this.joinStatus = new JoinStatus(components, {
      findings: this.findings,
      connectivity: this.network.connectivity,
      seeds: this.seeds,
      isStopping: () => this.isStopping,
      getUptimeMs: () => monotonic() - this.startedAt,
      getReplicaState: () => this.dataPlane?.replicaState,
      isStalled: () => this.dataPlane?.isStalled === true,
    })
    this.shutdown = this.createShutdown()
    this.safeStop = createSafeStop(this, () => this.findHook('peerRpc'))
    this.sources = this.createApiSources()
    this.ready = this.becameReady.promise
    this.joined = this.joinStatus.joined.promise
    this.ended = this.shutdown.ended
    scopes.node.defer(() => this.driver.stop())
  }

  get isStopping(): boolean {
    return this.shutdown.isStopping
  }

  /** Changes if an ephemeral agent rejoins as a new member. */
  get hostId(): HostId {
    return this.node.self
  }

  /** Call once the features are open. */
  start(): void {
    const { transport, api, encryption, internalAddress } = this.components
    this.startedAt = monotonic()
    this.storageScope.deferTask(() => this.storage.store.close())
    transport.setReceiver({
      receive: (from, bytes, via) => this.driver.receive(from, bytes, via),
      closed: (peer, why) => {
        this.network.tcpLinks.handleFailedConnection(peer)
        this.driver.closed(peer, why)
      },
    })
    // Published first, so that it fits into the datagram in which this node introduces itself.
    if (internalAddress !== undefined)
      this.publish(INTERNAL_ADDRESS_METADATA_KEY, Buffer.from(internalAddress))
    this.dataPlane?.connect()
    this.findHook('peerRpc')?.serve(STOP_SERVICE, this.safeStop)
    // Publish the scheme first, so that no peer sees the API address without it.
    if (api?.certificate !== undefined) this.publish(SCHEME_METADATA_KEY, Buffer.from('https'))
    const apiAddress = encodeApiAddress(this.api, this.address)
    if (apiAddress !== null) this.publish(API_METADATA_KEY, apiAddress)
    this.publish(BUILD_METADATA_KEY, encodeBuild(getLocalBuild()))
    this.publish(SETTINGS_METADATA_KEY, encodeUniformSettings(this.configuration))
    for (const state of this.components.features.states) state.start?.()
    this.reportStartupFindings()
    encryption?.start(this)
    this.startWatchers()
    // An application without a log may not need a ring, so it is advised only when it uses one.
    if (this.log !== silentLog) this.expectRing()
    void this.seeds.startGossip()
  }

  private reportStartupFindings(): void {
    const { bootstrapObstacle, configuration, opened } = this.components
    // Older versions allowed an open API without `apiOpen`.
    if (isUnauthenticatedApi(this.api, configuration) && !configuration.apiOpen)
      this.findings.report(createFinding('api.open', { address: this.api }))
    const conflicts = describeConflicts(configuration)
    if (conflicts.length > 0)
      this.findings.report(createFinding('settings.conflict', { conflicts }))
    if (bootstrapObstacle !== undefined) this.findings.report(bootstrapObstacle)
    if (opened.hasLostWrites) this.findings.report(STATE_LOST)
    else if (opened.hasZeroedTail) this.findings.report(STATE_LOG_ZEROED)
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

  joinToken(): Promise<string> {
    return createJoinToken(this.components)
  }

  stop(how: StopMode = 'drain'): Promise<void> {
    return this.shutdown.stop(how)
  }

  explainNoRing(): Finding | undefined {
    return this.joinStatus.explainNoRing()
  }

  /** Logs advice, or emits a process warning if the application supplied no log. */
  private logAdvice(text: MessageText): void {
    const { log, configuration } = this.components
    const message = renderForOrigins(configuration.origins, text)
    if (log === silentLog) process.emitWarning(message, { type: 'MurmurationWarning' })
    else log.say('info', message)
  }

  /** Watches the sockets, the certificate, the tokens file and the wall clock. */
  private startWatchers(): void {
    const { access, api, features, scopes, transport } = this.components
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
    this.network.start()
    watchDiskConfirmation(scopes.node, this.joinStatus, this.findings)
    watchWallClock(scopes.node, (wall) => this.command({ kind: 'clock', wall }))
  }

  /** Makes clients send new work to other nodes, and resolves once they have had time to do so. */
  withdraw(): Promise<void> {
    return this.shutdown.withdraw()
  }

  private get dataPlane(): DataPlaneHooks | undefined {
    return this.findHook('dataPlane')
  }

  /** Returns a hook that at most one feature provides. */
  private findHook<Name extends keyof FeatureState>(name: Name): FeatureState[Name] | undefined {
    return this.components.features.states.find((state) => state[name] !== undefined)?.[name]
  }

  private onEvent(nodeEvent: NodeEvent): void {
    // Lock events are too frequent for the journal.
    if (isLockEvent(nodeEvent)) return this.notifyFeatures(nodeEvent)
    const event =
      'steps' in nodeEvent ? { ...nodeEvent, steps: this.adaptSteps(nodeEvent.steps) } : nodeEvent
    const payload = toEventPayload(event)
    const affectedMoves = event.kind === 'ring.changed' ? this.updateAffectedMoves() : []
    this.journal.emit(
      affectedMoves.length === 0
        ? payload
        : { ...payload, details: { ...payload.details, moves: affectedMoves } },
      this.logEvent,
    )
    // Features may respond to the event with a request, which must take the new route.
    this.internalAddresses.handleEvent(event, this.node.table)
    retireStaleConnections(event, this.transport.streams)
    this.notifyFeatures(event)
    this.network.handleEvent(event)
    reportRejection(event, this.hostId, () => this.node.record?.record, this.findings)
    this.shutdown.handleEvent(event)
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
        this.joinStatus.resolveJoinedIfDue()
        break
      case 'ring.voted':
        this.votes.report(event)
        break
      case 'member.up':
        // The member may have restarted at another address.
        this.manifest.update()
        this.joinStatus.handleMemberUp(event.member.hostId)
        break
      case 'node.stalled':
        this.recordPause(event.millis)
        break
      case 'store.failed':
        this.storage.handleStoreFailed(event.key)
        break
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
    for (const state of this.components.features.states) state.onEvent?.(event)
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

  emit<Name extends EventName>(
    event: Name,
    details: EventDetails[Name],
    about = this.journal.localNode,
  ): void {
    const { level } = EVENT_DEFINITIONS[event]
    this.journal.emit({ level, event, about, details }, this.logEvent)
  }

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
    const reason = this.joinStatus.hasLeftRing ? this.joinStatus.banReason : undefined
    if (reason !== undefined) this.manifest.markLeft(reason)
  }

  private createSeedContact(): SeedContact {
    return new SeedContact(this.components, {
      scope: this.background,
      command: (command) => this.driver.command(command),
      emit: this.emit.bind(this),
      isStopping: () => this.isStopping,
      onResolved: (addresses) => {
        this.network.connectivity.checkSeedAddresses(addresses)
        this.joinStatus.resolveJoinedIfDue()
      },
    })
  }

  private createShutdown(): Shutdown {
    return new Shutdown(this.components, {
      command: (command) => this.submitCommand(command),
      emit: this.emit.bind(this),
      hasLeftRing: () => this.joinStatus.hasLeftRing,
      onStopping: () => this.seeds.lookup.stop(),
      onStopped: (error) => {
        this.becameReady.reject(error)
        this.joinStatus.joined.reject(error)
      },
    })
  }

  private createApiSources(): AgentSources {
    const { configuration, transport, features, log } = this.components
    const initialSettings = { ...configuration, logLevel: log.level ?? configuration.logLevel }
    return {
      scope: this.scope,
      features,
      view: () => this.network.connectivity.view(),
      record: () => this.node.namedRecord,
      ring: () => this.node.lazyRingView(),
      notInRingFinding: () => this.joinStatus.findReasonNotInRing(),
      evidence: (hostId) => this.node.evidence(hostId),
      getConnectResult: (hostId) => this.network.connectivity.getConnectResult(hostId),
      lockTtl: configuration.lockTtl,
      readiness: () => this.joinStatus.getReadiness(),
      heldLocks: () => this.findHook('getHeldLocks')?.() ?? { count: 0, names: [] },
      journal: this.journal,
      log,
      settings: new LiveSettings(initialSettings, {
        logLevel: log.level && ((level) => (log.level = level)),
        streamThroughput:
          configuration.kv || configuration.externalData
            ? (rate) => this.dataPlane?.setStreamingRate(rate)
            : undefined,
      }),
      streams: configuration.apiStreams,
      dataPlane: () => this.dataPlane,
      traffic: () => [
        ...collectTrafficCounters(
          transport.datagrams,
          transport.streams,
          this.storage.store,
          this.log,
        ),
        ...(this.dataPlane?.counters ?? []),
        ...(this.components.encryption?.counters ?? []),
      ],
      command: (command) => this.submitCommand(command),
      addSeeds: (seeds) => this.background.spawn(() => this.seeds.lookup.add(seeds)),
      auditOperatorAction: ({ by, request, requestId, body, status }) =>
        this.emit('operator.acted', { by, request, requestId, wish: body, status }),
      safeStop: this.safeStop,
      stop: (how) => void this.stop(how),
      certificateExpiry: () => this.components.api?.certificate?.expiresAt,
      keyring: configuration.keyring === '' ? undefined : resolve(configuration.keyring),
      ownKeys: this.hasManagedKeyring,
      tokensFile: configuration.tokensFile === '' ? undefined : resolve(configuration.tokensFile),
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
