/**
 * An external store reports the epoch that it serves. Range movements wait until enough stores have
 * caught up.
 */
import { expect, test } from '@jest/globals'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import {
  bootstrapCluster,
  getRingEpoch,
  submitChange,
  startJoiningHost,
  createShopKeyspace,
  getRingView,
  waitForRingRecord,
} from './ring-helpers.ts'
import { nth, getGossipView } from '../../gossip/simulated/cluster-helpers.ts'

test('a movement waits until a majority of external stores serve its epoch', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1, keepsData: true })
  createShopKeyspace(world, hosts)
  const initialEpoch = getRingEpoch(nth(hosts, 0))
  for (const host of hosts) world.sendCommand(host, { kind: 'served', epoch: initialEpoch })
  const n4 = startJoiningHost(world, 'n4')
  expect(
    world.until(() => hosts.every((host) => getRingEpoch(host) > initialEpoch), 20_000),
  ).toBeDefined()
  const joinEpoch = getRingEpoch(nth(hosts, 0))
  // All nodes have the new epoch, but a store may still be writing only to the old replicas.
  const one = nth(hosts, 0)
  const two = nth(hosts, 1)
  const slow = nth(hosts, 2)
  world.sendCommand(one, { kind: 'served', epoch: joinEpoch })
  world.run(10_000)
  expect(getRingView(n4).copies).toEqual([])
  // The reported epoch survives a restart of the agent.
  world.crash(two)
  world.start(two, world.seedsOf(two))
  world.run(10_000)
  expect([getRingView(two).served, getRingView(n4).copies]).toEqual([initialEpoch, []])
  const laggingStores = diagnose(getGossipView(world, one), getRingView(one), 0).filter(
    ({ code }) => code === 'store.behind',
  )
  expect(new Set(laggingStores.map(({ evidence }) => evidence))).toEqual(
    new Set(['n2', 'n3'].map((node) => ({ node, servingEpoch: initialEpoch, epoch: joinEpoch }))),
  )
  world.sendCommand(two, { kind: 'served', epoch: joinEpoch })
  expect(world.until(() => getRingView(n4).copies.length > 0, 10_000)).toBeDefined()
  expect(getRingView(slow).served).toBe(initialEpoch)
  for (const { move } of getRingView(n4).copies) world.sendCommand(n4, { kind: 'copied', move })
  world.until(() => getRingEpoch(one) > joinEpoch, 10_000)
  for (const host of [one, two])
    world.sendCommand(host, { kind: 'served', epoch: getRingEpoch(one) })
  waitForRingRecord(world, world.hosts, ({ members }) =>
    members.every(({ state }) => state === 'normal'),
  )
})

test("a store's first report must be the current epoch, and later reports cannot go backwards", () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1, keepsData: true })
  createShopKeyspace(world, hosts)
  const first = nth(hosts, 0)
  const epoch = getRingEpoch(first)
  const reportEpoch = (reported: number | null): number | null => {
    world.sendCommand(first, { kind: 'served', epoch: reported })
    world.run(100)
    return getRingView(first).served
  }
  // Before the first report, peers already count this node as being at the current epoch.
  expect(reportEpoch(epoch - 1)).toBeNull()
  expect(reportEpoch(epoch + 1)).toBeNull()
  expect(reportEpoch(epoch)).toBe(epoch)
  submitChange(world, first, { kind: 'configure', name: 'app.a', value: '1' })
  waitForRingRecord(world, hosts, (record) => record.epoch > epoch)
  expect(reportEpoch(epoch - 1)).toBe(epoch)
  expect(reportEpoch(epoch + 1)).toBe(epoch + 1)
  expect(reportEpoch(null)).toBeNull()
})
