/** Runs the doctor in the simulated cluster. */
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { Finding } from '../../../src/reports/finding.ts'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'

/** Returns what `murmur doctor` finds on this host. */
export function diagnoseAt({ now }: World, host: VirtualHost): Finding<string>[] {
  const node = assertDefined(host.node, `running node of ${host.name}`)
  return diagnose(node.view(now), node.ringView(), node.time(now))
}
