/** The ground truth for warnings: what the simulator has done to which nodes, and when. */
import type { Millis } from '../../../../src/base/machine.ts'

export type CauseKind =
  /** The process has crashed, or the host has no power. */
  | 'failure'
  /** The node has crashed while it was joining the ring. It is subject to a failure too. */
  | 'failed join'
  /** The node runs, but reaches no other. */
  | 'cut'
  | 'pause'
  /** The link between two nodes loses messages. Both reach all others. */
  | 'flaky link'
  /** An operator has stopped the node. */
  | 'stop'
  /** The node's process has begun to run, and has yet to hear from the others. */
  | 'start'
  /** The node is joining, leaving or publishing, or without nodes: the ring is changing. */
  | 'change'

export interface Cause {
  readonly kind: CauseKind
  readonly nodes: readonly string[]
  readonly beganAt: Millis
  /** Infinity while it lasts. */
  endedAt: Millis
}

export class Causes {
  /** Bounded by the life. */
  private readonly all: Cause[] = []
  private readonly now: () => Millis

  constructor(now: () => Millis) {
    this.now = now
  }

  get latest(): Cause | undefined {
    return this.all.at(-1)
  }

  /** @returns a function that ends the cause */
  begin(kind: CauseKind, ...nodes: readonly string[]): () => void {
    const cause = { kind, nodes, beganAt: this.now(), endedAt: Infinity }
    this.all.push(cause)
    return () => void (cause.endedAt = this.now())
  }

  /** Returns the causes of these kinds that last, or have ended at most `within` ago. */
  listRecent(kinds: readonly CauseKind[], within: Millis): Cause[] {
    const since = this.now() - within
    return this.all.filter(({ kind, endedAt }) => endedAt >= since && kinds.includes(kind))
  }
}
