/**
 * Keeps the address of a discovered instance as a seed only until that instance has responded or
 * exited. Its port then goes to the next program that starts, and any node that responds for a seed
 * joins the cluster. A later instance of this application needs no ping, because it finds this one.
 */
import type { Address, Millis } from '../../base/machine.js'
import { isEvent } from '../events/events.js'
import type { Host } from '../feature.js'
import type { LocalPeers } from '../joining/local-discovery.js'
import type { SeedLookup } from '../net/seeds.js'

/** Shorter than the start of the port's next agent. */
const POLL_INTERVAL_MS: Millis = 100

/** Must be called before gossip starts. */
export function expireLocalSeeds(
  host: Pick<Host, 'scope' | 'subscribe'>,
  peers: Pick<LocalPeers, 'seeds' | 'isRunning'>,
  lookup: Pick<SeedLookup, 'remove' | 'republish'>,
): void {
  const awaited = new Set<Address>(peers.seeds)
  const remove = (seed: Address): void => {
    if (awaited.delete(seed)) lookup.remove(seed)
  }
  host.subscribe((entry) => {
    if (isEvent(entry, 'seed.joined')) remove(entry.details.address)
    // A node that rejoins under a new host ID takes its former peers as seeds.
    if (isEvent(entry, 'ring.changed')) lookup.republish()
  })
  const stopPolling = host.scope.every(POLL_INTERVAL_MS, async () => {
    for (const seed of awaited) if (!(await peers.isRunning(seed))) remove(seed)
    if (awaited.size === 0) stopPolling()
  })
}
