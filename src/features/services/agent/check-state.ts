/** The status of one health check, derived from its consecutive results. */
import type { Millis } from '../../../base/machine.ts'
import type { TextSource } from '../../../reports/check-output.ts'
import type { CheckStatus } from '../../../reports/metadata/service-health-metadata.ts'
import type { CheckPolicy } from './registration.ts'
import { errorMessage } from '../../../base/text/error-details.ts'

export interface CheckResult extends TextSource {
  readonly status: CheckStatus
  /** The start of the check's output, on one line. */
  readonly output: string
}

export function toFailedResult(error: unknown): CheckResult {
  return { status: 'critical', output: errorMessage(error) }
}

export class CheckState {
  status: CheckStatus
  output = ''
  isAgentText = false
  private readonly policy: CheckPolicy
  /** The first result takes effect regardless of the thresholds. */
  private hasResult = false
  private successes = 0
  private failures = 0
  private criticalSince: Millis

  constructor(policy: CheckPolicy, now: Millis) {
    this.policy = policy
    this.status = policy.initialStatus ?? 'critical'
    this.criticalSince = now
  }

  record({ status, output, isAgentText = false }: CheckResult, now: Millis): void {
    const hasFailed = status === 'critical'
    this.failures = hasFailed ? this.failures + 1 : 0
    this.successes = hasFailed ? 0 : this.successes + 1
    const next = this.hasResult ? this.applyThresholds(status) : status
    this.hasResult = true
    if (next === undefined) return
    this.setStatus(next, output, now)
    this.isAgentText = isAgentText
  }

  /** Discards all results, because they describe a process that has ended. */
  reset(output: string, now: Millis): void {
    this.hasResult = false
    this.successes = 0
    this.failures = 0
    this.setStatus('critical', output, now)
    this.isAgentText = false
  }

  /** Whether the check has been critical for so long that its service is to be deregistered. */
  isExpired(now: Millis): boolean {
    const { deregisterAfterMs = Infinity } = this.policy
    return this.status === 'critical' && now - this.criticalSince > deregisterAfterMs
  }

  restartExpiry(now: Millis): void {
    this.criticalSince = now
  }

  /** @returns undefined if the status must not change yet */
  private applyThresholds(result: CheckStatus): CheckStatus | undefined {
    const { successesBeforePassing, failuresBeforeWarning, failuresBeforeCritical } = this.policy
    if (result !== 'critical') return this.successes >= successesBeforePassing ? result : undefined
    if (this.status === 'critical' || this.failures >= failuresBeforeCritical) return 'critical'
    return this.failures >= failuresBeforeWarning ? 'warning' : undefined
  }

  private setStatus(status: CheckStatus, output: string, now: Millis): void {
    if (this.status !== 'critical') this.criticalSince = now
    this.status = status
    this.output = output
  }
}
