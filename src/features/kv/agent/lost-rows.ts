/**
 * Remembers that rows were lost from LevelDB's log, or may have been lost by an engine, until
 * repair has restored them. A separate marker file is needed because LevelDB deletes a corrupt log
 * on opening, which would hide the loss from the next start.
 */
import { existsSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createFinding, describeFinding, type Finding } from '../../../cluster/reports/finding.js'
import { replaceFile, syncDirectory } from '../../../agent/disk/atomic-file.js'
import type { Log } from '../../../agent/events/log.js'
import type { FindingReporter, LocalFindings } from '../../../agent/health/local-findings.js'

const MARKER_FILE = 'rows-were-lost'
/** Written to the marker file, instead of a log file name, if the engine caused the loss. */
const ENGINE_CAUSE = 'engine'

type LossSource = 'log' | 'engine'

export class LostRowsTracker {
  private readonly directory: string
  private readonly log: Log['say']
  private readonly mustAwaitRepair: () => boolean
  private findings: FindingReporter | undefined
  private recover: ((source: LossSource) => void) | undefined
  /** What detected the loss that is being repaired, if there is one. */
  private unrepaired: LossSource | undefined

  /** @param mustAwaitRepair whether a loss keeps this node out of quorums in the current ring */
  constructor(directory: string, log: Log['say'], mustAwaitRepair: () => boolean) {
    this.directory = directory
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
    this.writeMarker(ENGINE_CAUSE).catch(() => undefined)
  }

  /**
   * Enables recovery, and starts it at once if a marker file exists.
   * @param repairAll repairs all rows from scratch, and resolves to whether it completed
   */
  start(
    findings: FindingReporter & Pick<LocalFindings, 'flush'>,
    repairAll: () => Promise<boolean>,
  ): void {
    const path = join(this.directory, MARKER_FILE)
    this.findings = findings
    this.recover = (source) => {
      this.unrepaired = source
      this.updateFinding()
      // If the marker cannot be removed, the only cost is one more repair.
      void repairAll()
        .then(async (completed) => {
          if (!completed) return
          this.unrepaired = undefined
          findings.report(createFinding('rows.lost', { detectedBy: source, isBlocked: false }))
          // Peers already see that this node serves again, and the finding must not contradict that.
          findings.flush()
          await rm(path)
        })
        .catch(() => undefined)
    }
    if (existsSync(path)) this.recover(readMarkerSource(path))
  }

  /** Whether a finding from another component would replace the one for an unrepaired loss. */
  supersedes({ code }: Finding): boolean {
    return code === 'rows.lost' && this.unrepaired !== undefined
  }

  /** Call after a ring change, which can decide whether the node counts in quorums. */
  updateFinding(): void {
    if (this.unrepaired !== undefined) this.findings?.report(this.describeLoss(this.unrepaired))
  }

  private onLoss(source: LossSource, text: string): void {
    const finding = this.describeLoss(source)
    this.log('warn', `${text} ${describeFinding(finding).text}`, finding.steps)
    this.recover?.(source)
  }

  private describeLoss(detectedBy: LossSource): Finding {
    return createFinding('rows.lost', { detectedBy, isBlocked: this.mustAwaitRepair() })
  }

  private async writeMarker(cause: string): Promise<void> {
    await replaceFile(join(this.directory, MARKER_FILE), `${cause}\n`)
    await syncDirectory(this.directory)
  }
}

function readMarkerSource(path: string): LossSource {
  try {
    return readFileSync(path, 'utf8').trim() === ENGINE_CAUSE ? 'engine' : 'log'
  } catch {
    // The marker's existence is what matters, even if it is unreadable.
    return 'log'
  }
}
