/** Tests how members treat a seed that is silent because it was decommissioned, or only stopped. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { findEvents } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapCluster, submitChange, waitForRingRecord } from './ring-helpers.ts'

const minTombstoneAge = 60_000

test.each([true, false])('a seed that has left gossip (decommissioned: %s)', (isDecommissioned) => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1, settings: { minTombstoneAge } })
  const seed = assertDefined(hosts[0], 'n1')
  const restarted = assertDefined(hosts[2], 'n3')
  if (isDecommissioned) {
    submitChange(world, seed, { kind: 'leave', hostId: seed.hostId, force: false })
    waitForRingRecord(world, hosts.slice(1), ({ members }) => members.length === 2)
  }
  const leftAt = world.now
  if (seed.hasProcess) world.sendCommand(seed, { kind: 'leave' })
  world.run(3000)
  if (seed.hasProcess) world.crash(seed)
  world.crash(restarted)
  world.start(restarted, [seed.address])
  world.run(1.5 * minTombstoneAge)
  let pings = 0
  world.network.onSent = ({ to }) => {
    if (to === seed.address) pings++
  }
  world.run(30_000)
  expect({
    isReported: findEvents(world, 'seed.silent', leftAt).length > 0,
    isPingedOften: pings > 10,
  }).toEqual({ isReported: !isDecommissioned, isPingedOften: true })
})

test('a node that starts after the tombstone of a decommissioned seed is gone keeps pinging it', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1, settings: { minTombstoneAge } })
  const seed = assertDefined(hosts[0], 'n1')
  const restarted = assertDefined(hosts[2], 'n3')
  submitChange(world, seed, { kind: 'leave', hostId: seed.hostId, force: false })
  waitForRingRecord(world, hosts.slice(1), ({ members }) => members.length === 2)
  if (seed.hasProcess) world.sendCommand(seed, { kind: 'leave' })
  world.run(3 * minTombstoneAge)
  world.crash(restarted)
  world.start(restarted, [seed.address])
  let pings = 0
  world.network.onSent = ({ to }) => {
    if (to === seed.address) pings++
  }
  world.run(300_000)
  expect(pings).toBeGreaterThan(400)
  pings = 0
  world.run(60_000)
  expect(pings).toBeGreaterThan(60)
})
