/** Schedules one health check: polls its probe, or expires its TTL. */
import { monotonic } from '../../../agent/system/clock.ts'
import { redactSecrets } from '../../../base/text/secrets.ts'
import { CheckState, type CheckResult, toFailedResult } from './check-state.ts'
import type { CheckTargets } from './check-targets.ts'
import type { CheckDefinition } from './registration.ts'
import { NO_WAIT, type Scope } from '../../../agent/system/scope.ts'

type PolledProbe = Exclude<CheckDefinition['probe'], { type: 'ttl' }>

interface HealthCheckDeps {
  readonly scope: Scope
  /** Returns the restriction on HTTP requests, or undefined if there is none. */
  getTargets(): CheckTargets | undefined
  onResult(): void
}

export class HealthCheck {
  readonly definition: CheckDefinition
  readonly state: CheckState
  private readonly deps: HealthCheckDeps
  /** Owns the running probe, and the timer for the next one. */
  private polling: Scope | undefined
  private cancelTtl: (() => void) | undefined

  constructor(definition: CheckDefinition, deps: HealthCheckDeps) {
    this.definition = definition
    this.deps = deps
    this.state = new CheckState(definition, monotonic())
    if (this.state.status !== 'critical') this.restartTtl()
  }

  /** Whether the service reports this check's results itself. */
  get isTtl(): boolean {
    return this.definition.probe.type === 'ttl'
  }

  /** Polls from now on, and discards a result that is still pending. A TTL check is not polled. */
  startPolling(): void {
    const { probe } = this.definition
    if (probe.type === 'ttl') return
    void this.polling?.close()
    const scope = (this.polling = this.deps.scope.child(NO_WAIT))
    scope.spawn(() => this.poll(probe, scope))
  }

  /** Records a result that the service reported. */
  report(result: CheckResult): void {
    this.restartTtl()
    this.record(result)
  }

  stop(): void {
    void this.polling?.close()
    this.cancelTtl?.()
  }

  private record(result: CheckResult): void {
    this.state.record({ ...result, output: redactSecrets(result.output) }, monotonic())
    this.deps.onResult()
  }

  private restartTtl(): void {
    const { probe } = this.definition
    if (probe.type !== 'ttl') return
    const output = `no heartbeat for ${probe.ttlMs / 1000} s`
    this.cancelTtl?.()
    this.cancelTtl = this.deps.scope.after(probe.ttlMs, () =>
      this.record({ status: 'critical', output, isAgentText: true }),
    )
  }

  private async poll(probe: PolledProbe, scope: Scope): Promise<void> {
    const { intervalMs, retryMs = intervalMs } = this.definition
    // A check that cannot start, for example without free file descriptors, counts as failed and
    // must not crash the agent.
    const result = await this.runProbe(probe, scope.signal).catch(toFailedResult)
    if (scope.isClosed) return
    scope.after(result.status === 'critical' ? retryMs : intervalMs, () => this.poll(probe, scope))
    this.record(result)
  }

  /** The probes are imported lazily, because most services have no check. */
  private async runProbe(probe: PolledProbe, signal: AbortSignal): Promise<CheckResult> {
    const { checkCommand, checkHttp, checkTcp } = await import('./probes.ts')
    const options = { timeoutMs: this.definition.timeoutMs, signal }
    switch (probe.type) {
      case 'http':
        return checkHttp(probe, { ...options, targets: this.deps.getTargets() })
      case 'tcp':
        return checkTcp(probe, options)
      case 'command':
        return checkCommand(probe.command, options)
    }
  }
}
