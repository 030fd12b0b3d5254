/**
 * An external store reports the epoch that it serves. Range movements wait until enough stores have
 * caught up.
 */
import { expect, test } from '@jest/globals'
import { diagnose } from '../../src/cluster/reports/doctor.js'
import { founded, epochOf, intend, joiner, keyspace, ringOf, settle } from './ring-story.js'
import { nth, viewOf } from './story.js'

test('a movement waits until a majority of external stores serve its epoch', () => {
  const { world, hosts } = founded(3, { seed: 1, keepsData: true })
  keyspace(world, hosts)
  const before = epochOf(nth(hosts, 0))
  for (const host of hosts) world.tell(host, { kind: 'served', epoch: before })
  const n4 = joiner(world, 'n4')
  expect(world.until(() => hosts.every((host) => epochOf(host) > before), 20_000)).toBeDefined()
  const now = epochOf(nth(hosts, 0))
  // All nodes have the new epoch, but a store may still be writing only to the old replicas.
  const [one, two, slow] = [nth(hosts, 0), nth(hosts, 1), nth(hosts, 2)]
  world.tell(one, { kind: 'served', epoch: now })
  world.run(10_000)
  expect(ringOf(n4).copies).toEqual([])
  // The reported epoch survives a restart of the agent.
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

test("a store's first report must be the current epoch, and later reports cannot go backwards", () => {
  const { world, hosts } = founded(3, { seed: 1, keepsData: true })
  keyspace(world, hosts)
  const first = nth(hosts, 0)
  const epoch = epochOf(first)
  const says = (said: number | null): number | null => {
    world.tell(first, { kind: 'served', epoch: said })
    world.run(100)
    return ringOf(first).served
  }
  // Before the first report, peers already count this node as being at the current epoch.
  expect(says(epoch - 1)).toBeNull()
  expect(says(epoch + 1)).toBeNull()
  expect(says(epoch)).toBe(epoch)
  intend(world, first, { kind: 'configure', name: 'app.a', value: '1' })
  settle(world, hosts, (record) => record.epoch > epoch)
  expect(says(epoch - 1)).toBe(epoch)
  expect(says(epoch + 1)).toBe(epoch + 1)
  expect(says(null)).toBeNull()
})
