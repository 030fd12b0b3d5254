/**
 * Remembers and reports a loss of rows until repair has restored them. A marker file is needed
 * because the evidence does not last until the next start: LevelDB deletes a corrupt log on opening,
 * and repair overwrites the watermarks that revealed a loss.
 */
import { createFinding, describeFinding, type Finding } from '../../../reports/finding.ts'
import type { Log } from '../../../agent/events/log.ts'
import type { FindingReporter, LocalFindings } from '../../../agent/health/local-findings.ts'

export interface LossMarker {
  /** Returns the cause that was written; undefined if there is no marker. */
  read(): string | undefined
  /** Resolves once the marker is durable. */
  write(cause: string): Promise<void>
  remove(): Promise<void>
}

type LossSource = 'log' | 'engine' | 'repair'
/** The marker file holds one of these sources, or else the name of the corrupt log. */
const NAMED_SOURCES: readonly LossSource[] = ['engine', 'repair']

type Findings = FindingReporter & Pick<LocalFindings, 'flush'>

export class LostRowsTracker {
  private readonly marker: LossMarker
  private readonly log: Log['say']
  private readonly mustAwaitRepair: () => boolean
  private findings: Findings | undefined
  private repairAll: (() => Promise<boolean>) | undefined
  /** The last change of the marker file. Changes run one at a time. */
  private lastMarkerChange: Promise<unknown> = Promise.resolve()
  /** What detected the loss that is being repaired, if there is one. */
  private unrepaired: LossSource | undefined

  /** @param mustAwaitRepair whether a loss keeps this node out of quorums in the current ring */
  constructor(marker: LossMarker, log: Log['say'], mustAwaitRepair: () => boolean) {
    this.marker = marker
    this.log = log
    this.mustAwaitRepair = mustAwaitRepair
  }

  /**
   * Records that a LevelDB log has lost acknowledged writes. Resolves once the marker is durable.
   * @param fileName the name of the log
   */
  readonly onLogCorrupt = async (fileName: string): Promise<void> => {
    await this.writeMarker(fileName)
    this.onLoss('log', `rows/${fileName} is missing or incomplete.`)
  }

  /**
   * Handles an engine whose data has been restored. The purge watermarks in memory may not match
   * that data, so recovery discards them before they are applied to any row.
   */
  readonly onEngineRestored = (): void => {
    this.onLoss('engine', 'Repairing all rows.')
    // If the marker cannot be written, a restart still detects old data through the usual
    // stale-disk check.
    this.writeMarker('engine').catch(() => undefined)
  }

  /**
   * Handles a stale disk that repair has found. Resolves once the marker is durable.
   * @param recovery resolves to whether the recovery, which has already begun, completed
   */
  onFoundByRepair(recovery: Promise<boolean>): Promise<void> {
    this.logLoss('repair', 'Repairing all rows.')
    this.track('repair', recovery)
    return this.writeMarker('repair')
  }

  /** Warns of single rows that repair has found missing. Those need no recovery of the whole node. */
  onRowsMissing(): void {
    if (this.unrepaired !== undefined) return
    const finding = createFinding('rows.lost', { detectedBy: 'repair', isBlocked: false })
    this.log('warn', describeFinding(finding).text, finding.steps)
    this.findings?.report(finding)
  }

  /**
   * Enables recovery, and starts it at once if a marker file exists.
   * @param repairAll repairs all rows from scratch, and resolves to whether it completed
   */
  start(findings: Findings, repairAll: () => Promise<boolean>): void {
    const cause = this.marker.read()
    this.findings = findings
    this.repairAll = repairAll
    if (cause !== undefined)
      this.track(NAMED_SOURCES.find((source) => source === cause) ?? 'log', repairAll())
  }

  /** Call after a ring change, which can decide whether the node counts in quorums. */
  updateFinding(): void {
    if (this.unrepaired !== undefined) this.findings?.report(this.describeLoss(this.unrepaired))
  }

  private onLoss(source: LossSource, text: string): void {
    this.logLoss(source, text)
    if (this.repairAll !== undefined) this.track(source, this.repairAll())
  }

  private logLoss(source: LossSource, text: string): void {
    const finding = this.describeLoss(source)
    this.log('warn', `${text} ${describeFinding(finding).text}`, finding.steps)
  }

  /** Reports the loss as critical until the recovery has completed, and then removes the marker. */
  private track(source: LossSource, recovery: Promise<boolean>): void {
    this.unrepaired = source
    this.updateFinding()
    // If the marker cannot be removed, the only cost is one more repair.
    void recovery
      .then(async (completed) => {
        if (!completed) return
        this.unrepaired = undefined
        this.findings?.report(createFinding('rows.lost', { detectedBy: source, isBlocked: false }))
        // Peers already see that this node serves again, and the finding must not contradict that.
        this.findings?.flush()
        await this.changeMarker(() => this.marker.remove())
      })
      .catch(() => undefined)
  }

  private describeLoss(detectedBy: LossSource): Finding {
    return createFinding('rows.lost', { detectedBy, isBlocked: this.mustAwaitRepair() })
  }

  private writeMarker(cause: string): Promise<void> {
    return this.changeMarker(() => this.marker.write(cause))
  }

  private changeMarker(change: () => Promise<void>): Promise<void> {
    const done = this.lastMarkerChange.then(change)
    this.lastMarkerChange = done.catch(() => undefined)
    return done
  }
}
