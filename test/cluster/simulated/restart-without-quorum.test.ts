/** Whom a node serves after a restart while one of two equal datacenters is unreachable. */
import { expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapDatacenters } from './datacenter-helpers.ts'
import { healPartition, partitionHosts, submitChange, waitForRingRecord } from './ring-helpers.ts'

function listServed(host: VirtualHost, coordinators: readonly VirtualHost[]): string[] {
  return coordinators
    .filter(({ hostId }) => host.node?.canServeRows(hostId))
    .map(({ name }) => name)
}

test('a node restarted without a ring quorum serves its datacenter once a majority of that is up', () => {
  const { world, hostsIn } = bootstrapDatacenters({ dc1: 3, dc2: 3 })
  const local = hostsIn('dc1')
  const first = nth(local, 0)
  const second = nth(local, 1)
  partitionHosts(world, local)
  for (const host of local) world.crash(host)

  world.start(first, world.seedsOf(first))
  world.run(8000)
  expect(listServed(first, world.hosts)).toEqual([])

  world.start(second, world.seedsOf(second))
  world.run(8000)
  expect(listServed(first, world.hosts)).toEqual(['n1', 'n2', 'n3'])
  expect(first.node?.trusted).toBe(false)

  healPartition(world)
  world.run(5000)
  expect(listServed(first, world.hosts)).toHaveLength(6)
})

test('a node restored from a backup without a ring quorum is found stale by its datacenter', () => {
  const { world, hostsIn } = bootstrapDatacenters({ dc1: 3, dc2: 3 })
  const restored = nth(hostsIn('dc1'), 0)
  const backup = new Map(restored.disk)
  submitChange(world, restored, { kind: 'configure', name: 'app.mode', value: 'new' })
  waitForRingRecord(world, world.hosts, ({ config }) => config.length === 1)
  world.run(2000)
  for (const host of [restored, ...hostsIn('dc2')]) world.crash(host)
  restored.disk.clear()
  for (const [key, bytes] of backup) restored.disk.set(key, bytes)

  world.start(restored, world.seedsOf(restored))
  expect(world.until(() => listServed(restored, world.hosts).length > 0, 8000)).toBeUndefined()
  expect(restored.node?.ringView().votes).toBe(false)
})

test('the only node of a datacenter does not confirm its own disk', () => {
  const { world, hostsIn } = bootstrapDatacenters({ dc1: 1, dc2: 1, dc3: 1 })
  const restored = nth(hostsIn('dc1'), 0)
  const backup = new Map(restored.disk)
  submitChange(world, restored, { kind: 'configure', name: 'app.mode', value: 'new' })
  waitForRingRecord(world, world.hosts, ({ config }) => config.length === 1)
  world.run(2000)
  world.crash(restored)
  restored.disk.clear()
  for (const [key, bytes] of backup) restored.disk.set(key, bytes)
  partitionHosts(world, [restored])

  world.start(restored, world.seedsOf(restored))
  expect(world.until(() => listServed(restored, world.hosts).length > 0, 8000)).toBeUndefined()
})
