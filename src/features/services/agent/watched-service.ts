/** Monitors one service through its port, its health checks and its own reports. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../../base/machine.js'
import { errorMessage } from '../../../base/error-details.js'
import type {
  PublishedService,
  UnhealthyService,
} from '../../../cluster/reports/service-metadata.js'
import type { ServiceSetting } from '../../../agent/configuration/service-setting.js'
import { isLocalAddress } from '../../../agent/net/advertised-address.js'
import { monotonic } from '../../../agent/system/clock.js'
import type { CheckResult } from './check.js'
import { ConnectionMonitor } from './connection-monitor.js'
import { getListenAddresses, findListeningSockets, type PortTable } from './listening-ports.js'
import { ServiceHealth, type CheckKind } from './service-health.js'

const FAILED_CHECK_RETRY_MS: Millis = 500
const CHECK_TIMEOUT_MS: Millis = 5000

type Check = (signal: AbortSignal) => Promise<CheckResult>

/** A status that a service or an operator can report. `resumed` cancels `draining`. */
export type ReportedStatus = 'up' | 'failing' | 'draining' | 'resumed'

export class WatchedService {
  /** May be replaced while monitoring continues, if only its tags or metadata change. */
  service: PublishedService
  setting: ServiceSetting
  /** False for services from the settings or the embedding application. */
  isRegisteredByApi = false
  private readonly usesPortTable: boolean
  /**
   * When `observeStatus` first saw the service unhealthy; undefined while it is healthy. Set it to
   * undefined to restart the count.
   */
  unhealthySince: Millis | undefined
  private readonly health: ServiceHealth
  private readonly host: string
  /** Called when the service's state may have changed. */
  private readonly onChange: () => void
  private readonly monitor: ConnectionMonitor | undefined
  /** Bounded: one per kind. */
  private readonly checks: readonly (readonly [CheckKind, Check])[]
  /** Cancels the running checks. Undefined while the port is closed, when no checks run. */
  private checksController: AbortController | undefined
  private portMessage: string | undefined
  /**
   * The inodes of the sockets that listen on the service's port. Bounded by the operating system.
   */
  private sockets: readonly string[] = []
  private heartbeat: NodeJS.Timeout | undefined

  /**
   * @param host the host at which the service is reached
   * @param usesPortTable whether the caller supplies port tables through `applyPortTable`.
   *   Otherwise an idle connection monitors the port, unless the service has a command or heartbeat
   *   check.
   */
  constructor(
    service: PublishedService,
    setting: ServiceSetting,
    host: string,
    usesPortTable: boolean,
    onChange: () => void,
  ) {
    this.service = service
    this.setting = setting
    this.host = host
    this.onChange = onChange
    this.usesPortTable = usesPortTable
    const { http, https, command, heartbeat } = setting
    const path = https ?? http
    this.checks = [
      ...(path === undefined
        ? []
        : [['http', this.createHttpCheck(https ? 'https' : 'http', path)] as const]),
      ...(command === undefined ? [] : [['command', this.createCommandCheck(command)] as const]),
    ]
    this.health = new ServiceHealth([
      ...this.checks.map(([kind]) => kind),
      ...(heartbeat === undefined ? [] : (['own'] as const)),
    ])
    if (usesPortTable) return
    // Do not connect: MySQL blocks a host that repeatedly connects without a handshake.
    if (command !== undefined || heartbeat !== undefined) this.setPortState(true, '')
    else
      this.monitor = new ConnectionMonitor(host, service.port, (isOpen, words) =>
        this.setPortState(isOpen, words),
      )
  }

  /**
   * Samples the service's health, and starts or resets `unhealthySince`.
   * @returns the status to publish, or undefined while the service is up
   */
  observeStatus(): UnhealthyService | undefined {
    const now = monotonic()
    const { state, words } = this.health.observeStatus(now)
    this.unhealthySince = this.health.isHealthy ? undefined : (this.unhealthySince ?? now)
    return state === 'up' ? undefined : { id: this.service.id, state, words }
  }

  /** Whether this service is draining and has the given host and port. */
  isDrainingAt(host: string, port: number): boolean {
    return this.health.isDraining && host === this.host && port === this.service.port
  }

  /** How long the service has been unhealthy, as observed by `observeStatus`. */
  getUnhealthyDuration(now: Millis): Millis {
    return now - (this.unhealthySince ?? now)
  }

  /**
   * Updates the port's state from the table. If all its sockets are new, the service has restarted.
   */
  applyPortTable(listeners: PortTable): void {
    if (!this.usesPortTable) return
    const { host, sockets } = this
    const { port } = this.service
    const currentSockets = findListeningSockets(listeners, host, port)
    const isOpen = currentSockets.length > 0
    this.sockets = currentSockets
    if (isOpen && this.checksController && !sockets.some((each) => currentSockets.includes(each))) {
      this.health.handleRestart(monotonic())
      this.startChecks()
      this.onChange()
    }
    const otherAddresses = isOpen ? [] : getListenAddresses(listeners, port)
    this.setPortState(
      isOpen,
      otherAddresses.length === 0
        ? `nothing is listening on port ${port}`
        : `listening only on ${otherAddresses.join(' and ')}, not on its advertised address`,
    )
  }

  /** Applies a status from the service or an operator. */
  reportStatus(status: ReportedStatus, words: string): void {
    if (status === 'draining' || status === 'resumed')
      this.health.setDraining(status === 'draining')
    else this.health.recordCheck('own', status === 'up', words, monotonic())
    const { heartbeat } = this.setting
    if (heartbeat !== undefined && status === 'up') {
      clearTimeout(this.heartbeat)
      const onMissedHeartbeat = (): void =>
        this.reportStatus('failing', `no heartbeat for ${heartbeat} s`)
      this.heartbeat = setTimeout(onMissedHeartbeat, heartbeat * 1000).unref()
    }
    this.onChange()
  }

  close(): void {
    this.monitor?.close()
    this.checksController?.abort()
    clearTimeout(this.heartbeat)
  }

  private setPortState(isOpen: boolean, words: string): void {
    if (isOpen === (this.checksController !== undefined) && (isOpen || words === this.portMessage))
      return
    this.portMessage = words
    this.health.setPortState(isOpen, words, monotonic())
    if (isOpen) this.startChecks()
    else {
      this.checksController?.abort()
      this.checksController = undefined
    }
    this.onChange()
  }

  /** Starts checking the current process, and discards pending results for a previous one. */
  private startChecks(): void {
    this.checksController?.abort()
    this.checksController = new AbortController()
    for (const [kind, check] of this.checks)
      void this.runCheckLoop(kind, check, this.checksController.signal)
  }

  private async runCheckLoop(kind: CheckKind, check: Check, signal: AbortSignal): Promise<void> {
    // A check that cannot start, for example without free file descriptors, counts as failed and
    // must not crash the agent.
    const { ok, output } = await check(signal).catch((error: unknown) => {
      return { ok: false, output: errorMessage(error) }
    })
    if (signal.aborted) return
    this.health.recordCheck(kind, ok, output, monotonic())
    this.onChange()
    const pause = ok ? (this.setting.every ?? 5) * 1000 : FAILED_CHECK_RETRY_MS
    sleep(pause, undefined, { signal, ref: false }).then(
      () => void this.runCheckLoop(kind, check, signal),
      () => undefined,
    )
  }

  /** The check module is imported lazily, because most services have no check. */
  private createHttpCheck(scheme: 'http' | 'https', path: string): Check {
    const host = this.host.includes(':') ? `[${this.host}]` : this.host
    const portAndPath = path.startsWith(':') ? path : `:${this.service.port}${path}`
    return async (signal) => {
      const { checkHttp } = await import('./check.js')
      // API clients may not trigger requests to other hosts, and the address may have moved since
      // registration.
      if (this.isRegisteredByApi && !isLocalAddress(this.host))
        return {
          ok: false,
          output: `HTTP check skipped: ${this.host} is no longer an address of this host`,
        }
      return checkHttp(`${scheme}://${host}${portAndPath}`, CHECK_TIMEOUT_MS, signal)
    }
  }

  private createCommandCheck(command: string): Check {
    return async (signal) =>
      (await import('./check.js')).checkCommand(command, CHECK_TIMEOUT_MS, signal)
  }
}
