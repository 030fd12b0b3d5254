/** Tests what the agents of a ring learn through gossip-only members, and what they must not. */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { SELF } from '../../../src/gossip/table/members.ts'
import type { Rumor } from '../../../src/gossip/wire/member-update.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { hasGossipConverged, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { encodeCraftedMessage } from '../../gossip/simulated/crafted-messages.ts'
import { bootstrapCluster } from './ring-helpers.ts'

function createMixedCluster(memberCount: number) {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  for (let number = 1; number <= memberCount; number++)
    world.start(world.add(`m${number}`, { gossipOnly: true }), [nth(hosts, 0).address])
  world.run(5000)
  return { world, others: hosts.slice(0, 2), agent: nth(hosts, 2) }
}

const getTable = ({ node }: VirtualHost) => assertDefined(node, 'a running node').table

test('beside 60 members, the agents learn of an update and of a crash within a second each', () => {
  const { world, others, agent } = createMixedCluster(60)
  world.sendCommand(agent, { kind: 'publish', key: 'a', value: Uint8Array.of(1) })
  const hasUpdate = ({ node }: VirtualHost) => node?.getMetadata('a').has(agent.hostId)
  expect(world.until(() => others.every(hasUpdate), 1000)).toBeDefined()
  world.crash(agent)
  const hasNoticed = ({ node }: VirtualHost) => node?.isPresent(agent.hostId) === false
  expect(world.until(() => others.every(hasNoticed), 1000)).toBeDefined()
})

describe("a member's rumor about a running agent", () => {
  function sendRumor(createRumor: (about: number, version: number) => Rumor) {
    const { world, others, agent } = createMixedCluster(1)
    const member = world.host('m1')
    const table = getTable(agent)
    const rumors = [createRumor(table.identity(SELF).tag, table.metadataVersion(SELF))]
    const message = encodeCraftedMessage({ sender: getTable(member).identity(SELF).tag, rumors })
    const earlierEvents = world.events.length
    for (const { address } of others) world.inject(address, member.address, message)
    world.run(10_000)
    expect(hasGossipConverged(world)).toBe(true)
    return world.events.slice(earlierEvents).map(({ event }) => event.kind)
  }

  test.each(['down', 'left', 'removed', 'replaced'] as const)('as %s does not end it', (state) => {
    const kinds = sendRumor((about) => ({
      kind: 'member-update',
      about,
      state,
      incarnation: 0,
      accusers: [],
    }))
    for (const kind of ['member.down', 'member.left', 'member.removed', 'self.banned'])
      expect(kinds).not.toContain(kind)
  })

  test('does not set its metadata, which holds its requests for ring changes', () => {
    const kinds = sendRumor((about, previousVersion) => ({
      kind: 'metadata',
      about,
      key: 'a',
      value: Uint8Array.of(1),
      version: previousVersion + 1,
      previousVersion,
    }))
    expect(kinds).not.toContain('member.facts')
  })
})
