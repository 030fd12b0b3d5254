/** Stores the node's state, and reports a disk that fails or stalls. */
import type { Ticket } from '../../base/machine.js'
import { createFinding, type FindingEvidence } from '../../reports/finding.js'
import { describeDiskError, describeDiskRemedy } from '../disk/disk-fault.js'
import { STATE_LOST } from '../disk/lost-state.js'
import { StateLostError } from '../disk/state-database.js'
import { StateStore } from '../disk/state-store.js'
import type { OperatorError } from '../failure.js'
import type { LocalFindings } from '../health/local-findings.js'
import { createWriteFailureError } from '../process/fatal.js'
import { monotonic } from '../system/clock.js'
import type { AgentComponents } from './components.js'

/** Advice for disk failures while the agent is running. */
const DISK_ADVICE =
  'Check free space, inodes and permissions. The agent recovers without a restart.'

export interface NodeStorageDeps {
  readonly findings: LocalFindings
  /** Passes the result of a write to the node. */
  readonly onStored: (ticket: Ticket, ok: boolean) => void
  readonly onFatalError: (error: OperatorError) => void
}

export class NodeStorage {
  readonly store: StateStore
  private readonly components: AgentComponents
  private readonly deps: NodeStorageDeps

  constructor(components: AgentComponents, deps: NodeStorageDeps) {
    this.components = components
    this.deps = deps
    this.store = new StateStore(
      components.opened.database,
      (ticket, ok) => this.handleWriteResult(ticket, ok),
      () => components.scopes.storage.spawn(() => this.handleStall()),
    )
  }

  /** Handles the node's event `store.failed`. */
  handleStoreFailed(key: string): void {
    const { configuration, log, node } = this.components
    const { lastFailure } = this.store
    const error = createWriteFailureError(configuration.dataDir, key, lastFailure)
    const { started } = node.view(monotonic())
    const canRecover = started && !(lastFailure instanceof StateLostError)
    log.say('error', `${error.message} ${canRecover ? DISK_ADVICE : error.next}`)
    // The node cannot start gossiping without a stored generation.
    if (!started) this.deps.onFatalError(error)
  }

  /**
   * The finding must be set before the node stops voting, and cleared after it resumes. Peers treat
   * a non-voting node without it as having a stale disk, and replace it.
   */
  private handleWriteResult(ticket: Ticket, ok: boolean): void {
    if (!ok) this.reportFailedWrite()
    this.deps.onStored(ticket, ok)
    if (ok && !this.components.node.hasVoteWriteFailed) this.deps.findings.clear('disk.failing')
  }

  private reportFailedWrite(): void {
    const { dataDir } = this.components.configuration
    const { lastFailure } = this.store
    const isLost = lastFailure instanceof StateLostError
    if (isLost) this.deps.findings.report(STATE_LOST)
    this.reportDiskFailure({
      error: describeDiskError(lastFailure, dataDir),
      remedy: isLost
        ? 'Check the disk, and restart the agent'
        : describeDiskRemedy(lastFailure, dataDir),
    })
  }

  private handleStall(): void {
    this.reportDiskFailure({ error: 'no response for 10 s' })
    const problem = 'The disk of the data directory has not responded for 10 s.'
    this.components.log.say('error', `${problem} ${DISK_ADVICE}`)
  }

  private reportDiskFailure(evidence: FindingEvidence['disk.failing']): void {
    this.deps.findings.report(createFinding('disk.failing', evidence))
    this.deps.findings.flush()
  }
}
