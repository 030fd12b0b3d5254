/**
 * Tests that a node may delete ranges it no longer owns only after the movement has completed, all
 * owners know the new ring, and the grace period has passed.
 */
import { describe, expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import type { ObsoleteRange } from '../../../src/cluster/ring-event.ts'
import { Placement } from '../../../src/ring/placement.ts'
import { rangeContains } from '../../../src/ring/range.ts'
import { tokenOf } from '../../../src/ring/token.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import {
  bootstrapCluster,
  healPartition,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  partitionHosts,
  getRingRecord,
  waitForRingRecord,
} from './ring-helpers.ts'

/** Returns the obsolete ranges most recently announced to each host for the given epoch. */
function findObsoleteRanges(world: World, epoch: number): Map<string, readonly ObsoleteRange[]> {
  const notifications = findEvents(world, 'ring.drop').filter(
    (emitted) => emitted.event.epoch === epoch,
  )
  return new Map(notifications.map(({ by, event }) => [by, event.spares]))
}

/** Runs for eight seconds, completing each stream as soon as it is requested. */
function completeStreamsImmediately(world: World): void {
  const completed = new Set<string>()
  world.until(() => {
    for (const { by, event } of findEvents(world, 'ring.copy')) {
      const host = assertDefined(
        world.hosts.find(({ name }) => name === by),
        by,
      )
      if (!completed.has(`${by} ${event.move}`))
        world.sendCommand(host, { kind: 'copied', move: event.move })
      completed.add(`${by} ${event.move}`)
    }
    return false
  }, 8000)
}

describe('obsolete ranges', () => {
  test('are released after a join completes, all nodes confirm it and the grace period passes', () => {
    const { world, hosts } = bootstrapCluster(4, { seed: 11, keepsData: true })
    createShopKeyspace(world, hosts)
    startJoiningHost(world, 'n5')
    completeStreamsImmediately(world)
    waitForRingRecord(world, world.hosts, ({ members }) => members.length === 5)
    const { epoch, keyspaces } = getRingRecord(nth(hosts, 0))
    expect(findObsoleteRanges(world, epoch).size).toBe(0)
    world.run(11_000)
    const notifications = findObsoleteRanges(world, epoch)
    expect([...notifications.keys()].sort()).toEqual(['n1', 'n2', 'n3', 'n4', 'n5'])
    const ring = assertDefined(nth(hosts, 0).node, 'node').ring(world.now)
    const placement = new Placement(ring, assertDefined(keyspaces[0], 'shop').replication)
    for (let i = 0; i < 300; i++) {
      const token = tokenOf(`key ${i}`)
      const owners = placement.replicasOf(token).map(({ id }) => id)
      for (const host of world.hosts) {
        const obsolete = assertDefined(notifications.get(host.name), host.name).find(({ range }) =>
          rangeContains(range, token),
        )
        const isOwner = owners.includes(host.hostId)
        expect(obsolete === undefined).toBe(isOwner)
        if (obsolete !== undefined) expect([...obsolete.owners].sort()).toEqual([...owners].sort())
      }
    }
  })

  test('are kept while an owner lacks the current record, and while a movement is in progress', () => {
    const { world, hosts } = bootstrapCluster(5, { seed: 12, keepsData: true })
    partitionHosts(world, hosts.slice(0, 2))
    const majority = hosts.slice(2)
    submitChange(world, nth(hosts, 4), {
      kind: 'create',
      name: 'shop',
      replication: networkTopologyStrategy({ dc1: 3 }),
    })
    waitForRingRecord(world, majority, ({ keyspaces }) => keyspaces.length === 1)
    const { epoch } = getRingRecord(nth(hosts, 4))
    // n1 and n2 also own ranges that n3 to n5 would delete, and have not seen the new record.
    world.run(30_000)
    expect(findObsoleteRanges(world, epoch).size).toBe(0)
    healPartition(world)
    world.run(30_000)
    expect(findObsoleteRanges(world, epoch).size).toBe(5)
    startJoiningHost(world, 'n6')
    world.until(() => findEvents(world, 'ring.copy').length > 0, 9000)
    const before = findEvents(world, 'ring.drop').length
    world.run(30_000)
    expect(findEvents(world, 'ring.drop').length).toBe(before)
  })

  test('are announced again after a restart, in case the cleanup was interrupted', () => {
    const { world, hosts } = bootstrapCluster(4, { seed: 13, keepsData: true })
    createShopKeyspace(world, hosts)
    world.run(15_000)
    const first = nth(hosts, 0)
    world.crash(first)
    world.run(1000)
    world.start(first, world.seedsOf(first))
    world.run(20_000)
    const { epoch } = getRingRecord(first)
    const notifications = findEvents(world, 'ring.drop').filter(
      ({ by, event }) => by === first.name && event.epoch === epoch,
    )
    expect(notifications.length).toBe(2)
    expect(notifications[0]?.event).toEqual(notifications[1]?.event)
  })
})
