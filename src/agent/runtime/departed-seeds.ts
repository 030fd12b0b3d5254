/**
 * Warns once when the last seed has left the ring. The members do not need their seeds, so this is
 * no finding, but a new host with the same seeds or join token could not join.
 */
import type { Millis } from '../../base/machine.ts'
import type { EventName } from '../events/events.ts'
import type { Host } from '../feature.ts'
import { isNumeric } from '../net/seeds.ts'

/** Spares the warning to an agent that leaves just after its seeds, as in one batch. */
const GRACE_MS: Millis = 15_000
/** How long a DNS name may take to list other members: its cache's lag, and the next lookup. */
const DNS_UPDATE_MS: Millis = 90_000

const RELEVANT_EVENTS: ReadonlySet<string> = new Set<EventName>([
  'ring.changed',
  'member.left',
  'member.removed',
  'seed.joined',
])

/** @param seeds as configured */
export function watchDepartedSeeds(
  host: Pick<Host, 'scope' | 'node' | 'subscribe' | 'emit'>,
  seeds: readonly string[],
): void {
  let haveLeft = false
  const warning = host.scope.timer(() => {
    haveLeft = host.node.haveSeedsLeft()
    const reason = 'Every seed has left the ring. Give new hosts other seeds, or a new join token.'
    if (haveLeft) host.emit('seed.departed', { seeds, reason })
  })
  host.subscribe(({ event }) => {
    if (!RELEVANT_EVENTS.has(event) || haveLeft === host.node.haveSeedsLeft()) return
    haveLeft = !haveLeft
    if (haveLeft) warning.start(seeds.every(isNumeric) ? GRACE_MS : DNS_UPDATE_MS)
    else warning.cancel()
  })
}
