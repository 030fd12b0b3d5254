/** Is it them, or me? How far a node should distrust itself before it accuses others. */
import type { Millis } from '../../base/machine.js'
import type { Outbox } from '../outbox.js'

interface HealthSettings {
  /** The largest score; 0 switches local health off. */
  readonly healthMax: number
  /** How much of the suspicion deadline each point adds. */
  readonly suspicionStretch: number
}

/**
 * Local health (Lifeguard, section IV-A): a score of how much this node should distrust itself.
 * Missed nacks, own refutations, isolation and stalls raise it, answered probes lower it, and it
 * lengthens the timeouts.
 */
export class Health {
  private readonly settings: HealthSettings
  private readonly outbox: Outbox
  private current = 0

  constructor(settings: HealthSettings, outbox: Outbox) {
    this.settings = settings
    this.outbox = outbox
  }

  /** 0 (well) to `healthMax`. */
  get score(): number {
    return this.current
  }

  worsen(by: number): void {
    this.move(this.current + by)
  }

  /** A probe was answered. */
  improve(): void {
    this.move(this.current - 1)
  }

  reset(): void {
    this.move(0)
  }

  /** Factor on probe time-outs and on the pace of the round robin. */
  get stretch(): number {
    return 1 + this.current
  }

  /**
   * Factor on the suspicion deadline. It is 1 in a cluster of up to four, where a dead member is half
   * of the relays to another: its silence raises the score of a node that is well.
   */
  suspicionStretch(present: number): number {
    return present <= 4 ? 1 : 1 + this.settings.suspicionStretch * this.current
  }

  private move(to: number): void {
    const score = Math.max(0, Math.min(this.settings.healthMax, to))
    if (score === this.current) return
    this.current = score
    this.outbox.event({ kind: 'health.changed', score })
  }
}

/**
 * Whether this node itself is cut off. If no member answers its probes, a failed probe says nothing
 * about its target. Only answers to own probes and refused connections count: a node that can hear
 * but not send is cut off too.
 */
export class Isolation {
  private readonly cap: Millis
  private lastProof: Millis

  /**
   * @param cap how long failures are put down to isolation; without one the only survivor of three
   * would never find the others dead
   */
  constructor(cap: Millis, now: Millis) {
    this.cap = cap
    this.lastProof = now
  }

  /** An answer to a ping of ours, or a refusal: our own network works, both ways. */
  proved(now: Millis): void {
    this.lastProof = now
  }

  // ANCHOR: explains
  /**
   * Whether a failure of a probe begun at `since` says nothing.
   * @param present members that take part: with two, nobody else could have answered, so the guard
   * is off
   */
  explains(since: Millis, now: Millis, present: number): boolean {
    return present > 2 && this.lastProof < since && now - this.lastProof <= this.cap
  }
  // ANCHOR_END: explains

  /** Nobody has answered for longer than is put down to isolation: they are taken for gone. */
  outlasted(now: Millis): boolean {
    return now - this.lastProof > this.cap
  }

  /** This process stood still: nobody could have answered meanwhile. */
  shift(by: Millis): void {
    this.lastProof += by
  }
}
