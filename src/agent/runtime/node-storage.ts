/** Passes the results of the node's writes on, and reports a disk that fails or stalls. */
import type { Ticket } from '../../base/machine.ts'
import { createFinding, type FindingEvidence } from '../../reports/finding.ts'
import { STATE_LOST } from '../disk/lost-state.ts'
import type { LocalFindings } from '../health/local-findings.ts'
import type { Platform } from '../platform.ts'
import { createWriteFailureError } from '../process/fatal.ts'
import type { CoreComponents } from './components.ts'

/** Advice for disk failures while the agent is running. */
const DISK_ADVICE =
  'Check free space, inodes and permissions. The agent recovers without a restart.'

export class NodeStorage {
  private readonly components: CoreComponents
  private readonly platform: Platform
  private readonly findings: LocalFindings

  constructor(components: CoreComponents, platform: Platform, findings: LocalFindings) {
    this.components = components
    this.platform = platform
    this.findings = findings
  }

  /** Handles the node's event `store.failed`. */
  logFailedWrite(key: string): void {
    const { configuration, log, node } = this.components
    const failure = this.platform.diagnoseWriteFailure()
    const error = createWriteFailureError(configuration.dataDir, key, failure)
    const canRecover = node.view(this.platform.clock.now()).started && !failure.isStateLost
    log.say('error', `${error.message} ${canRecover ? DISK_ADVICE : error.next}`)
  }

  /**
   * The finding must be set before the node stops voting, and cleared after it resumes. Peers treat
   * a non-voting node without it as having a stale disk, and replace it.
   */
  handleWriteResult(ticket: Ticket, ok: boolean): void {
    if (!ok) this.reportFailedWrite()
    this.platform.stored(ticket, ok)
    if (ok && !this.components.node.hasVoteWriteFailed) this.findings.clear('disk.failing')
  }

  handleStall(): void {
    this.reportDiskFailure({ error: 'no response for 10 s' })
    const problem = 'The disk of the data directory has not responded for 10 s.'
    this.components.log.say('error', `${problem} ${DISK_ADVICE}`)
  }

  private reportFailedWrite(): void {
    const { error, remedy, isStateLost } = this.platform.diagnoseWriteFailure()
    if (isStateLost) this.findings.report(STATE_LOST)
    this.reportDiskFailure({
      error,
      remedy: isStateLost ? 'Check the disk, and restart the agent' : remedy,
    })
  }

  private reportDiskFailure(evidence: FindingEvidence['disk.failing']): void {
    this.findings.report(createFinding('disk.failing', evidence))
    this.findings.flush()
  }
}
