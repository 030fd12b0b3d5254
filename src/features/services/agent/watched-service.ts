/** Monitors one service at one address through its port, its health checks and its own reports. */
import { isDeepStrictEqual } from 'node:util'
import { monotonic } from '../../../agent/system/clock.ts'
import type { Millis } from '../../../base/machine.ts'
import { markAgentText } from '../../../reports/check-output.ts'
import type {
  CheckReport,
  UnhealthyService,
} from '../../../reports/metadata/service-health-metadata.ts'
import type { CheckResult } from './check-state.ts'
import type { CheckTargets } from './check-targets.ts'
import { HealthCheck } from './health-check.ts'
import type { PortTable } from './listening-ports.ts'
import { PortMonitor } from './port-monitor.ts'
import { listChecks, type CheckDefinition, type ServiceRegistration } from './registration.ts'
import { ServiceHealth } from './service-health.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/** A status that a service or an operator can report. `resumed` cancels `draining`. */
export type ReportedStatus = 'up' | 'failing' | 'draining' | 'resumed'

interface WatchedServiceDeps {
  readonly scope: Scope
  /** The host at which the service is reached. */
  readonly host: string
  /** The current port table, or undefined if it does not cover that host. */
  readonly portTable: PortTable | undefined
  /** Restricts the HTTP checks of a service that was registered through the API. */
  readonly targets: CheckTargets
  /** Called when the service's state may have changed. */
  onChange(): void
}

export class WatchedService {
  readonly id: string
  registration: ServiceRegistration
  /** False for services from the settings or the embedding application. */
  isRegisteredByApi = false
  /** A draining service gets no requests until it is resumed or restarted. */
  isDraining = false
  private readonly deps: WatchedServiceDeps
  private readonly port: PortMonitor
  /** Bounded by the size of the gossiped definitions. */
  private checks: readonly HealthCheck[] = []
  /** The failure that a service without a TTL check has reported about itself. */
  private reportedFailure: string | undefined
  private health = new ServiceHealth()
  /** Whether the problem that `health` has is the output of a check, or the service's own report. */
  private isProblemOutput = false
  /** When the service became unhealthy or was last registered; undefined while it is healthy. */
  private unhealthySince: Millis | undefined = monotonic()

  /** Monitoring starts with the first call of `configure`. */
  constructor(id: string, registration: ServiceRegistration, deps: WatchedServiceDeps) {
    this.id = id
    this.registration = registration
    this.deps = deps
    this.port = new PortMonitor(deps.host, registration.port, deps.portTable, {
      scope: deps.scope,
      onChange: (previous) => this.handlePortChange(previous),
      onNewProcess: (isReplacement) => this.handleNewProcess(isReplacement),
    })
  }

  isAt(host: string, port: number): boolean {
    return host === this.deps.host && port === this.registration.port
  }

  /**
   * Applies a registration for the same address. Unchanged checks keep their state, so a database
   * that only changes its tags stays up.
   */
  configure(registration: ServiceRegistration): void {
    this.registration = registration
    const previous = this.checks
    this.checks = listChecks(registration, this.deps.host).map(
      (definition) =>
        previous.find((check) => isSameCheck(check.definition, definition)) ??
        new HealthCheck(definition, {
          scope: this.deps.scope,
          getTargets: () => (this.isRegisteredByApi ? this.deps.targets : undefined),
          onResult: () => this.updateHealth(),
        }),
    )
    const added = this.checks.filter((check) => !previous.includes(check))
    const removed = previous.filter((check) => !this.checks.includes(check))
    for (const check of removed) check.stop()
    if (this.port.problem === undefined) for (const check of added) check.startPolling()
    if (added.length + removed.length > 0) {
      // Waiting for the first result of a new check is not an outage.
      this.health = new ServiceHealth()
      this.reportedFailure = undefined
    }
    // The service's next process may register before it listens, and must not be deregistered.
    if (this.unhealthySince !== undefined && registration.forget !== undefined)
      this.unhealthySince = monotonic()
    for (const { state } of this.checks) state.restartExpiry(monotonic())
    const types = this.checks.map(({ definition }) => definition.probe.type)
    this.port.setCoverage({
      hasChecks: types.length > 0,
      replacesConnections: types.includes('command') || types.includes('ttl'),
    })
    this.updateHealth()
  }

  /** @returns the status to publish, or undefined while the service is up */
  observeStatus(): UnhealthyService | undefined {
    if (this.isDraining) return { id: this.id, state: 'draining', words: '' }
    const { state, reason } = this.health.observeStatus(monotonic())
    if (state === 'up') return undefined
    return { id: this.id, state, words: reason, ...markAgentText(!this.isProblemOutput) }
  }

  /**
   * Returns the state of the named checks. The output of a passing probe is omitted, because it
   * often changes with every run.
   */
  listCheckReports(): CheckReport[] {
    return this.checks.flatMap(
      ({ definition: { id }, state: { status, output, isAgentText }, isTtl }) =>
        id === undefined || (status === 'passing' && !(isTtl && output))
          ? []
          : { id, status, output, ...markAgentText(isAgentText) },
    )
  }

  getUnhealthyDuration(now: Millis): Millis {
    return now - (this.unhealthySince ?? now)
  }

  /** Whether the service has been unhealthy for so long that it is to be deregistered. */
  isExpired(now: Millis): boolean {
    const { forget = Infinity } = this.registration
    return (
      this.getUnhealthyDuration(now) > forget * 1000 ||
      this.checks.some(({ state }) => state.isExpired(now))
    )
  }

  applyPortTable(table: PortTable): void {
    this.port.applyPortTable(table)
  }

  /**
   * Records the service's report about itself.
   * @param checkId the TTL check to update; by default, all of them
   */
  report(result: CheckResult, checkId?: string): void {
    const checks = this.checks.filter(
      ({ isTtl, definition }) => isTtl && (checkId === undefined || definition.id === checkId),
    )
    for (const check of checks) check.report(result)
    if (checks.length > 0) return
    this.reportedFailure = result.status === 'critical' ? result.output : undefined
    this.updateHealth()
  }

  close(): void {
    this.port.disconnect()
    for (const check of this.checks) check.stop()
  }

  private updateHealth(): void {
    const now = monotonic()
    const failed = this.checks.filter(({ state }) => state.status === 'critical')
    const shown = failed.find(({ state }) => state.output !== '')?.state
    const checkProblem =
      failed.length > 0 ? (shown?.output ?? 'no passing check result yet') : undefined
    this.isProblemOutput =
      this.port.problem === undefined &&
      (this.reportedFailure !== undefined || shown?.isAgentText === false)
    this.health.update(this.port.problem ?? this.reportedFailure ?? checkProblem, now)
    this.unhealthySince = this.health.isHealthy ? undefined : (this.unhealthySince ?? now)
    this.deps.onChange()
  }

  /** Checks are polled only while the port is no obstacle. */
  private handlePortChange(previous: string | undefined): void {
    const { problem } = this.port
    if (problem === undefined) {
      for (const check of this.checks) check.startPolling()
    } else if (previous === undefined) {
      this.reportedFailure = undefined
      for (const check of this.checks) {
        check.stop()
        check.state.reset('', monotonic())
      }
    }
    this.updateHealth()
  }

  /** The drain and the results of the previous process do not apply to the new one. */
  private handleNewProcess(isReplacement: boolean): void {
    this.isDraining = false
    if (isReplacement) {
      this.reportedFailure = undefined
      // A passing heartbeat is kept, because it may already be from the new process.
      for (const { isTtl, state } of this.checks) if (!isTtl) state.reset('', monotonic())
    }
    if (this.port.problem === undefined) for (const check of this.checks) check.startPolling()
    this.updateHealth()
  }
}

/** The initial status matters only to a new check. */
function isSameCheck(a: CheckDefinition, b: CheckDefinition): boolean {
  // A round trip through JSON drops undefined fields, as storing the definition does.
  const normalize = (check: CheckDefinition): unknown =>
    JSON.parse(JSON.stringify({ ...check, initialStatus: undefined }))
  return isDeepStrictEqual(normalize(a), normalize(b))
}
