/** Reports a restarted node that serves no rows, because too few peers can confirm its disk. */
import type { Millis } from '../../base/machine.ts'
import { createFinding } from '../../reports/finding.ts'
import type { ReplicaState } from '../../reports/replica-state.ts'
import type { Scope } from '../system/scope.ts'
import type { FindingReporter } from './local-findings.ts'

/** A node whose peers are reachable needs a few seconds at most. */
const REPORT_AFTER_MS: Millis = 10_000
const RECHECK_INTERVAL_MS: Millis = 500

export function watchDiskConfirmation(
  scope: Scope,
  node: { readonly replicaState: ReplicaState | undefined },
  findings: FindingReporter,
): void {
  const timer = scope.timer(() => {
    if (node.replicaState !== 'unconfirmed') {
      findings.clear('rows.unconfirmed')
      return
    }
    findings.report(createFinding('rows.unconfirmed', {}))
    timer.start(RECHECK_INTERVAL_MS)
  })
  timer.start(REPORT_AFTER_MS)
}
