/**
 * Tests handcrafted gossip messages with numbers near the protocol limit, or with an unknown
 * sender.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  WIRE_NUMBER_LIMIT,
  type MemberIntroduction,
} from '../../../src/gossip/wire/member-update.ts'
import { hostIdFromWords, createIdentity, type Identity } from '../../../src/gossip/identity.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { encodeCraftedMessage, type CraftedMessage } from './crafted-messages.ts'
import {
  listDistinctDigests,
  formCluster,
  nth,
  findEvents,
  hasGossipConverged,
} from './cluster-helpers.ts'

/** An identity that no node knows. */
const unknownMember: Identity = createIdentity({
  hostId: hostIdFromWords(1, 2, 3, 4),
  generation: 1_700_000_000,
  address: '10.9.9.9:1',
  name: 'stranger',
  dc: 'dc1',
  rack: 'rack1',
  tokenCount: 0,
  tokenDigest: 0,
})

function getIdentity(host: VirtualHost): Identity {
  return assertDefined(host.node, host.name).table.identity(0)
}

/** Delivers a message to the first host as if the second host had sent it. */
function injectMessage(
  world: World,
  hosts: readonly VirtualHost[],
  fields: Partial<CraftedMessage>,
): void {
  const to = nth(hosts, 0)
  const from = nth(hosts, 1)
  world.inject(
    to.address,
    from.address,
    encodeCraftedMessage({ sender: getIdentity(from).tag, ...fields }),
  )
}

function createMemberRumor(
  identity: Identity,
  overrides: Partial<MemberIntroduction> = {},
): MemberIntroduction {
  return { kind: 'introduction', identity, state: 'alive', incarnation: 0, age: 0, ...overrides }
}

test('views still converge after a message with an incarnation near the limit (seed 1)', () => {
  const { world, hosts } = formCluster(5, { seed: 1 })
  injectMessage(world, hosts, { incarnation: WIRE_NUMBER_LIMIT - 1 })
  world.run(30_000)
  expect(listDistinctDigests(world)).toHaveLength(1)
  expect(hasGossipConverged(world)).toBe(true)
})

test('a ban with the maximum age does not prevent a new node from joining (seed 2)', () => {
  const { world, hosts } = formCluster(4, { seed: 2 })
  injectMessage(world, hosts, {
    rumors: [createMemberRumor(unknownMember, { state: 'removed', age: WIRE_NUMBER_LIMIT - 1 })],
  })
  world.run(10_000)
  world.start(world.add('late'), [nth(hosts, 0).address])
  world.run(10_000)
  expect(hasGossipConverged(world)).toBe(true)
})

test("an unknown sender's clock is not attributed to a member named in its rumors (seed 3)", () => {
  const { world, hosts } = formCluster(5, { seed: 3 })
  const sender = unknownMember.tag
  injectMessage(world, hosts, {
    sender,
    clock: 1_800_000_000_000,
    rumors: [createMemberRumor(getIdentity(nth(hosts, 2)))],
  })
  world.run(1000)
  expect(findEvents(world, 'clock.differs')).toEqual([])
})
