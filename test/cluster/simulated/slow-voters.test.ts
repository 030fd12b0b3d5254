/** Tests that ring changes complete when the voters reply more slowly than a ballot first waits. */
import { expect, test } from '@jest/globals'
import { findEvents, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapCluster, submitChange, waitForRingRecord } from './ring-helpers.ts'

test('a change completes although every ballot takes longer than the first timeout', () => {
  const link = { delay: { kind: 'uniform', from: 400, to: 450 } } as const
  const { world, hosts } = bootstrapCluster(5, { seed: 1, profile: 'wan', link })
  submitChange(world, nth(hosts, 0), { kind: 'configure', name: 'app.mode', value: 'new' })
  waitForRingRecord(world, hosts, ({ config }) => config.length === 1, 60_000)
  // After three ballots, each voter has its longest timeout.
  expect(findEvents(world, 'ring.proposed').length).toBeLessThanOrEqual(4 * hosts.length)
})
