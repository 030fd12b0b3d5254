/**
 * Tests handcrafted gossip messages with numbers near the protocol limit, or with an unknown
 * sender.
 */
import { expect, test } from '@jest/globals'
import { known } from '../../src/base/assert.js'
import { NUMBER_LIMIT, type MemberIntroduction } from '../../src/gossip/wire/claim.js'
import { hostIdFromWords, identityOf, type Identity } from '../../src/gossip/identity.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'
import { letter, type Letter } from './letters.js'
import { digests, formed, nth, tales, whole } from './story.js'

/** An identity that no node knows. */
const stranger: Identity = identityOf({
  hostId: hostIdFromWords(1, 2, 3, 4),
  generation: 1_700_000_000,
  address: '10.9.9.9:1',
  name: 'stranger',
  dc: 'dc1',
  rack: 'rack1',
  tokenCount: 0,
  tokenDigest: 0,
})

function identityIn(host: VirtualHost): Identity {
  return known(host.node, host.name).table.identity(0)
}

/** Delivers a message to the first host as if the second host had sent it. */
function tell(world: World, hosts: readonly VirtualHost[], given: Partial<Letter>): void {
  const [to, from] = [nth(hosts, 0), nth(hosts, 1)]
  world.inject(to.address, from.address, letter({ sender: identityIn(from).tag, ...given }))
}

function introduced(
  identity: Identity,
  more: Partial<MemberIntroduction> = {},
): MemberIntroduction {
  return { kind: 'introduction', identity, state: 'alive', incarnation: 0, age: 0, ...more }
}

test('views still converge after a message with an incarnation near the limit (seed 1)', () => {
  const { world, hosts } = formed(5, { seed: 1 })
  tell(world, hosts, { incarnation: NUMBER_LIMIT - 1 })
  world.run(30_000)
  expect(digests(world)).toHaveLength(1)
  expect(whole(world)).toBe(true)
})

test('a ban with the maximum age does not prevent a new node from joining (seed 2)', () => {
  const { world, hosts } = formed(4, { seed: 2 })
  tell(world, hosts, {
    rumors: [introduced(stranger, { state: 'removed', age: NUMBER_LIMIT - 1 })],
  })
  world.run(10_000)
  world.start(world.add('late'), [nth(hosts, 0).address])
  world.run(10_000)
  expect(whole(world)).toBe(true)
})

test("an unknown sender's clock is not attributed to a member named in its rumors (seed 3)", () => {
  const { world, hosts } = formed(5, { seed: 3 })
  const sender = stranger.tag
  tell(world, hosts, {
    sender,
    clock: 1_800_000_000_000,
    rumors: [introduced(identityIn(nth(hosts, 2)))],
  })
  world.run(1000)
  expect(tales(world, 'clock.differs')).toEqual([])
})
