/** Fixtures for gossip tests: numbered identities and member tables. */
import { hostIdFromWords, identityOf, type Identity } from '../../src/gossip/identity.js'
import { Clocks } from '../../src/gossip/table/clocks.js'
import { WallTime } from '../../src/gossip/table/wall-time.js'
import { Members } from '../../src/gossip/table/members.js'
import type { Outbox } from '../../src/gossip/outbox.js'
import type { GossipEvent } from '../../src/gossip/event.js'

type Attributes = Partial<Omit<Identity, 'tag' | 'hostId'>>

/** Returns a deterministic identity. For example, number 7 is `n7` at 10.0.0.7. */
export function node(number: number, attributes: Attributes = {}): Identity {
  return identityOf({
    hostId: hostIdFromWords(0x10000000 + number, 1, 2, 3),
    generation: 1000,
    address: `10.0.${number >>> 8}.${number & 255}:7946`,
    name: `n${number}`,
    dc: 'dc1',
    rack: 'r1',
    tokenCount: 16,
    tokenDigest: number,
    ...attributes,
  })
}

/**
 * Creates a table of `count` alive members. Index i holds identity number i; index 0 is the local
 * node.
 */
export function tableOf(count: number): Members {
  const members = new Members()
  for (let i = 0; i < count; i++) {
    members.add({ identity: node(i), state: 'alive', incarnation: 0 }, 0)
  }
  return members
}

/** Creates a cluster clock with no peer samples. `wall` is the local time in epoch milliseconds. */
export function clocksOf(outbox: Outbox, wall = 1_800_000_000_000): Clocks {
  return new Clocks(new WallTime(wall, 0), outbox)
}

/** Drains the outbox and returns its events in order. */
export function eventsOf(outbox: Outbox): GossipEvent[] {
  return outbox.drain().flatMap((effect) => (effect.kind === 'event' ? [effect.event] : []))
}
