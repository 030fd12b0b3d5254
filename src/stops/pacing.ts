/**
 * Spreads the confirmations of a stop over time. Each costs several new connections and a synced
 * write. Dozens at once delay the probes of agents that share processors, and the suspicions that
 * follow forbid the very stop that was checked.
 */
import type { Millis } from '../base/machine.js'
import { withTimeout, type ServiceClock } from '../base/timers.js'

const MAX_IN_FLIGHT = 4
/** With the timeout of the last request, this must stay below the ten seconds that clients wait. */
const MAX_SPREAD_MS: Millis = 4000

export type PacingClock = Pick<ServiceClock, 'now' | 'after'>

/**
 * Calls `send` for each item, and waits for all calls. A call starts once few enough are in flight,
 * but no later than its turn in an even schedule, so that distant or silent members cannot hold it up.
 */
export async function sendPaced<Item>(
  items: readonly Item[],
  clock: PacingClock,
  send: (item: Item) => Promise<void>,
): Promise<void> {
  const startedAt = clock.now()
  // A call that fails stays in this set, so that the next wait throws its error.
  const inFlight = new Set<Promise<unknown>>()
  for (const [i, item] of items.entries()) {
    const dueAt = startedAt + (MAX_SPREAD_MS * i) / items.length
    while (inFlight.size >= MAX_IN_FLIGHT && clock.now() < dueAt)
      await withTimeout(Promise.race(inFlight), Math.ceil(dueAt - clock.now()), clock.after)
    const call: Promise<unknown> = send(item).then(() => inFlight.delete(call))
    inFlight.add(call)
  }
  await Promise.all(inFlight)
}
