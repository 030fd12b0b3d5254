/**
 * Counts how often running members are declared down. `reachability.ts` decides which verdicts are
 * false. As in the Lifeguard paper (section V), those of healthy observers are also counted
 * separately, because they are worse.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Reachability } from './reachability.ts'

export interface Alarms {
  /** Reachable members declared down by any member. */
  falseAlarms: number
  /** Reachable members declared down by healthy members. */
  falseAlarmsAtHealthy: number
  /** Members declared down while running but paused, cut off, slow, or losing packets. */
  impairedMarkedDown: number
  suspicions: number
  refutations: number
}

/** The counts of down verdicts at the end of one second of a run. */
export interface AlarmSample extends Omit<Alarms, 'suspicions' | 'refutations'> {
  readonly at: Millis
}

export class FalseAlarmCounter {
  /** For each second that had such a verdict; bounded by the length of the run. */
  readonly history: AlarmSample[] = []
  readonly counts: Alarms = {
    falseAlarms: 0,
    falseAlarmsAtHealthy: 0,
    impairedMarkedDown: 0,
    suspicions: 0,
    refutations: 0,
  }
  private readonly reachability: Reachability

  constructor(reachability: Reachability) {
    this.reachability = reachability
  }

  /** Records that `by` declared the running member `about` down. */
  recordDown(by: string, about: string, now: Millis): void {
    const { counts, history, reachability } = this
    if (reachability.canReach(by, about, now)) {
      counts.falseAlarms++
      if (!reachability.wasImpaired(by, now)) counts.falseAlarmsAtHealthy++
    } else counts.impairedMarkedDown++
    const at = 1000 * Math.ceil(now / 1000)
    if (history.at(-1)?.at === at) history.pop()
    history.push({ ...counts, at })
  }
}
