/**
 * Spaces out the rounds that are not urgent. A node gets a turn at a fixed interval, whatever
 * has happened, so that no movement or false down event adds to the cluster's load.
 */
import type { Millis } from '../../../../base/machine.ts'

/** A node with many segments gets its turns sooner, so that it could lead them all in this time. */
const MAX_PASS_MS: Millis = 3 * 3_600_000
/**
 * A round cannot raise the purge watermark while a cleanup is pending, as one is briefly after every
 * restart and every epoch. After this long, rounds run anyway, because they still copy rows.
 */
const MAX_CLEANUP_WAIT_MS: Millis = 60_000

export interface SteadyPaceDeps {
  readonly getGap: () => Millis
  readonly isCleanupPending: () => boolean
}

export class SteadyPace {
  nextTurnAt: Millis = 0
  private readonly deps: SteadyPaceDeps
  /** Since when every turn has found a cleanup pending. */
  private cleanupPendingSince: Millis | undefined

  constructor(deps: SteadyPaceDeps) {
    this.deps = deps
  }

  /** Takes the turn if it has come, and returns whether a routine round may start in it. */
  takeTurn(now: Millis): boolean {
    if (now < this.nextTurnAt) return false
    this.nextTurnAt = now + this.deps.getGap()
    const since = this.deps.isCleanupPending() ? (this.cleanupPendingSince ?? now) : undefined
    this.cleanupPendingSince = since
    return since === undefined || now - since >= MAX_CLEANUP_WAIT_MS
  }

  /** Gives the turn back because an urgent round goes first, so that routine rounds keep their pace. */
  returnTurn(now: Millis): void {
    this.nextTurnAt = now
  }

  /** Records that a routine round has started in this turn, so that more segments may be due. */
  onTurnUsed(now: Millis, segmentCount: number): void {
    this.nextTurnAt = Math.min(this.nextTurnAt, now + MAX_PASS_MS / segmentCount)
  }
}
