/**
 * Helpers that run `murmur doctor` and other CLI commands against a host of the simulated network.
 */
// Imported up front, because on a busy machine a lazy import takes longer than a command's request
// timeout.
import '../../src/agent/api/changes.js'
import { openApi } from '../../src/agent/api/server.js'
import { assertDefined } from '../../src/base/assert.js'
import { runCli } from '../../src/cli/run.js'
import { diagnose } from '../../src/cluster/reports/doctor.js'
import type { Finding } from '../../src/cluster/reports/finding.js'
import type { VirtualHost } from '../../simulations/host.js'
import type { World } from '../../simulations/world.js'
import { FakeWorld } from '../cli/fake-world.js'
import { getGossipView } from '../world/cluster-helpers.js'
import { createVirtualAgentSources } from '../agent/virtual-agent.js'

/** The wall time at the beginning of the virtual world, in epoch milliseconds. */
const EPOCH = 1_700_000_000_000

export function findingsAt(world: World, host: VirtualHost): Finding<string>[] {
  const ring = assertDefined(host.node, `running node of ${host.name}`).ringView()
  return diagnose(getGossipView(world, host), ring, EPOCH + world.now)
}

/** Runs a murmur command against the host's agent and returns the fake process with its output. */
export async function typedAt(
  world: World,
  host: VirtualHost,
  argv: readonly string[],
): Promise<FakeWorld> {
  const api = await openApi(
    { host: '127.0.0.1', port: 0 },
    Promise.resolve(createVirtualAgentSources(world, host)),
  )
  const shell = new FakeWorld()
  await runCli([...argv.slice(1), '--api', api.address], shell)
  await api.close()
  return shell
}
