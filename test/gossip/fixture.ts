/** Fixtures for gossip tests: numbered identities and member tables. */
import { hostIdFromWords, createIdentity, type Identity } from '../../src/gossip/identity.ts'
import { ClusterClock } from '../../src/gossip/table/cluster-clock.ts'
import { WallTime } from '../../src/gossip/table/wall-time.ts'
import { MemberTable } from '../../src/gossip/table/members.ts'
import type { Outbox } from '../../src/gossip/outbox.ts'
import type { GossipEvent } from '../../src/gossip/event.ts'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import { createGossipSettings } from '../../src/gossip/settings.ts'

type Attributes = Partial<Omit<Identity, 'tag' | 'hostId'>>

/** Returns a deterministic identity. For example, number 7 is `n7` at 10.0.0.7. */
export function createTestIdentity(number: number, attributes: Attributes = {}): Identity {
  return createIdentity({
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
export function createMemberTable(count: number): MemberTable {
  const members = new MemberTable()
  for (let i = 0; i < count; i++) {
    members.add({ identity: createTestIdentity(i), state: 'alive', incarnation: 0 }, 0)
  }
  return members
}

/** Creates a cluster clock with no peer samples. `wall` is the local time in epoch milliseconds. */
export function createClocks(outbox: Outbox, wall = 1_800_000_000_000): ClusterClock {
  return new ClusterClock(new WallTime(wall, 0), outbox)
}

/** Drains the outbox and returns its events in order. */
export function drainEvents(outbox: Outbox): GossipEvent[] {
  return outbox.drain().flatMap((effect) => (effect.kind === 'event' ? [effect.event] : []))
}

/** Returns the default settings with some overrides, as the components of `Gossip` take them. */
export function createProtocolSettings(
  overrides: Partial<ProtocolSettings> = {},
): ProtocolSettings {
  return createGossipSettings('lan', overrides)
}
