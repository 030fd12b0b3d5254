/**
 * Tests change requests whose total size is large. A proposal carries the pending requests and must
 * fit one frame.
 */
import { expect, test } from '@jest/globals'
import { MAX_REQUESTS_PER_NODE } from '../../../src/cluster/change-request.ts'
import { SETTING_VALUE_BYTES } from '../../../src/cluster/record/fields.ts'
import { bootstrapCluster, submitChange, getRingView } from './ring-helpers.ts'
import { nth, findEvents } from '../../gossip/simulated/cluster-helpers.ts'

test('a ring decides on more requests than fit into one proposal', () => {
  const { world, hosts } = bootstrapCluster(32, { seed: 1 })
  const value = 'x'.repeat(16_000)
  // Simulates a startup script that runs on every host.
  for (const host of hosts)
    for (const name of ['app.rules', 'app.schema'])
      submitChange(world, host, { kind: 'configure', name, value })
  const first = nth(hosts, 0)
  const areAllDecided = (): boolean =>
    world.now > 5000 && getRingView(first).pendingRequests.length === 0
  expect(world.until(areAllDecided, 20_000, 100)).toBeDefined()
  expect(getRingView(first).current?.record.config.map(({ name }) => name)).toEqual([
    'app.rules',
    'app.schema',
  ])
})

test('updating pending requests with larger values is rejected once they exceed their storage limit', () => {
  const { world, hosts } = bootstrapCluster(1, { seed: 1 })
  for (const value of ['x', 'y'.repeat(SETTING_VALUE_BYTES)])
    for (let i = 0; i < MAX_REQUESTS_PER_NODE; i++)
      submitChange(world, nth(hosts, 0), { kind: 'configure', name: `app.n${i}`, value })
  const rejections = findEvents(world, 'command.refused').map(({ event }) => event.reason)
  expect(new Set(rejections)).toEqual(new Set(['this agent has too many pending change requests']))
})
