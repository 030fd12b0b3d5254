/** Schedules one health check: polls its probe, or expires its TTL. */
import { setTimeout as sleep } from 'node:timers/promises'
import { monotonic } from '../../../agent/system/clock.js'
import { errorMessage } from '../../../base/error-details.js'
import { CheckState, type CheckResult } from './check-state.js'
import type { CheckTargets } from './check-targets.js'
import type { CheckDefinition } from './registration.js'

type PolledProbe = Exclude<CheckDefinition['probe'], { type: 'ttl' }>

interface HealthCheckDeps {
  /** Returns the restriction on HTTP requests, or undefined if there is none. */
  getTargets(): CheckTargets | undefined
  onResult(): void
}

export class HealthCheck {
  readonly definition: CheckDefinition
  readonly state: CheckState
  private readonly deps: HealthCheckDeps
  /** Ends the polling loop. */
  private controller: AbortController | undefined
  private ttlTimer: NodeJS.Timeout | undefined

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
    this.controller?.abort()
    this.controller = new AbortController()
    void this.poll(probe, this.controller.signal)
  }

  /** Records a result that the service reported. */
  report(result: CheckResult): void {
    this.restartTtl()
    this.record(result)
  }

  stop(): void {
    this.controller?.abort()
    clearTimeout(this.ttlTimer)
  }

  private record(result: CheckResult): void {
    this.state.record(result, monotonic())
    this.deps.onResult()
  }

  private restartTtl(): void {
    const { probe } = this.definition
    if (probe.type !== 'ttl') return
    const output = `no heartbeat for ${probe.ttlMs / 1000} s`
    clearTimeout(this.ttlTimer)
    this.ttlTimer = setTimeout(
      () => this.record({ status: 'critical', output }),
      probe.ttlMs,
    ).unref()
  }

  private async poll(probe: PolledProbe, signal: AbortSignal): Promise<void> {
    const { intervalMs, retryMs = intervalMs } = this.definition
    // A check that cannot start, for example without free file descriptors, counts as failed and
    // must not crash the agent.
    const result = await this.runProbe(probe, signal).catch((error: unknown): CheckResult => ({
      status: 'critical',
      output: errorMessage(error),
    }))
    if (signal.aborted) return
    this.record(result)
    const delayMs = result.status === 'critical' ? retryMs : intervalMs
    sleep(delayMs, undefined, { signal, ref: false }).then(
      () => void this.poll(probe, signal),
      () => undefined,
    )
  }

  /** The probes are imported lazily, because most services have no check. */
  private async runProbe(probe: PolledProbe, signal: AbortSignal): Promise<CheckResult> {
    const { checkCommand, checkHttp, checkTcp } = await import('./probes.js')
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
