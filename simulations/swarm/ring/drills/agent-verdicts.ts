/** Asks a simulated agent for its verdicts, with the arguments that the API passes. */
import type { StopMode } from '../../../../src/agent/api/sources.ts'
import { assertDefined, at } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { listBlockedLinks } from '../../../../src/reports/blocked-links.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import { createRepairStatus, type RepairStatus } from '../../../../src/reports/repair-status.ts'
import { computeFailureTolerance, findStopObjections } from '../../../../src/reports/stop-safety.ts'
import { diagnose } from '../../../../src/features/doctor/core/doctor.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { World } from '../../../engine/world.ts'
import { findDataAgent, getRecentObservations } from '../simulated-parts/data-agent.ts'
import type { RingCluster } from '../ring-cluster.ts'

/**
 * A verdict must be true this long after the last fault. That covers the detection of the fault,
 * the next periodic report of its node, and gossip.
 */
export const GOSSIP_SPREAD_MS: Millis = 15_000

/** Longer than an agent waits for the confirmations of a stop. */
const STOP_REPLY_TIMEOUT_MS: Millis = 10_000
const STOP_RETRY_MS: Millis = 1000
const STOP_POLL_MS: Millis = 50

/** Whether the agent's gossip speaks for a stop, so that a request would ask the other nodes. */
export function seemsSafeToStop(world: World, host: VirtualHost): boolean {
  const { view, ring, recent } = readSources(world, host)
  return findStopObjections(view, ring, recent).length === 0
}

/**
 * Requests a safe stop of each host.
 * @param gap the time from one request to the next
 * @returns the hosts whose stop was approved, and which have begun to stop
 */
export async function requestSafeStops(
  cluster: RingCluster,
  hosts: readonly VirtualHost[],
  gap: Millis,
  how?: StopMode,
): Promise<VirtualHost[]> {
  const verdicts = new Map<VirtualHost, boolean>()
  for (const host of hosts) {
    void findDataAgent(host)
      ?.requestSafeStop(how)
      .then((isApproved) => verdicts.set(host, isApproved))
    await cluster.advance(gap)
  }
  await cluster.waitFor(() => verdicts.size === hosts.length, STOP_REPLY_TIMEOUT_MS, STOP_POLL_MS)
  return hosts.filter((host) => verdicts.get(host) === true)
}

/**
 * Requests a safe stop until it is approved, as `drain --if-safe --wait` does.
 * @returns false on timeout
 */
export async function awaitStopApproval(
  cluster: RingCluster,
  host: VirtualHost,
  timeout: Millis,
  how?: StopMode,
): Promise<boolean> {
  const deadline = cluster.world.now + timeout
  while ((await requestSafeStops(cluster, [host], 0, how)).length === 0) {
    if (cluster.world.now > deadline) return false
    await cluster.advance(STOP_RETRY_MS)
  }
  return true
}

export function getMayFail(world: World, host: VirtualHost): number {
  const { record, view, ring, recent } = readSources(world, host)
  return computeFailureTolerance(record, view, ring, recent).mayFail
}

export function getFindings(world: World, host: VirtualHost): Finding<string>[] {
  const { view, ring, recent } = readSources(world, host)
  return diagnose(view, ring, recent.now)
}

/** Returns the two ends of each link that the first member's doctor reports as blocked. */
export function listReportedLinks(
  { world, members }: RingCluster,
  observer = at(members, 0),
): VirtualHost[][] {
  const { view } = readSources(world, observer)
  return listBlockedLinks(view).flatMap(([from, targets]) =>
    targets.map((to) =>
      [from, to].flatMap((id) => world.hosts.filter(({ hostId }) => hostId === id)),
    ),
  )
}

export function getRepairStatus(world: World, host: VirtualHost): RepairStatus {
  const { view, record } = readSources(world, host)
  return createRepairStatus(view, record)
}

function readSources({ now }: World, host: VirtualHost) {
  const node = assertDefined(host.node, 'a running agent')
  return {
    record: assertDefined(node.record, 'a ring record').record,
    view: node.view(now),
    ring: node.ringView(),
    recent: getRecentObservations(node, now),
  }
}
