/**
 * Rapid's cut detection (section 4.2). A subject is stable once it has alerts from H of its K
 * rings, and unstable with at least L but fewer than H. All stable subjects are proposed together
 * as soon as none is unstable. Alerts are irrevocable.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { EdgeAlert, RapidCut, RapidProcess } from './messages.ts'

interface Tally {
  readonly subject: RapidProcess
  readonly rings: Set<number>
  /** When the subject became unstable, or was last reinforced. */
  since: Millis
}

interface Watermarks {
  readonly H: number
  readonly L: number
}

export class CutDetector {
  private readonly watermarks: Watermarks
  private readonly observersOf: (subject: RapidProcess) => readonly RapidProcess[]
  /** By the id of the subject; bounded by the members and the joiners of one configuration. */
  private readonly tallies = new Map<number, Tally>()
  private readonly stable = new Set<Tally>() // bounded by the tallies
  private readonly unstable = new Set<Tally>() // bounded by the tallies

  constructor(watermarks: Watermarks, observersOf: CutDetector['observersOf']) {
    this.watermarks = watermarks
    this.observersOf = observersOf
  }

  /** @returns the cut to propose, if there is one now */
  add(alerts: readonly EdgeAlert[], now: Millis): RapidCut | undefined {
    for (const { subject, rings } of alerts) {
      const tally = this.tallies.get(subject.id) ?? { subject, rings: new Set(), since: now }
      this.tallies.set(subject.id, tally)
      for (const ring of rings) this.countAlert(tally, ring, now)
    }
    // An observer that has L alerts itself may never report, so its alert is implicit.
    for (const tally of this.unstable)
      for (const [ring, { id }] of this.observersOf(tally.subject).entries())
        if ((this.tallies.get(id)?.rings.size ?? 0) >= this.watermarks.L)
          this.countAlert(tally, ring, now)
    if (this.unstable.size > 0 || this.stable.size === 0) return undefined
    return [...this.stable].map(({ subject }) => subject).sort((a, b) => a.id - b.id)
  }

  /** Returns the subjects that have been unstable for `span`, and restarts their timers. */
  takeOverdue(span: Millis, now: Millis): RapidProcess[] {
    const late = [...this.unstable].filter(({ since }) => now - since >= span)
    for (const tally of late) tally.since = now
    return late.map(({ subject }) => subject)
  }

  private countAlert(tally: Tally, ring: number, now: Millis): void {
    const { size } = tally.rings.add(ring)
    if (size >= this.watermarks.H) {
      this.unstable.delete(tally)
      this.stable.add(tally)
    } else if (size >= this.watermarks.L && !this.unstable.has(tally)) {
      this.unstable.add(tally)
      tally.since = now
    }
  }
}
