/**
 * Tests that the history of ring records is fetched from peers if missing, and survives a full
 * restart.
 */
import { expect, test } from '@jest/globals'
import type { World } from '../../../simulations/engine/world.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  submitChange,
  startJoiningHost,
  waitForRingRecord,
} from './ring-helpers.ts'

function makeChanges(world: World, hosts: readonly VirtualHost[], count: number): void {
  for (let i = 0; i < count; i++) {
    const before = nth(hosts, 0).node?.record?.record.epoch ?? 0
    const value = `${400 + before}`
    submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'rebalancePause', value })
    waitForRingRecord(world, hosts, ({ epoch }) => epoch > before)
  }
}

function listStoredEpochs(host: VirtualHost): number[] {
  return (host.node?.records ?? []).map(({ record }) => record.epoch)
}

const epochsUpTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1)

test('a joining node fetches all earlier ring records', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  makeChanges(world, hosts, 4)
  const newHost = startJoiningHost(world, 'n4')
  waitForRingRecord(world, [...hosts, newHost], ({ members }) =>
    members.every(({ state }) => state === 'normal'),
  )
  world.run(3000)
  expect(listStoredEpochs(newHost)).toEqual(epochsUpTo(listStoredEpochs(nth(hosts, 0)).at(-1) ?? 0))
  expect(listStoredEpochs(newHost).length).toBeGreaterThan(5)
})

test('the record history survives a full restart and keeps growing', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 2 })
  makeChanges(world, hosts, 4)
  for (const host of hosts) world.crash(host)
  for (const host of hosts) world.start(host, world.seedsOf(host))
  world.run(3000)
  makeChanges(world, hosts, 1)
  expect(hosts.map(listStoredEpochs)).toEqual([epochsUpTo(6), epochsUpTo(6), epochsUpTo(6)])
})

test('a node that lost its record history refetches it even though its epoch is current', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 3 })
  makeChanges(world, hosts, 4)
  const third = nth(hosts, 2)
  world.crash(third)
  for (const key of [...third.disk.keys()])
    if (key.startsWith('ring/history/')) third.disk.delete(key)
  world.start(third, world.seedsOf(third))
  world.run(5000)
  expect(listStoredEpochs(third)).toEqual(epochsUpTo(5))
})
