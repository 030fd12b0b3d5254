/**
 * Reports when the store starts to reject all writes (for example on a full disk, or without free
 * file descriptors) and when it recovers. Periodic probes detect both even if no client is writing.
 */
import { createFinding, describeFinding } from '../../cluster/reports/finding.js'
import type { AdvisedStep } from '../../base/advice.js'
import type { StorageError } from '../../rows/storage.js'
import { ifLost } from '../disk/rows-directory.js'
import type { Log } from '../events/log.js'
import type { OwnFindings } from '../health/own-findings.js'

const PERIOD = 10_000

const CUT = createFinding('rows.engine', {})

export class RowsHealth {
  /** The number of failed writes and probes. */
  refusals = 0
  private readonly say: Log['say']
  private readonly renewed: () => readonly AdvisedStep[]
  private trouble: StorageError | undefined
  private findings: Pick<OwnFindings, 'tell' | 'over'> | undefined
  private timer: NodeJS.Timeout | undefined
  private isCut = false

  /** @param renewed returns the steps for replacing this host's disk while its agent is running */
  constructor(say: Log['say'], renewed: () => readonly AdvisedStep[] = () => []) {
    this.say = say
    this.renewed = renewed
  }

  /**
   * Starts periodic probing.
   * @param probe makes the store report to `hear` whether it would accept a write
   */
  begin(findings: Pick<OwnFindings, 'tell' | 'over'>, probe: () => Promise<void>): void {
    this.findings = findings
    this.trouble = undefined
    if (this.isCut) findings.tell(CUT)
    this.timer = setInterval(() => void probe(), PERIOD).unref()
    void probe()
  }

  end(): void {
    clearInterval(this.timer)
  }

  /** Reports, once, that the engine scans or drops only the beginning of a key range. */
  readonly cut = (): void => {
    if (this.isCut) return
    this.isCut = true
    this.findings?.tell(CUT)
    this.say('warn', describeFinding(CUT).text)
  }

  /**
   * Handles the result of a write or probe. Repeated errors of the same kind are reported once,
   * even if the figures in their messages differ.
   */
  readonly hear = (trouble: StorageError | undefined): void => {
    if (trouble !== undefined) this.refusals++
    const former = this.trouble
    this.trouble = trouble
    if (trouble === undefined) {
      if (former === undefined) return
      this.findings?.over('rows.refused')
      this.say('info', 'Accepting writes again.')
      return
    }
    const { message } = trouble
    if (former?.trouble === trouble.trouble && former.next === trouble.next) return
    const renewed = trouble.trouble === 'damaged' ? ifLost(this.renewed()) : []
    const steps = renewed.length > 0 ? renewed : [trouble.next]
    const finding = createFinding('rows.refused', { error: message }, steps)
    this.findings?.tell(finding)
    this.say('error', describeFinding(finding).text)
  }
}
