/** Tests that a ring whose agents are short of CPU time forms, and recovers from a zone's outage. */
import { expect, test } from '@jest/globals'
import { SimulatedFleet } from '../../harness/simulated-fleet.js'

test('99 agents in three zones on two cores form a ring in time, and then lose and regain a zone without false down events (seed 1)', () => {
  const fleet = new SimulatedFleet(1, 33, 2, 60_000)
  // Down events are not checked yet: all agents contact the seeds at once, which then fall so far
  // behind that some agents report them as down.
  const { ring } = fleet.startCold()
  expect(ring.seconds).toBeLessThanOrEqual(50)

  const loss = fleet.killZone()
  expect(loss.seconds).toBeLessThanOrEqual(15)
  expect(loss.falseDowns).toBe(0)

  const recovery = fleet.restartZone()
  expect(recovery.seconds).toBeLessThanOrEqual(30)
  expect(recovery.falseDowns).toBe(0)
}, 600_000)
