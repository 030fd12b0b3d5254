/**
 * The services registered with this agent: monitors them, and gossips their definitions and health
 * to the cluster. docs/services.md lists the guarantees.
 */
import { isIP } from 'node:net'
import {
  SERVICES_METADATA_KEY,
  UNHEALTHY_SERVICES_METADATA_KEY,
  type ReservedKey,
} from '../../../base/metadata-keys.ts'
import { markAgentText } from '../../../reports/check-output.ts'
import { createFinding } from '../../../reports/finding.ts'
import { splitAddress } from '../../../base/address.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { SERVICE_DRAIN_DELAY_MS } from '../../../reports/service-instances.ts'
import { MAX_SERVICES } from '../../../reports/metadata/service-codecs.ts'
import {
  encodeServices,
  type PublishedService,
} from '../../../reports/metadata/service-metadata.ts'
import type { UnhealthyService } from '../../../reports/metadata/service-health-metadata.ts'
import { OperatorError } from '../../../agent/failure.ts'
import type { FindingReporter } from '../../../agent/health/local-findings.ts'
import { isLocalAddress } from '../../../agent/net/advertised-address.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import type { Catalogue } from './catalogue.ts'
import type { CheckResult } from './check-state.ts'
import type { CheckTargets } from './check-targets.ts'
import { HealthPublisher } from './health-publisher.ts'
import { listChecks, toPublishedService, type ServiceRegistration } from './registration.ts'
import type { PersistedServices } from './persisted-services.ts'
import { ListeningPorts, type PortTable } from './listening-ports.ts'
import { checkServiceLimits, getMetadataBudget } from './service-limits.ts'
import { WatchedService, type ReportedStatus } from './watched-service.ts'
import type { Scope } from '../../../agent/system/scope.ts'

const PORT_POLL_INTERVAL_MS: Millis = 100
/**
 * A service that is still starting after this time is reported, for example a database that does
 * not come up after a reboot.
 */
const STARTUP_GRACE_MS: Millis = 60_000
/** An HTTP check's output can be a whole document. */
const MAX_FINDING_OUTPUT_CHARS = 100

export interface LocalServicesDeps {
  readonly scope: Scope
  /** The agent's advertised address, whose host is the default for services. */
  address(): Address
  /** The setting `maxMetadataBytes`. */
  quota(): number
  publish(key: ReservedKey, value: Uint8Array | null): void
  /** Whether any instance of the service is up in the cluster. */
  isUp(name: string): boolean
  readonly findings: FindingReporter
  /** Restricts the HTTP checks that API clients register. */
  readonly checkTargets: CheckTargets
}

/** What request handlers need: the cluster's service catalogue, and this agent's own services. */
export interface ServiceSources {
  readonly catalogue: Omit<Catalogue, 'start' | 'handleMemberEvent'>
  readonly local: Omit<LocalServices, 'restore' | 'drain' | 'close'>
}

export class LocalServices {
  private readonly deps: LocalServicesDeps
  /** By ID. Bounded by `MAX_SERVICES`. */
  private readonly watched = new Map<string, WatchedService>()
  /** The reason for each service in maintenance, by ID. It may be registered only later. */
  private readonly maintenance = new Map<string, string>()
  /** The reason, if the whole node is in maintenance. */
  private nodeMaintenance: string | undefined
  private readonly ports = new ListeningPorts()
  /** The port table that was last applied to all services. */
  private lastPortTable: PortTable | undefined
  private stopPolling: (() => void) | undefined
  /** Set when all services are draining. Resolves once peers have had time to learn that. */
  private drained: Promise<unknown> | undefined
  private readonly health = new HealthPublisher((value) =>
    this.deps.publish(UNHEALTHY_SERVICES_METADATA_KEY, value),
  )
  /** Undefined for an ephemeral agent. */
  private persisted: PersistedServices | undefined
  private readonly scope: Scope

  constructor(deps: LocalServicesDeps) {
    this.deps = deps
    this.scope = deps.scope.child()
  }

  /**
   * Restores maintenance mode and the API registrations of an earlier run, unless the settings now
   * define the same IDs, and persists later changes.
   */
  restore(persisted: PersistedServices, warn: (text: string) => void): void {
    const { node, services } = persisted.maintenance.load()
    this.nodeMaintenance = node
    for (const [id, reason] of services) this.maintenance.set(id, reason)
    for (const [id, registration] of persisted.services.load())
      try {
        if (!this.watched.has(id)) this.add(id, registration)
      } catch (error) {
        warn(`Cannot restore the registration of service ${id}: ${errorMessage(error)}`)
      }
    this.persisted = persisted
    this.publishHealth()
    this.persist()
  }

  /**
   * Lets an API handler reject an HTTP check that could never run. Each run is restricted too,
   * because addresses can change.
   *
   * @throws {OperatorError} if a check's host is not allowed
   */
  async verifyCheckTargets(registration: ServiceRegistration): Promise<void> {
    for (const { probe } of listChecks(registration, this.getServiceHost(registration))) {
      if (probe.type !== 'http') continue
      if (URL.canParse(probe.url)) await this.deps.checkTargets.resolve(new URL(probe.url))
      else
        throw new OperatorError(
          'services.elsewhere',
          `The URL of the HTTP check (${probe.url}) is invalid.`,
          "Correct the service's host.",
        )
    }
  }

  /**
   * Registers a service, replacing any with the same ID. A named check that belongs to another
   * service moves to this one.
   *
   * @param isTrusted whether it comes from the settings or the embedding application. Then it is
   *   not persisted, and its HTTP checks may reach any host.
   * @throws {OperatorError} if the service exceeds the limits
   */
  add(id: string, registration: ServiceRegistration, isTrusted = false): void {
    if (this.scope.isClosed) return
    checkServiceLimits(
      toPublishedService(id, registration),
      this.listPublishedServices(),
      this.deps.quota(),
    )
    for (const check of registration.checks ?? [])
      if (this.findServiceOfCheck(check.id) !== id) this.removeCheck(check.id)
    const host = this.getServiceHost(registration)
    let watched = this.watched.get(id)
    // A drain survives a change of checks, which Patroni makes for each role, but ends with the
    // process.
    if (watched?.isDraining) this.refreshPortTable()
    if (!watched?.isAt(host, registration.port)) {
      // The port table has only IP addresses, not host names.
      const isLocal = isLocalAddress(host) && isIP(host) !== 0
      const portTable = isLocal ? this.refreshPortTable() : undefined
      watched?.close()
      watched = new WatchedService(id, registration, {
        scope: this.scope,
        host,
        portTable,
        targets: this.deps.checkTargets,
        onChange: () => this.publishHealth(),
      })
      this.watched.set(id, watched)
    }
    watched.isRegisteredByApi = !isTrusted
    // This publishes the health first, so that peers never see a new service as up too early.
    watched.configure(registration)
    this.publishServices()
    this.stopPolling ??= this.scope.every(PORT_POLL_INTERVAL_MS, () => this.poll())
  }

  /** Returns a service's registration, unless it is from the settings or the application. */
  getApiRegistration(id: string): ServiceRegistration | undefined {
    const watched = this.watched.get(id)
    return watched?.isRegisteredByApi ? watched.registration : undefined
  }

  /** @returns whether the service existed */
  remove(id: string): boolean {
    this.watched.get(id)?.close()
    const existed = this.watched.delete(id)
    this.maintenance.delete(id)
    if (this.watched.size === 0) {
      this.stopPolling?.()
      this.stopPolling = undefined
      this.ports.close()
    }
    this.publishServices()
    this.publishHealth()
    return existed
  }

  /** Returns the ID of the service that has a named check. */
  findServiceOfCheck(checkId: string): string | undefined {
    return [...this.watched.values()].find(({ registration }) =>
      registration.checks?.some(({ id }) => id === checkId),
    )?.id
  }

  /** Removes a named check, if it exists. */
  removeCheck(checkId: string): void {
    const id = this.findServiceOfCheck(checkId)
    const registration = id === undefined ? undefined : this.getApiRegistration(id)
    if (id === undefined || registration === undefined) return
    this.add(id, { ...registration, checks: registration.checks?.filter((c) => c.id !== checkId) })
  }

  /**
   * Applies a status from the service or an operator. `resumed` also ends maintenance mode.
   * @returns whether the service exists
   */
  reportStatus(id: string, status: ReportedStatus, output: string): boolean {
    if (status === 'up' || status === 'failing')
      return this.reportResult(id, { status: status === 'up' ? 'passing' : 'critical', output })
    const watched = this.watched.get(id)
    if (watched === undefined) return false
    if (status === 'draining') this.refreshPortTable()
    else if (this.maintenance.delete(id)) this.persist()
    watched.isDraining = status === 'draining'
    this.publishHealth()
    return true
  }

  /**
   * Applies a service's report about itself.
   *
   * @param checkId the TTL check to update; by default, all of them
   * @returns whether the service exists
   */
  reportResult(id: string, result: CheckResult, checkId?: string): boolean {
    const watched = this.watched.get(id)
    if (watched === undefined) return false
    if (result.status === 'critical' && watched.observeStatus() === undefined)
      this.refreshPortTable()
    watched.report(result, checkId)
    return true
  }

  /**
   * Takes a service out of rotation until it is resumed. Unlike a drain, this outlasts restarts of
   * the service and the agent.
   *
   * @returns whether the service exists
   */
  startMaintenance(id: string, reason: string): boolean {
    if (!this.watched.has(id)) return false
    if (this.maintenance.size >= MAX_SERVICES)
      for (const other of this.maintenance.keys())
        if (!this.watched.has(other)) this.maintenance.delete(other)
    this.maintenance.set(id, reason)
    this.publishHealth()
    this.persist()
    return true
  }

  /** Takes all services out of rotation, or ends that if `reason` is undefined. */
  setNodeMaintenance(reason: string | undefined): void {
    this.nodeMaintenance = reason
    this.publishHealth()
    this.persist()
  }

  /** Resolves once all changes so far are on disk, or have been reported as failed. */
  async flush(): Promise<void> {
    await this.persisted?.flush()
  }

  /** Marks all services as draining. Resolves once peers have had time to learn that. */
  drain(): Promise<unknown> {
    if (this.drained !== undefined) return this.drained
    const isAnyUp = [...this.watched.values()].some(
      (watched) => this.observeStatus(watched) === undefined,
    )
    this.drained = isAnyUp ? this.scope.sleep(SERVICE_DRAIN_DELAY_MS) : Promise.resolve()
    this.publishHealth()
    return this.drained
  }

  /** Resolves once the registrations are on disk. */
  async close(): Promise<void> {
    void this.scope.close()
    this.ports.close()
    for (const watched of this.watched.values()) watched.close()
    // Retries an earlier failed write.
    this.persist()
    await this.flush()
  }

  private getServiceHost({ host = '' }: ServiceRegistration): string {
    return host || (splitAddress(this.deps.address())?.host ?? '127.0.0.1')
  }

  /**
   * Rereads the port table, so that a status applies to the current process. If that process were
   * noticed later, it would count as a restart and clear the status.
   */
  private refreshPortTable(): PortTable | undefined {
    if (!this.scope.isClosed) this.applyPortTable(this.ports.pollUncached(monotonic()))
    return this.lastPortTable
  }

  private applyPortTable(table: PortTable | undefined): void {
    if (table === this.lastPortTable) return
    this.lastPortTable = table
    if (table) for (const watched of this.watched.values()) watched.applyPortTable(table)
  }

  private poll(): void {
    const now = monotonic()
    this.applyPortTable(this.ports.poll(now))
    if (this.health.published.unhealthy.length === 0 && !this.health.hasPendingOutput) return
    for (const [id, watched] of this.watched) if (watched.isExpired(now)) this.remove(id)
    // A flapping service becomes up by the passage of time alone.
    this.publishHealth()
  }

  private persist(): void {
    const registeredByApi = [...this.watched.values()].filter((each) => each.isRegisteredByApi)
    this.persisted?.services.save(
      registeredByApi.map(({ id, registration }) => [id, withoutInitialStatus(registration)]),
    )
    this.persisted?.maintenance.save({
      node: this.nodeMaintenance,
      services: [...this.maintenance],
    })
  }

  private listPublishedServices(): PublishedService[] {
    return [...this.watched.values()].map(({ id, registration }) =>
      toPublishedService(id, registration),
    )
  }

  private publishServices(): void {
    this.deps.publish(SERVICES_METADATA_KEY, encodeServices(this.listPublishedServices()))
    this.persist()
  }

  /** @returns the status to publish, or undefined while the service is up */
  private observeStatus(watched: WatchedService): UnhealthyService | undefined {
    const draining = { id: watched.id, state: 'draining' } as const
    const reason = this.maintenance.get(watched.id)
    if (reason !== undefined) return { ...draining, words: reason, isInMaintenance: true }
    if (this.nodeMaintenance !== undefined) return { ...draining, words: this.nodeMaintenance }
    // While the agent stops, new and restarted services are draining too.
    return this.drained === undefined ? watched.observeStatus() : { ...draining, words: '' }
  }

  private publishHealth(): void {
    if (this.scope.isClosed) return
    const now = monotonic()
    const services = [...this.watched.values()]
    const health = {
      unhealthy: services.flatMap((watched) => this.observeStatus(watched) ?? []),
      checks: services.flatMap((watched) => watched.listCheckReports()),
      nodeMaintenance: this.nodeMaintenance,
    }
    this.health.update(health, getMetadataBudget(this.deps.quota()), now)
    this.updateFinding(now)
  }

  /**
   * The finding separately lists services without any healthy instance, since only those are
   * urgent.
   */
  private updateFinding(now: Millis): void {
    const failing = this.health.published.unhealthy.flatMap(({ id, state, words, isAgentText }) => {
      const watched = this.watched.get(id)
      if (watched === undefined || state === 'draining') return []
      if (state === 'starting' && watched.getUnhealthyDuration(now) < STARTUP_GRACE_MS) return []
      return { id, name: watched.registration.name, words, isAgentText }
    })
    if (failing.length === 0) return this.deps.findings.clear('service.failing')
    const unavailableNames = [...new Set(failing.map(({ name }) => name))].filter(
      (name) => !this.deps.isUp(name),
    )
    this.deps.findings.report(
      createFinding('service.failing', {
        instances: failing.map(({ id }) => id),
        unavailable: unavailableNames,
        output: truncateOutput(failing[0]?.words ?? ''),
        ...markAgentText(failing[0]?.isAgentText),
      }),
    )
  }
}

function truncateOutput(output: string): string {
  if (output.length <= MAX_FINDING_OUTPUT_CHARS) return output
  // The cut may have split a surrogate pair.
  return `${output.slice(0, MAX_FINDING_OUTPUT_CHARS).replace(/\p{Cs}$/u, '')}…`
}

/** After a restart of the agent, a check's initial status would hide a failure reported since. */
function withoutInitialStatus(registration: ServiceRegistration): ServiceRegistration {
  const checks = registration.checks?.map((check) => ({ ...check, initialStatus: undefined }))
  return { ...registration, checks }
}
