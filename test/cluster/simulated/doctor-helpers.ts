/** Runs the doctor in the simulated cluster. */
import type { VirtualHost } from '../../../simulations/engine/host.js'
import type { World } from '../../../simulations/engine/world.js'
import { assertDefined } from '../../../src/base/assert.js'
import type { Finding } from '../../../src/reports/finding.js'
import { diagnose } from '../../../src/features/doctor/core/doctor.js'

/** Returns what `murmur doctor` finds on this host. */
export function diagnoseAt({ now }: World, host: VirtualHost): Finding<string>[] {
  const node = assertDefined(host.node, `running node of ${host.name}`)
  return diagnose(node.view(now), node.ringView(), node.time(now))
}
