/** Tests that a ring change which waits for a quiet moment also happens without one. */
import { expect, test } from '@jest/globals'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import {
  bootstrapCluster,
  getRingEpoch,
  getRingRecord,
  submitChange,
  waitForRingRecord,
} from './ring-helpers.ts'

test('a steady stream of requests does not postpone the first of them', () => {
  const { world, hosts } = bootstrapCluster(1, { seed: 1 })
  const host = nth(hosts, 0)
  for (let number = 0; number < 15; number++) {
    submitChange(world, host, { kind: 'configure', name: `app.${number}`, value: '1' })
    world.run(300)
  }
  expect(getRingEpoch(host)).toBeGreaterThan(1)
})

test('autoReplace removes a dead node although another keeps restarting', () => {
  const { world, hosts } = bootstrapCluster(5, { seed: 1 })
  const first = nth(hosts, 0)
  const flapping = nth(hosts, 3)
  for (const [name, value] of Object.entries({ autoReplace: 'true', autoReplaceAfter: '300' }))
    submitChange(world, first, { kind: 'configure', name, value })
  waitForRingRecord(world, hosts, ({ config }) => config.length === 2)
  world.crash(nth(hosts, 4))
  world.run(290_000)
  for (const end = world.now + 90_000; world.now < end;) {
    world.sendCommand(flapping, { kind: 'drain' })
    world.run(1000)
    world.start(flapping, world.seedsOf(flapping))
    world.run(1500)
  }
  expect(getRingRecord(first).banned.map(({ name }) => name)).toEqual(['n5'])
})
