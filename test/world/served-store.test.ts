/** Stores in other processes that say by which epoch they serve hold up the movements of their ranges. */
import { expect, test } from '@jest/globals'
import { diagnose } from '../../src/cluster/reports/doctor.js'
import { founded, epochOf, intend, joiner, keyspace, ringOf, settle } from './ring-story.js'
import { nth, viewOf } from './story.js'

test('a movement waits for stores, not for their nodes, and for most of them only', () => {
  const { world, hosts } = founded(3, { seed: 1, keepsData: true })
  keyspace(world, hosts)
  const before = epochOf(nth(hosts, 0))
  for (const host of hosts) world.tell(host, { kind: 'served', epoch: before })
  const n4 = joiner(world, 'n4')
  expect(world.until(() => hosts.every((host) => epochOf(host) > before), 20_000)).toBeDefined()
  const now = epochOf(nth(hosts, 0))
  // All nodes act on it; a store may still take writes for the old replicas alone.
  const [one, two, slow] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
  world.tell(one, { kind: 'served', epoch: now })
  world.run(10_000)
  expect(ringOf(n4).copies).toEqual([])
  // What it said holds over a restart of its agent.
  world.crash(two)
  world.start(two, world.seedsOf(two))
  world.run(10_000)
  expect([ringOf(two).served, ringOf(n4).copies]).toEqual([before, []])
  const late = diagnose(viewOf(world, one), ringOf(one), 0).filter(
    ({ code }) => code === 'store.behind',
  )
  expect(late.map(({ evidence }) => evidence)).toEqual(
    ['n2', 'n3'].map((node) => ({ node, servingEpoch: before, epoch: now })),
  )
  world.tell(two, { kind: 'served', epoch: now })
  expect(world.until(() => ringOf(n4).copies.length > 0, 10_000)).toBeDefined()
  expect(ringOf(slow).served).toBe(before)
  for (const { move } of ringOf(n4).copies) world.tell(n4, { kind: 'copied', move })
  world.until(() => epochOf(one) > now, 10_000)
  for (const host of [one, two]) world.tell(host, { kind: 'served', epoch: epochOf(one) })
  settle(world, world.hosts, ({ members }) => members.every(({ state }) => state === 'normal'))
})

test('the first word of a store is of the present epoch, and none is of a later one', () => {
  const { world, hosts } = founded(3, { seed: 1, keepsData: true })
  keyspace(world, hosts)
  const first = nth(hosts, 0)
  const epoch = epochOf(first)
  const says = (said: number | null): number | null => {
    world.tell(first, { kind: 'served', epoch: said })
    world.run(100)
    return ringOf(first).served
  }
  // Others have counted its node at the epoch before this word.
  expect(says(epoch - 1)).toBeNull()
  expect(says(epoch + 1)).toBeNull()
  expect(says(epoch)).toBe(epoch)
  intend(world, first, { kind: 'configure', name: 'app.a', value: '1' })
  settle(world, hosts, (record) => record.epoch > epoch)
  expect(says(epoch - 1)).toBe(epoch)
  expect(says(epoch + 1)).toBe(epoch + 1)
  expect(says(null)).toBeNull()
})
