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

export class FalseAlarmCounter {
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
    if (!this.reachability.canReach(by, about, now)) {
      this.counts.impairedMarkedDown++
      return
    }
    this.counts.falseAlarms++
    if (!this.reachability.wasImpaired(by, now)) this.counts.falseAlarmsAtHealthy++
  }
}
