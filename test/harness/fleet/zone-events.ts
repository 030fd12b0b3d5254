/** The events of `bench/fleet.py`, for a simulated fleet. */
import type { FleetResult, SimulatedFleet } from './simulated-fleet.ts'

/** Starts all agents. Both results count from that moment. */
export async function startCold(
  fleet: SimulatedFleet,
): Promise<{ readonly members: FleetResult; readonly ring: FleetResult }> {
  const { hosts } = fleet.world
  const measure = fleet.startMeasuring()
  fleet.start(hosts)
  const members = await measure(() => fleet.areViewsRight, 0)
  const ring = await measure(() => hosts.every(({ node }) => node?.record !== undefined))
  return { members, ring }
}

export function setCut(fleet: SimulatedFleet, isCut: boolean): Promise<FleetResult> {
  return measureViews(fleet, () => fleet.setCut(isCut))
}

export function killZone(fleet: SimulatedFleet): Promise<FleetResult> {
  return measureViews(fleet, () => fleet.kill(fleet.lastZone))
}

export function restartZone(fleet: SimulatedFleet): Promise<FleetResult> {
  return measureViews(fleet, () => fleet.start(fleet.lastZone))
}

function measureViews(fleet: SimulatedFleet, cause: () => void): Promise<FleetResult> {
  const measure = fleet.startMeasuring()
  cause()
  return measure(() => fleet.areViewsRight)
}
