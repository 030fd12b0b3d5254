/**
 * Helpers that run `murmur doctor` and other CLI commands against a host of the simulated network.
 */
import { openApi } from '../../../../src/agent/api/server.ts'
import { getStepCommand, type AdvisedStep } from '../../../../src/base/text/advice.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { observeUnmetSeeds, SEED_WAIT_MS } from '../../../../src/agent/operator/silent-seeds.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { diagnose } from '../../../../src/features/doctor/core/doctor.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import type { VirtualHost } from '../../../../simulations/engine/host.ts'
import type { World } from '../../../../simulations/engine/world.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { getGossipView } from '../../../gossip/simulated/cluster-helpers.ts'
import { createVirtualAgentSources } from '../../../agent/virtual-agent.ts'
import { runCheck } from './runbook-commands.ts'

/** The wall time at the beginning of the virtual world, in epoch milliseconds. */
const WORLD_START_MS = 1_700_000_000_000

export function diagnoseHost(world: World, host: VirtualHost): Finding<string>[] {
  const ring = assertDefined(host.node, `running node of ${host.name}`).ringView()
  return diagnose(getGossipView(world, host), ring, WORLD_START_MS + world.now)
}

/** Returns the labels by which a state's `forbidden` list can forbid this step. */
export function listStepLabels(step: AdvisedStep): string[] {
  const command = step.do === 'run' ? (getStepCommand(step) ?? []).join(' ') : ''
  const locationLabels = step.do === 'start' && step.at !== undefined ? ['start at'] : []
  return [step.do, ...locationLabels, command.split(' ').slice(0, 2).join(' '), command]
}

/** Runs a murmur command against the host's agent and returns the fake process with its output. */
export async function runCliAt(
  world: World,
  host: VirtualHost,
  argv: readonly string[],
): Promise<FakeContext & { readonly exitCode: number }> {
  // The API waits for the seeds in real time, during which the world would stand still.
  if (argv.includes('bootstrap'))
    world.until(
      () => observeUnmetSeeds(createVirtualAgentSources(world, host)).length === 0,
      SEED_WAIT_MS,
      10,
    )
  const api = await openApiAt(world, host)
  const context = new FakeContext()
  const exitCode = await runCli([...argv.slice(1), '--api', api.address], context)
  await api.close()
  return Object.assign(context, { exitCode })
}

/** Runs the runbook's check for each finding against the host's agent. */
export async function runChecksAt(
  world: World,
  host: VirtualHost,
  findings: readonly Finding<string>[],
): Promise<void> {
  const api = await openApiAt(world, host)
  try {
    // This API is not connected to the lock voters. `runbook.slow.test.ts` provokes that finding too.
    for (const { code, node } of findings.filter((each) => each.code !== 'locks.frozen')) {
      // A name that several nodes share is rejected, with the advice to use a host ID.
      const [first, second] = getGossipView(world, host).members.filter(({ name }) => name === node)
      await runCheck(api.address, { code, node: second === undefined ? node : first?.hostId })
    }
  } finally {
    await api.close()
  }
}

export function openApiAt(world: World, host: VirtualHost): ReturnType<typeof openApi> {
  const sources = Promise.resolve(createVirtualAgentSources(world, host))
  return openApi({ host: '127.0.0.1', port: 0 }, sources)
}
