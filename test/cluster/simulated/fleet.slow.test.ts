/** Tests that a ring whose agents have the least supported CPU time forms, and recovers from a zone's outage. */
import { expect, test } from '@jest/globals'
import { MIN_CORES_PER_AGENT, SimulatedFleet } from '../../harness/fleet/simulated-fleet.ts'
import { killZone, restartZone, setCut, startCold } from '../../harness/fleet/zone-events.ts'

test('99 agents without a store and with a tenth of a core each form a ring in time, and recover from a partition and a zone outage without false down events (seed 1)', async () => {
  const fleet = new SimulatedFleet({
    seed: 1,
    agents: 99,
    coresPerAgent: MIN_CORES_PER_AGENT,
    isBare: true,
    limit: 90_000,
  })
  const { ring } = await startCold(fleet)
  expect(ring.falseDowns).toBe(0)
  expect(ring.seconds).toBeLessThanOrEqual(50)

  expect((await setCut(fleet, true)).falseDowns).toBe(0)
  const healing = await setCut(fleet, false)
  expect(healing.seconds).toBeLessThanOrEqual(15)
  expect(healing.falseDowns).toBe(0)

  const loss = await killZone(fleet)
  expect(loss.seconds).toBeLessThanOrEqual(15)
  expect(loss.falseDowns).toBe(0)

  const recovery = await restartZone(fleet)
  expect(recovery.seconds).toBeLessThanOrEqual(30)
  expect(recovery.falseDowns).toBe(0)
}, 600_000)
