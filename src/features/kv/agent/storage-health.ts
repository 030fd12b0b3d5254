/**
 * Reports when the store starts to reject all writes (for example on a full disk, or without free
 * file descriptors) and when it recovers. Periodic probes detect both even if no client is writing.
 */
import { createFinding, describeFinding, type Finding } from '../../../reports/finding.ts'
import { STALL_TIMEOUT_MS, type WriteDelay } from '../core/store/stall-detector.ts'
import type { AdvisedStep } from '../../../base/text/advice.ts'
import { DEFAULT_ROW_TIMEOUT_MS } from '../../../base/settings/row-timeout.ts'
import type { StorageError } from '../../../base/storage.ts'
import { WRITE_DELAY_ADVICE } from '../../../agent/disk/leveldb/level-errors.ts'
import { withRowsLostCondition } from '../../../agent/disk/rows-directory.ts'
import type { Log } from '../../../agent/events/log.ts'
import type { FindingReporter } from '../../../agent/health/local-findings.ts'
import type { Scope } from '../../../agent/system/scope.ts'

const PROBE_INTERVAL_MS = 10_000

const TRUNCATED_RANGE_FINDING = createFinding('rows.engine', {})
const DELAY_FINDINGS: Readonly<Record<WriteDelay, Finding>> = {
  slow: createFinding(
    'rows.refused',
    { error: `The store is too slow for the timeout of ${DEFAULT_ROW_TIMEOUT_MS / 1000} s.` },
    [`${WRITE_DELAY_ADVICE}. The node counts in quorums again once a write is fast`],
  ),
  stalled: createFinding(
    'rows.refused',
    { error: `The store has not completed a write for ${STALL_TIMEOUT_MS / 1000} s.` },
    [`${WRITE_DELAY_ADVICE}. The node accepts writes again once the pending one completes`],
  ),
}

export class StorageHealth {
  /** The number of failed writes and probes. */
  writeFailures = 0
  private readonly log: Log['say']
  private readonly diskReplacementSteps: () => readonly AdvisedStep[]
  private lastError: StorageError | undefined
  private findings: FindingReporter | undefined
  private truncationReported = false
  private reportedDelay: WriteDelay | undefined

  /**
   * @param replacementSteps returns the steps for replacing this host's disk while its agent is
   *   running
   */
  constructor(log: Log['say'], replacementSteps: () => readonly AdvisedStep[] = () => []) {
    this.log = log
    this.diskReplacementSteps = replacementSteps
  }

  /**
   * Probes the store now, and then periodically until the scope closes.
   * @param probe makes the store report to `onWriteResult` whether it would accept a write
   */
  start(scope: Scope, findings: FindingReporter, probe: () => Promise<void>): void {
    this.findings = findings
    this.lastError = undefined
    if (this.truncationReported) findings.report(TRUNCATED_RANGE_FINDING)
    scope.every(PROBE_INTERVAL_MS, probe)
    scope.spawn(probe)
  }

  /** The error of the last write or probe, if that failed. */
  get writeError(): StorageError | undefined {
    return this.lastError
  }

  /** Reports a disk that is slow or hangs. */
  readonly onStallCheck = (delay: WriteDelay | undefined): void => {
    if (this.lastError !== undefined || delay === this.reportedDelay) return
    this.reportedDelay = delay
    if (delay === undefined) this.clearRejection()
    else this.reportRejection(DELAY_FINDINGS[delay])
  }

  /** Reports, once, that the engine scans or drops only the beginning of a key range. */
  readonly onTruncatedRange = (): void => {
    if (this.truncationReported) return
    this.truncationReported = true
    this.findings?.report(TRUNCATED_RANGE_FINDING)
    this.log('warn', describeFinding(TRUNCATED_RANGE_FINDING).text)
  }

  /**
   * Handles the result of a write or probe. Repeated errors of the same kind are reported once,
   * even if the figures in their messages differ.
   */
  readonly onWriteResult = (error: StorageError | undefined): void => {
    if (error !== undefined) this.writeFailures++
    const previous = this.lastError
    this.lastError = error
    if (error === undefined) {
      if (previous !== undefined) this.clearRejection()
      return
    }
    // The error replaces the finding of a delay, which must be reported again afterwards.
    this.reportedDelay = undefined
    const { message } = error
    if (previous?.kind === error.kind && previous.next === error.next) return
    const replacementSteps =
      error.kind === 'damaged' ? withRowsLostCondition(this.diskReplacementSteps()) : []
    const steps = replacementSteps.length > 0 ? replacementSteps : [error.next]
    this.reportRejection(createFinding('rows.refused', { error: message }, steps))
  }

  private reportRejection(finding: Finding): void {
    this.findings?.report(finding)
    this.log('error', describeFinding(finding).text)
  }

  private clearRejection(): void {
    this.findings?.clear('rows.refused')
    this.log('info', 'Accepting writes again.')
  }
}
