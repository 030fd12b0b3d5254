/**
 * Reports when the store refuses all rows, as with a full disk or without file descriptors, and when it takes
 * them again. The store is also probed, so that this is known while no client writes.
 */
import { createFinding, describeFinding } from '../../cluster/reports/finding.js'
import type { AdvisedStep } from '../../base/advice.js'
import type { StorageError } from '../../rows/storage.js'
import { ifLost } from '../disk/rows-directory.js'
import type { Log } from '../events/log.js'
import type { OwnFindings } from '../health/own-findings.js'

/** Milliseconds between two probes. */
const PERIOD = 10_000

const CUT = createFinding('rows.engine', {})

export class RowsHealth {
  /** Writes and probes that were refused. */
  refusals = 0
  private readonly say: Log['say']
  private readonly renewed: () => readonly AdvisedStep[]
  private trouble: StorageError | undefined
  private findings: Pick<OwnFindings, 'tell' | 'over'> | undefined
  private timer: NodeJS.Timeout | undefined
  private isCut = false

  /** @param renewed how this host gets a new disk while its agent runs */
  constructor(say: Log['say'], renewed: () => readonly AdvisedStep[] = () => []) {
    this.say = say
    this.renewed = renewed
  }

  /** Begins to probe. @param probe has the store report to `hear` whether it would take a write */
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

  /** The engine reads or drops only the beginning of a span. */
  readonly cut = (): void => {
    if (this.isCut) return
    this.isCut = true
    this.findings?.tell(CUT)
    this.say('warn', describeFinding(CUT).text)
  }

  /** Takes the result of a write or a probe. Each kind of trouble is reported once, although its numbers change. */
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
