/** Asks a simulated agent for its verdicts, with the arguments that the API passes. */
import { assertDefined } from '../../../src/base/assert.js'
import type { Millis } from '../../../src/base/machine.js'
import { DEFAULT_LOCK_TTL_MS } from '../../../src/cluster/locks/timing.js'
import type { Finding } from '../../../src/cluster/reports/finding.js'
import {
  createRepairStatus,
  type RepairStatus,
} from '../../../src/cluster/reports/repair-status.js'
import {
  computeFailureTolerance,
  findStopObjections,
} from '../../../src/cluster/reports/stop-safety.js'
import { diagnose } from '../../../src/features/doctor/core/doctor.js'
import type { VirtualHost } from '../../host.js'
import type { World } from '../../world.js'

/**
 * A verdict must be true this long after the last fault. That covers the detection of the fault,
 * the next periodic report of its node, and gossip.
 */
export const GOSSIP_SPREAD_MS: Millis = 15_000

export function isSafeToStop(world: World, host: VirtualHost): boolean {
  const { view, ring, recent } = readSources(world, host)
  return findStopObjections(view, ring, recent).length === 0
}

export function getMayFail(world: World, host: VirtualHost): number {
  const { record, view, ring, recent } = readSources(world, host)
  return computeFailureTolerance(record, view, ring, recent).mayFail
}

export function getFindings(world: World, host: VirtualHost): Finding<string>[] {
  const { view, ring, recent } = readSources(world, host)
  return diagnose(view, ring, recent.now)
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
    recent: {
      now: node.time(now),
      evidence: (hostId: string) => node.evidence(hostId),
      lockTtl: DEFAULT_LOCK_TTL_MS,
    },
  }
}
