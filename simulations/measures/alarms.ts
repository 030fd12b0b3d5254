/**
 * Counts how often running members are declared down. As in the Lifeguard paper (section V), a
 * false positive concerns a healthy member: one that no fault targets. False positives raised by
 * healthy members are also counted separately, because they are worse. Impaired members have their
 * own count.
 */

export interface Alarms {
  /** Healthy members declared down by any member. */
  falseAlarms: number
  /** Healthy members declared down by healthy members. */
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
  /** Names of the members that faults target; bounded by the nodes of the world. */
  private readonly impaired: ReadonlySet<string>

  constructor(impaired: ReadonlySet<string>) {
    this.impaired = impaired
  }

  /** Records that `by` declared the running member `about` down. */
  recordFalseDown(by: string, about: string): void {
    if (this.impaired.has(about)) {
      this.counts.impairedMarkedDown++
      return
    }
    this.counts.falseAlarms++
    if (!this.impaired.has(by)) this.counts.falseAlarmsAtHealthy++
  }
}
