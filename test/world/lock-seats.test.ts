/** Tests how lock voters are chosen at bootstrap and reconfigured as members join and leave. */
import { expect, test } from '@jest/globals'
import { Node } from '../../src/cluster/node.js'
import { FEATURES } from '../../src/cluster/record/features.js'
import type { RingRecord } from '../../src/cluster/record/record.js'
import { World } from '../../simulations/world.js'
import { founded, intend, joiner, membersIn, recordOf, settle } from './ring-story.js'
import { nth } from './story.js'

const SEED = 3

/** Returns whether no state transfer from previous lock voters is pending. */
function rests({ locks }: RingRecord): boolean {
  return locks?.before.length === 0
}

test('a ring bootstraps with locks enabled, unless one node is at feature level 1', () => {
  const { hosts } = founded(3, { seed: SEED })
  expect(recordOf(nth(hosts, 0))).toMatchObject({
    features: FEATURES,
    locks: { since: 1, began: 1 },
  })
  const mixed = founded(3, {
    seed: SEED,
    make: (options, now, { name }) =>
      new Node({ ...options, features: name === 'n2' ? 1 : FEATURES }, now),
  })
  expect(recordOf(nth(mixed.hosts, 0))).toMatchObject({ features: 1, locks: null })
})

test('a ring bootstrapped by an operator also starts at the current feature level', () => {
  const world = new World({ seed: SEED })
  const hosts = world.boot(3)
  world.run(3000)
  world.tell(nth(hosts, 1), { kind: 'found' })
  settle(world, hosts, ({ features }) => features === FEATURES)
})

test('lock voters are reconfigured automatically through joins and leaves, without a reset', () => {
  const { world, hosts } = founded(2, { seed: SEED })
  const third = joiner(world, 'n3')
  settle(world, [...hosts, third], (record) => rests(record) && record.locks?.voters.length === 3)
  expect(recordOf(third).locks).toMatchObject({ began: 1, resets: 0 })
  for (const host of [third, nth(hosts, 0)]) {
    intend(world, host, { kind: 'leave', hostId: host.hostId, force: false })
    world.until(() => !membersIn(recordOf(nth(hosts, 1))).includes(host.name), 20_000)
  }
  settle(world, [nth(hosts, 1)], rests)
  const { locks, members } = recordOf(nth(hosts, 1))
  expect(members.map(({ name }) => name)).toEqual(['n2'])
  expect(locks).toMatchObject({ voters: [nth(hosts, 1).hostId], began: 1, resets: 0 })
})
