/** Tests how lock voters are chosen at bootstrap and reconfigured as members join and leave. */
import { expect, test } from '@jest/globals'
import { Node } from '../../../src/node/node.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../../src/cluster/record/features.ts'
import type { RingRecord } from '../../../src/cluster/record/record.ts'
import { World } from '../../../simulations/engine/world.ts'
import {
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  listRingMembers,
  getRingRecord,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { NEXT_LEVEL } from '../feature-levels.ts'

const SEED = 3

/** Returns whether no state transfer from previous lock voters is pending. */
function isReconfigurationDone({ locks }: RingRecord): boolean {
  return locks?.before.length === 0
}

test('a ring bootstraps with lock voters, at the level of its oldest node', () => {
  const { hosts } = bootstrapCluster(3, { seed: SEED })
  expect(getRingRecord(nth(hosts, 0))).toMatchObject({
    features: MAX_FEATURE_LEVEL,
    locks: { since: 1, began: 1 },
  })
  const mixed = bootstrapCluster(3, {
    seed: SEED,
    make: (options, now, { name }) =>
      new Node({ ...options, features: name === 'n2' ? BASE_FEATURE_LEVEL : NEXT_LEVEL }, now),
  })
  expect(getRingRecord(nth(mixed.hosts, 0))).toMatchObject({
    features: BASE_FEATURE_LEVEL,
    locks: { since: 1, began: 1 },
  })
})

test('a ring bootstrapped by an operator also starts at the current feature level', () => {
  const world = new World({ seed: SEED })
  const hosts = world.boot(3)
  world.run(3000)
  world.sendCommand(nth(hosts, 1), { kind: 'found' })
  waitForRingRecord(world, hosts, ({ features }) => features === MAX_FEATURE_LEVEL)
})

test('lock voters are reconfigured automatically through joins and leaves, without a reset', () => {
  const { world, hosts } = bootstrapCluster(2, { seed: SEED })
  const third = startJoiningHost(world, 'n3')
  waitForRingRecord(
    world,
    [...hosts, third],
    (record) => isReconfigurationDone(record) && record.locks?.voters.length === 3,
  )
  expect(getRingRecord(third).locks).toMatchObject({ began: 1, resets: 0 })
  for (const host of [third, nth(hosts, 0)]) {
    submitChange(world, host, { kind: 'leave', hostId: host.hostId, force: false })
    world.until(() => !listRingMembers(getRingRecord(nth(hosts, 1))).includes(host.name), 20_000)
  }
  waitForRingRecord(world, [nth(hosts, 1)], isReconfigurationDone)
  const { locks, members } = getRingRecord(nth(hosts, 1))
  expect(members.map(({ name }) => name)).toEqual(['n2'])
  expect(locks).toMatchObject({ voters: [nth(hosts, 1).hostId], began: 1, resets: 0 })
})
