/**
 * Spreads the rows of all clients' batches over turns of the event loop, so that the agent answers
 * probes between them. A slow agent has fewer turns, and so starts only as many rows as it finishes.
 *
 * The responses to several slices can still arrive in one turn. A limit on unfinished rows would
 * prevent that, but one slow or distant replica would then hold up the batches of all clients.
 */
import type { ScheduleTimer } from '../../../base/timers.ts'

/** A few milliseconds of CPU time, and enough rows to share the cost of a request to a replica. */
export const ROWS_PER_TURN = 128

export class RowSlicer {
  private readonly scheduleTimer: ScheduleTimer
  private rowsInTurn = 0
  /** In arrival order. A request has one entry at most, so concurrent ones take turns. */
  private readonly waiters: { readonly rows: number; readonly resolve: () => void }[] = []

  constructor(scheduleTimer: ScheduleTimer) {
    this.scheduleTimer = scheduleTimer
  }

  /** Resolves in a turn that has time for this many rows, or that has no other rows. */
  waitForTurn(rows: number): Promise<void> {
    return new Promise((resolve) => {
      this.waiters.push({ rows: Math.max(1, rows), resolve })
      this.admitWaiters()
    })
  }

  /** Starts the rows in order, a slice in each turn, and returns the results of all of them. */
  async run<Row, Result>(
    rows: readonly Row[],
    start: (slice: readonly Row[]) => Promise<readonly Result[]>,
  ): Promise<readonly Result[]> {
    const running: Promise<readonly Result[]>[] = []
    for (let from = 0; from < rows.length; from += ROWS_PER_TURN) {
      const slice = rows.slice(from, from + ROWS_PER_TURN)
      await this.waitForTurn(slice.length)
      const results = start(slice)
      // An early failure is thrown below, and must not count as unhandled until then.
      results.catch(() => undefined)
      running.push(results)
    }
    return (await Promise.all(running)).flat()
  }

  private admitWaiters(): void {
    for (let next = this.waiters[0]; next !== undefined; next = this.waiters[0]) {
      if (this.rowsInTurn === 0) this.scheduleTimer(0, () => this.startNextTurn())
      else if (this.rowsInTurn + next.rows > ROWS_PER_TURN) return
      this.rowsInTurn += next.rows
      this.waiters.shift()
      next.resolve()
    }
  }

  private startNextTurn(): void {
    this.rowsInTurn = 0
    this.admitWaiters()
  }
}
