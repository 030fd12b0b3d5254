/** Looks up what really happened to a host. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { PlannedCause } from './draw-gossip-life.ts'

export class PlannedCauses {
  /** By the name of the host; bounded by the life. */
  private readonly byHost: ReadonlyMap<string, readonly { readonly cause: PlannedCause }[]>

  constructor(causes: readonly PlannedCause[]) {
    const pairs = causes.flatMap((cause) => cause.nodes.map((name) => ({ name, cause })))
    this.byHost = Map.groupBy(pairs, ({ name }) => name)
  }

  /** Returns a host's causes that were in effect at some time between `since` and `now`. */
  list(name: string, since: Millis, now: Millis): PlannedCause[] {
    return (this.byHost.get(name) ?? []).flatMap(({ cause }) =>
      cause.from <= now && cause.to >= since ? cause : [],
    )
  }

  /** Whether a host's process was paused or not running at some time between `since` and `now`. */
  wasSilent(name: string, since: Millis, now: Millis): boolean {
    return this.list(name, since, now).some(({ kind }) => kind !== 'flaky link')
  }
}
