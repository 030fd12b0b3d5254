/** The single messages and stored peers by which a node counts as synchronized, or expects a peer. */
import { expect, test } from '@jest/globals'
import { World } from '../../simulations/engine/world.ts'
import { at } from '../../src/base/assert.ts'
import type { Gossip } from '../../src/gossip/gossip.ts'
import { FirstSync } from '../../src/gossip/membership/first-sync.ts'
import type { MemberRole } from '../../src/gossip/role.ts'
import type { RestoredGossipState } from '../../src/gossip/table/persisted-state.ts'
import type { Message } from '../../src/gossip/wire/message.ts'

/** Returns the table of a node without seeds, and its one peer. */
function meetPeer() {
  const world = new World({ seed: 1 })
  const hosts = [world.add('a'), world.add('b')]
  const node = world.start(at(hosts, 0), [])
  world.start(at(hosts, 1), [at(hosts, 0).address])
  world.run(5000)
  const gossip = Reflect.get(node, 'gossip') as Gossip
  const peer = gossip.members.indexOfHost(at(hosts, 1).hostId)
  const leave = (): void => {
    world.sendCommand(at(hosts, 1), { kind: 'leave' })
    world.run(5000)
  }
  return { gossip, members: gossip.members, peer, leave }
}

test.each([
  { hash: 'equal', newerBy: undefined, isComplete: true },
  { hash: 'different', newerBy: undefined, isComplete: false },
  { hash: 'different', newerBy: 0, isComplete: true },
  { hash: 'different', newerBy: 1, isComplete: false },
])(
  'after a hash that is $hash, and digests that are newer by $newerBy, it is complete: $isComplete',
  ({ hash, newerBy, isComplete }) => {
    const { gossip, members, peer } = meetPeer()
    const sender = members.instanceId(peer)
    const stateVersion = members.stateVersion(peer)
    const metadataVersion = members.metadataVersion(peer) + (newerBy ?? 0)
    const digests = [{ about: sender, stateVersion, metadataVersion }]
    const message: Partial<Message> = {
      sender,
      digest: hash === 'equal' ? members.digest : members.digest ^ 1,
      memberDigests:
        newerBy === undefined ? null : { bucketCount: 1, includedBuckets: [0], digests },
      rumors: [],
    }
    const sync = new FirstSync(gossip, null)
    sync.handleMessage(peer, message as Message)
    expect(sync.isComplete).toBe(isComplete)
  },
)

test.each<[MemberRole, boolean]>([
  ['storing', true],
  ['gossip-only', false],
  ['application-host', false],
])('a stored %s peer is expected: %s, and never after it has left', (role, isExpected) => {
  const { gossip, members, peer, leave } = meetPeer()
  const stored = { identity: { ...members.identity(peer), role }, state: 'alive' }
  const sync = new FirstSync(gossip, { members: [stored] } as unknown as RestoredGossipState)
  expect(sync.expectsPeer).toBe(isExpected)
  leave()
  expect(sync.expectsPeer).toBe(false)
})
