/** Tests when `POST /v1/fencing-floor` confirms a floor. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  createFencingFloorHandlers,
  fetchHighestToken,
} from '../../../src/features/locks/agent/fencing-floor.ts'
import { AgentLocks } from '../../../src/features/locks/agent/locks.ts'
import { toClockBallot } from '../../../src/locks/clock-ballot.ts'
import { createVirtualAgentSources } from '../../agent/virtual-agent.ts'
import { bootstrapCluster, getRingRecord } from '../../cluster/simulated/ring-helpers.ts'
import { fourNodeRing, withLockVoters } from '../../cluster/views.ts'
import { FakeVoters } from './fake-voters.ts'

const TIME = Date.UTC(2026, 2, 1)

test('the fencing floor is confirmed only once a majority of the lock voters has stored it', async () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  world.run(3000)
  const host = world.host('n1')
  const sources = createVirtualAgentSources(world, host)
  const getLocks = () => assertDefined(getRingRecord(host).locks ?? undefined, 'lock voters')
  // Each poll sees the next record, so the handler also sees the one that begins the handover.
  const seen = new Set<number>()
  sources.scope.sleep = () => {
    const { epoch } = getRingRecord(host)
    const elapsed = world.until(() => getRingRecord(host).epoch > epoch, 10_000, 1)
    seen.add(getLocks().before.length)
    return Promise.resolve(elapsed !== undefined)
  }
  const ring = { record: () => getRingRecord(host), explainNotJoined: () => undefined }
  const { handlers } = createFencingFloorHandlers(ring, sources, () => TIME)

  const response = await handlers['POST /v1/fencing-floor']({ query: {} })

  expect(response).toMatchObject({ status: 200, body: { floor: toClockBallot(TIME) } })
  expect(getLocks()).toMatchObject({ floor: TIME, before: [] })
  expect([...seen]).toEqual([hosts.length, 0])
})

test('the highest token is at least the floor, even if no voter responds', async () => {
  const { record } = withLockVoters(fourNodeRing)
  const voters = assertDefined(record.locks ?? undefined, 'lock voters')
  const host = Object.assign(new FakeVoters(), {
    record: () => ({ ...record, locks: { ...voters, floor: TIME } }),
    command: () => ({ why: 'no voter' }),
  })
  expect(await fetchHighestToken(new AgentLocks(host))).toBe(toClockBallot(TIME))
})
