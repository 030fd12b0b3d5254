/**
 * The services registered with this agent: monitors them, and gossips their definitions and health
 * to the cluster. docs/services.md lists the guarantees.
 */
import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { createFinding } from '../../../cluster/reports/finding.js'
import { splitAddress } from '../../../base/address.js'
import type { Address, Millis } from '../../../base/machine.js'
import { msg, setting as agentSetting } from '../../../base/message.js'
import { errorMessage } from '../../../base/error-details.js'
import { utf8Length } from '../../../base/utf8.js'
import {
  canPublishServices,
  SERVICE_DRAIN_DELAY_MS,
  SERVICES_METADATA_KEY,
  MAX_SERVICES,
  encodeServices,
  MAX_SERVICE_TEXT_BYTES,
  UNHEALTHY_SERVICES_METADATA_KEY,
  encodeUnhealthyServices,
  type UnhealthyService,
} from '../../../cluster/reports/service-metadata.js'
import { MAX_METADATA_VALUE_BYTES } from '../../../gossip/wire/member-update.js'
import type { ServiceSetting } from '../../../agent/configuration/service-setting.js'
import { OperatorError } from '../../../agent/failure.js'
import type { FindingReporter } from '../../../agent/health/local-findings.js'
import { isLocalAddress } from '../../../agent/net/advertised-address.js'
import { monotonic } from '../../../agent/system/clock.js'
import type { Catalogue } from './catalogue.js'
import type { PersistedServices } from './persisted-services.js'
import { ListeningPorts, type PortTable } from './listening-ports.js'
import { WatchedService, type ReportedStatus } from './watched-service.js'

const PORT_POLL_INTERVAL_MS: Millis = 100
/**
 * The backoff for health updates that change only a check's output. Some outputs contain the time,
 * and each update is gossiped to all nodes.
 */
const [MIN_OUTPUT_UPDATE_MS, MAX_OUTPUT_UPDATE_MS]: readonly [Millis, Millis] = [250, 60_000]
/**
 * A service that is still starting after this time is reported, for example a database that does
 * not come up after a reboot.
 */
const STARTUP_GRACE_MS: Millis = 60_000
/** An HTTP check's output can be a whole document. */
const MAX_FINDING_OUTPUT_CHARS = 100

export interface LocalServicesDeps {
  /** The agent's advertised address, whose host is the default for services. */
  address(): Address
  /** The setting `factQuota`. */
  quota(): number
  publish(key: string, value: Uint8Array | null): void
  /** Whether any instance of the service is up in the cluster. */
  isUp(name: string): boolean
  readonly findings: FindingReporter
}

/** What request handlers need: the cluster's service catalogue, and this agent's own services. */
export interface ServiceSources {
  readonly known: Pick<
    Catalogue,
    'all' | 'getInstances' | 'self' | 'getNodeHost' | 'version' | 'waitForChange' | 'warmedUp'
  >
  readonly own: Pick<LocalServices, 'add' | 'remove' | 'reportStatus'>
}

export class LocalServices {
  private readonly deps: LocalServicesDeps
  /** By ID. Bounded by `MAX_SERVICES`. */
  private readonly watched = new Map<string, WatchedService>()
  private readonly ports = new ListeningPorts()
  /** The port table that was last applied to all services. */
  private lastPortTable: PortTable | undefined
  private timer: NodeJS.Timeout | undefined
  /** Set when all services are draining. Resolves once peers have had time to learn that. */
  private drained: Promise<void> | undefined
  /** The health last published, as JSON with and without the checks' output. */
  private published = { whole: '[]', states: '[]' }
  /** The earliest time for an update that changes only output, and the current backoff. */
  private outputBackoff = { from: 0, pause: MIN_OUTPUT_UPDATE_MS }
  /** Undefined for an ephemeral agent. */
  private persisted: PersistedServices | undefined
  /** As last published, including output. Bounded by `MAX_SERVICES`. */
  private unhealthy: readonly UnhealthyService[] = []
  private closed = false

  constructor(host: LocalServicesDeps) {
    this.deps = host
  }

  /**
   * Restores the API registrations of an earlier run, unless the settings now define the same IDs,
   * and persists later ones.
   */
  restore(persisted: PersistedServices, warn: (text: string) => void): void {
    for (const [id, setting] of persisted.load())
      try {
        // Skip the check for a local host: the address may arrive later, for example through
        // keepalived.
        if (!this.watched.has(id)) this.register(id, setting, false)
      } catch (error) {
        warn(`Cannot restore the registration of service ${id}: ${errorMessage(error)}`)
      }
    this.persisted = persisted
    this.persist()
  }

  /**
   * Registers a service, replacing any with the same ID.
   *
   * @param isTrusted whether it comes from the settings or the embedding application. API clients may
   *   not set up HTTP checks of other hosts.
   * @throws {OperatorError} if the service is not allowed or exceeds the limits
   */
  add(id: string, setting: ServiceSetting, isTrusted = false): void {
    if (this.closed) return
    const serviceHost = this.getServiceHost(setting)
    if ((setting.http ?? setting.https) !== undefined && !isTrusted && !isLocalAddress(serviceHost))
      throw new OperatorError(
        'services.elsewhere',
        `An HTTP check of another host (${serviceHost}) can only be configured at startup.`,
        msg`Register the service with the agent on its own host, or start this agent with
          ${agentSetting('service')}.`,
      )
    this.register(id, setting, isTrusted)
  }

  private getServiceHost({ host = '' }: ServiceSetting): string {
    return host || (splitAddress(this.deps.address())?.host ?? '127.0.0.1')
  }

  private register(id: string, setting: ServiceSetting, isTrusted: boolean): void {
    const before = this.watched.get(id)
    const { name, port, host = '', tags = [], texts = {} } = setting
    const service = { id, name, host, port, tags, texts: Object.entries(texts) }
    const others = [...this.watched.values()].flatMap((each) =>
      each === before ? [] : [each.service],
    )
    if (utf8Length(id) > MAX_SERVICE_TEXT_BYTES)
      throw new OperatorError(
        'services.id',
        `The ID of service ${name} has ${utf8Length(id)} bytes; the limit is ${MAX_SERVICE_TEXT_BYTES}.`,
        'Use a shorter ID.',
      )
    if (!canPublishServices([...others, service], this.metadataBudget))
      throw new OperatorError(
        'services.full',
        `Cannot register service ${id}: the limit per agent is ` +
          `${MAX_SERVICES} services and ${this.metadataBudget / 1024} KiB.`,
        'Shorten the tags and metadata of services, or deregister unused ones.',
      )
    if (
      before !== undefined &&
      isDeepStrictEqual(getMonitoringOptions(before.setting), getMonitoringOptions(setting))
    ) {
      // Monitoring is unchanged, so keep the health state. A database that only changes its role
      // stays up.
      before.service = service
      before.setting = setting
      before.isRegisteredByApi = !isTrusted
      // Restart the deregistration timer, because the service's next process may register before it
      // listens.
      if (setting.forget !== undefined) before.unhealthySince = undefined
      return this.publishServices()
    }
    const serviceHost = this.getServiceHost(setting)
    // A drain survives a change of checks, which Patroni makes for each role, and ends with the
    // process.
    if (before?.isDrainingAt(serviceHost, port))
      this.applyPortTable(this.ports.pollUncached(monotonic()))
    const drains = before?.isDrainingAt(serviceHost, port) === true
    before?.close()
    // The port table has only IP addresses, not host names.
    const listeners =
      isLocalAddress(serviceHost) && isIP(serviceHost) !== 0
        ? this.ports.poll(monotonic())
        : undefined
    const usesPortTable = listeners !== undefined
    const watched = new WatchedService(service, setting, serviceHost, usesPortTable, () =>
      this.publishHealth(),
    )
    watched.isRegisteredByApi = !isTrusted
    this.watched.set(id, watched)
    if (drains) watched.reportStatus('draining', '')
    if (listeners !== undefined) watched.applyPortTable(listeners)
    // Publish the health first, so that peers never see the new service as up too early.
    this.publishHealth()
    this.publishServices()
    this.timer ??= setInterval(() => this.poll(), PORT_POLL_INTERVAL_MS).unref()
  }

  /** @returns whether the service existed */
  remove(id: string): boolean {
    this.watched.get(id)?.close()
    const wasThere = this.watched.delete(id)
    if (this.watched.size === 0) {
      clearInterval(this.timer)
      this.timer = undefined
      this.ports.close()
    }
    this.publishServices()
    this.publishHealth()
    return wasThere
  }

  /**
   * Applies a status from the service or an operator.
   * @returns whether the service exists
   */
  reportStatus(id: string, status: ReportedStatus, words: string): boolean {
    const watched = this.watched.get(id)
    if (watched === undefined) return false
    // Refresh the port table first, so that the status applies to the current process. If that
    // process were noticed later, it would count as a restart and clear the status.
    const isEnd =
      status === 'draining' || (status === 'failing' && watched.observeStatus() === undefined)
    if (isEnd && !this.closed) this.applyPortTable(this.ports.pollUncached(monotonic()))
    watched.reportStatus(status, words)
    return true
  }

  /** Marks all services as draining. Resolves once peers have had time to learn that. */
  drain(): Promise<void> {
    if (this.drained !== undefined) return this.drained
    const isAnyUp = [...this.watched.values()].some(
      (watched) => watched.observeStatus() === undefined,
    )
    this.drained = isAnyUp ? sleep(SERVICE_DRAIN_DELAY_MS) : Promise.resolve()
    this.publishHealth()
    return this.drained
  }

  /** Resolves once the registrations are on disk. */
  async close(): Promise<void> {
    this.closed = true
    clearInterval(this.timer)
    this.ports.close()
    for (const watched of this.watched.values()) watched.close()
    // Retries an earlier failed write.
    this.persist()
    await this.persisted?.lastWrite
  }

  /**
   * Half of the metadata quota is for definitions and half for health, so that a failure can always
   * be published.
   */
  private get metadataBudget(): number {
    return Math.min(MAX_METADATA_VALUE_BYTES, Math.floor(this.deps.quota() / 1024) * 512)
  }

  private applyPortTable(listeners: PortTable | undefined): void {
    if (listeners === this.lastPortTable) return
    this.lastPortTable = listeners
    for (const watched of this.watched.values()) if (listeners) watched.applyPortTable(listeners)
  }

  private poll(): void {
    const now = monotonic()
    this.applyPortTable(this.ports.poll(now))
    if (this.published.whole === '[]') return
    for (const [id, watched] of this.watched)
      if (watched.getUnhealthyDuration(now) > (watched.setting.forget ?? Infinity) * 1000)
        this.remove(id)
    // A flapping service becomes up by the passage of time alone.
    this.publishHealth()
    this.updateFinding(now)
  }

  private persist(): void {
    const registeredByApi = [...this.watched].filter(
      ([, { isRegisteredByApi }]) => isRegisteredByApi,
    )
    this.persisted?.save(registeredByApi.map(([id, { setting }]) => [id, setting]))
  }

  private publishServices(): void {
    this.deps.publish(
      SERVICES_METADATA_KEY,
      encodeServices([...this.watched.values()].map(({ service }) => service)),
    )
    this.persist()
  }

  private publishHealth(): void {
    if (this.closed) return
    // While the agent stops, new and restarted services are draining too.
    const isDrainingAll = this.drained !== undefined
    const unwell = [...this.watched.values()].flatMap((watched): UnhealthyService | [] =>
      isDrainingAll
        ? { id: watched.service.id, state: 'draining', words: '' }
        : (watched.observeStatus() ?? []),
    )
    const whole = JSON.stringify(unwell)
    if (whole === this.published.whole) return
    const states = JSON.stringify(unwell.map(({ id, state }) => [id, state]))
    const now = monotonic()
    const isSame = states === this.published.states
    if (isSame && now < this.outputBackoff.from) return
    const pause = isSame
      ? Math.min(2 * this.outputBackoff.pause, MAX_OUTPUT_UPDATE_MS)
      : MIN_OUTPUT_UPDATE_MS
    this.outputBackoff = { from: now + pause, pause }
    this.published = { whole, states }
    const maxChars = this.metadataBudget / unwell.length
    const brief = unwell.map((each) => ({ ...each, words: each.words.slice(0, maxChars) }))
    this.deps.publish(UNHEALTHY_SERVICES_METADATA_KEY, encodeUnhealthyServices(brief))
    this.unhealthy = unwell
    this.updateFinding(now)
  }

  /**
   * The finding separately lists services without any healthy instance, since only those are
   * urgent.
   */
  private updateFinding(now: Millis): void {
    const failing = this.unhealthy.flatMap(({ id, state, words }) => {
      const watched = this.watched.get(id)
      if (watched === undefined || state === 'draining') return []
      if (state === 'starting' && watched.getUnhealthyDuration(now) < STARTUP_GRACE_MS) return []
      return { id, name: watched.service.name, words }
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
      }),
    )
  }
}

function truncateOutput(words: string): string {
  if (words.length <= MAX_FINDING_OUTPUT_CHARS) return words
  // The cut may have split a surrogate pair.
  return `${words.slice(0, MAX_FINDING_OUTPUT_CHARS).replace(/\p{Cs}$/u, '')}…`
}

/** Returns the settings that determine how a service is monitored. */
function getMonitoringOptions({
  port,
  host,
  http,
  https,
  command,
  heartbeat,
  every,
}: ServiceSetting): unknown {
  return { port, host, http, https, command, heartbeat, every }
}
