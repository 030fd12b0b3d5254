/**
 * Tests manual recovery after the permanent loss of a majority: the survivors continue, and the
 * other nodes are banned.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { ringKeys } from '../../../src/cluster/changes/wire/durable-ring.ts'
import { recoverRing } from '../../../src/cluster/changes/recovery/recovery.ts'
import { seeds } from '../../harness/soak.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  getRingEpoch,
  bootstrapCluster,
  createShopKeyspace,
  listRingMembers,
  getRingRecord,
  waitForRingRecord,
} from './ring-helpers.ts'

test.each(seeds(1, 2))(
  'two recovered survivors of five continue as the ring, and the other three cannot rejoin (seed %i)',
  (seed) => {
    const { world, hosts } = bootstrapCluster(5, { seed })
    createShopKeyspace(world, hosts)
    world.run(3000)
    const survivors = hosts.slice(0, 2)
    const before = assertDefined(nth(hosts, 0).node?.record, 'a record')
    for (const host of hosts) world.crash(host)
    const recovery = recoverRing(
      before,
      survivors.map(({ hostId }) => hostId),
    )
    if (recovery.kind === 'refused') throw new Error(recovery.why)
    for (const host of survivors) {
      host.disk.set(ringKeys.record, recovery.encoded.bytes)
      world.start(host, world.seedsOf(host))
    }
    waitForRingRecord(world, survivors, (record) => listRingMembers(record).join() === 'n1,n2')
    expect(
      getRingRecord(nth(hosts, 0))
        .banned.map(({ name }) => name)
        .sort(),
    ).toEqual(['n3', 'n4', 'n5'])
    const after = getRingEpoch(nth(hosts, 0))
    const others = hosts.slice(2)
    for (const host of others) world.start(host, world.seedsOf(host))
    world.run(30_000)
    expect(survivors.map(getRingEpoch)).toEqual([after, after])
    expect(others.flatMap(({ node }) => node?.record?.record.epoch ?? [])).not.toContain(after)
  },
)
