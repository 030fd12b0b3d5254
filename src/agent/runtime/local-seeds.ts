/**
 * Keeps the address of a discovered instance as a seed only until that instance has responded or
 * exited. Its port then goes to the next program that starts, and any node that responds for a seed
 * joins the cluster. A later instance of this application needs no ping, because it finds this one.
 * The exception is one that restarts with a stored ring from another path: it does not look for new
 * nodes. So a node without a ring keeps watching the ports of its seeds, and adds later peers.
 */
import type { Address, Millis } from '../../base/machine.ts'
import { isEvent } from '../events/events.ts'
import type { Host } from '../feature.ts'
import type { LocalPeers } from '../joining/local-discovery.ts'
import type { SeedLookup } from '../net/seeds.ts'

/** Shorter than the start of the port's next agent. */
const POLL_INTERVAL_MS: Millis = 100

/** Must be called before gossip starts. */
export function expireLocalSeeds(
  host: Pick<Host, 'scope' | 'subscribe' | 'node'>,
  peers: Pick<LocalPeers, 'peers' | 'seeds' | 'isRunning'>,
  lookup: Pick<SeedLookup, 'add' | 'remove' | 'republish'>,
): void {
  const awaited = new Set<Address>(peers.seeds)
  const listed = new Set(awaited)
  let known = peers.peers
  const remove = (seed: Address): void => {
    if (listed.delete(seed)) lookup.remove(seed)
  }
  host.subscribe((entry) => {
    if (isEvent(entry, 'seed.joined') && awaited.delete(entry.details.address))
      remove(entry.details.address)
    // A node that rejoins under a new host ID takes its former peers as seeds.
    if (isEvent(entry, 'ring.changed')) lookup.republish()
  })
  const stopPolling = host.scope.every(POLL_INTERVAL_MS, async () => {
    for (const each of peers.peers) if (!known.includes(each)) awaited.add(each.address)
    known = peers.peers
    for (const seed of awaited) {
      if (!(await peers.isRunning(seed))) {
        remove(seed)
        if (host.node.record !== undefined) awaited.delete(seed)
      } else if (awaited.has(seed) && !listed.has(seed)) {
        listed.add(seed)
        await lookup.add([seed])
      }
    }
    if (awaited.size === 0 && host.node.record !== undefined) stopPolling()
  })
}
