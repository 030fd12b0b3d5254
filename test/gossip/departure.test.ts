/** Tests what a node writes to its disk before it stops. */
import { expect, test } from '@jest/globals'
import { Random } from '../../src/base/random.ts'
import { Gossip, pickGossipOptions } from '../../src/gossip/gossip.ts'
import { createGossipSettings } from '../../src/gossip/settings.ts'
import { GOSSIP_STORAGE_KEYS } from '../../src/gossip/table/persisted-state.ts'
import { createTestIdentity } from './fixture.ts'

test.each(['drain', 'leave'] as const)(
  'a %s writes the member changes that wait for their batch',
  (kind) => {
    const gossip = new Gossip(
      pickGossipOptions({
        ...createTestIdentity(0),
        settings: createGossipSettings('lan'),
        cluster: 'test',
        restored: null,
        wall: 1_800_000_000_000,
        random: Random.from(1),
      }),
      0,
    )
    for (const effect of gossip.command({ kind: 'start' }, 0))
      if (effect.kind === 'persist') gossip.stored(effect.ticket, true, 0)
    for (let number = 1; number <= 200; number++)
      gossip.transitions.admit(createTestIdentity(number), 0, 0)
    gossip.outbox.drain()

    const writtenKeys = gossip
      .command({ kind }, 0)
      .flatMap((effect) => (effect.kind === 'persist' ? [effect.key] : []))
    expect(writtenKeys).toContain(GOSSIP_STORAGE_KEYS.member(createTestIdentity(200).hostId))
  },
)
