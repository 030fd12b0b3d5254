/** Tests that handling a membership event does not scan all members. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import type { VirtualHost } from '../../simulations/engine/host.ts'
import { createInitialRecord } from '../../simulations/engine/preloaded-ring.ts'
import { World } from '../../simulations/engine/world.ts'
import { at, assertDefined } from '../../src/base/assert.ts'
import { ringKeys } from '../../src/cluster/changes/wire/durable-ring.ts'
import { Peers } from '../../src/cluster/changes/state/peers.ts'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { getRingVoters } from '../../src/cluster/record/record.ts'
import { MemberTable } from '../../src/gossip/table/members.ts'

const NODES = 120

afterEach(() => void jest.restoreAllMocks())

function createWorld(size = NODES): World {
  const world = new World({ seed: 1, tokens: 1 })
  for (let i = 0; i < size; i++) world.add(`n${i}`)
  return world
}

function toJoiningNode({ name, hostId, address, dc, rack }: VirtualHost) {
  return { hostId, name, address, dc, rack, tokens: 1, features: MAX_FEATURE_LEVEL }
}

/** Counts a voter's lookups in its member table while it handles a member's departure. */
function countLookups(size: number): number {
  const world = createWorld(size)
  const { record, bytes } = createInitialRecord(world.hosts.map(toJoiningNode))
  const voters = getRingVoters(record).map(({ name }) => name)
  const voter = world.host(at(voters, 0))
  voter.disk.set(ringKeys.record, bytes)
  world.settle(world.hosts)
  const others = world.hosts.filter(({ name }) => !voters.includes(name))
  const forget = (index: number): void =>
    world.sendCommand(voter, { kind: 'ban', hostId: at(others, index).hostId, as: 'left' })
  forget(0)
  const lookups = jest.spyOn(MemberTable.prototype, 'indexOfHost')
  forget(1)
  const count = lookups.mock.calls.length
  expect(assertDefined(voter.node, 'the voter').table.present).toBe(size - 2)
  lookups.mockRestore()
  return count
}

test('when a member leaves, a voter looks up no more members in a ring of twice the size', () => {
  const count = countLookups(NODES)
  expect(count).toBeLessThan(NODES)
  expect(count).toBeLessThanOrEqual(countLookups(NODES / 2))
})

test('a node without a ring does not iterate over all members when one leaves', () => {
  const world = createWorld()
  world.settle(world.hosts)
  const iterations = jest.spyOn(Peers.prototype, 'all')
  world.sendCommand(world.host('n0'), { kind: 'ban', hostId: world.host('n1').hostId, as: 'left' })
  expect(world.host('n0').node?.table.present).toBe(NODES - 1)
  expect(iterations).not.toHaveBeenCalled()
})

test('a node never counts itself as unavailable, even if gossip reports all members down', () => {
  const hosts = createWorld().hosts.slice(0, 2)
  const { record } = createInitialRecord(hosts.map(toJoiningNode))
  const noMembers = {
    member: () => undefined,
    getMetadata: () => [],
    untilForgotten: new MemberLifetime<string>(),
    presentMembers: () => [],
  }
  const peers = new Peers({ ...noMembers, state: () => 'down' }, { observe: () => undefined })
  const absent = peers.listAbsentMembers(record, at(hosts, 0).hostId)
  expect(absent.map(({ name }) => name)).toEqual(['n1'])
})
