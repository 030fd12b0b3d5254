/**
 * Follows the steps with which `remove` is refused, for every number of lost nodes in small rings.
 * They alone must take those nodes out of the ring, without a further look at the doctor.
 */
import { expect, test } from '@jest/globals'
import * as v from 'valibot'
import type { AdvisedStep } from '../../../../src/base/text/advice.ts'
import { decodeAdviceSteps } from '../../../../src/base/text/advice-json.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import type { VirtualHost } from '../../../../simulations/engine/host.ts'
import type { World } from '../../../../simulations/engine/world.ts'
import { SimulatedOperator } from '../../../../simulations/swarm/ring/simulated-parts/advised-operator.ts'
import { listRingMembers } from '../../../cluster/simulated/ring-helpers.ts'
import { nth } from '../../../gossip/simulated/cluster-helpers.ts'
import { openApiAt, runCliAt } from './findings.ts'
import { createClusterWithKeyspace } from './states.ts'

const Refusal = v.object({
  error: v.object({ code: v.literal('change.refused'), steps: v.array(v.looseObject({})) }),
})

async function post(world: World, host: VirtualHost, change: object): Promise<unknown> {
  const api = await openApiAt(world, host)
  try {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(change),
    }
    return await (await fetch(`http://${api.address}/v1/changes`, request)).json()
  } finally {
    await api.close()
  }
}

/** Returns the steps of the refusal, which must also be those of its dry run. */
async function getRefusalSteps(
  world: World,
  host: VirtualHost,
  nodes: readonly string[],
): Promise<readonly AdvisedStep[]> {
  const change = { kind: 'remove', nodes }
  const { steps } = v.parse(Refusal, await post(world, host, change)).error
  expect(await post(world, host, { ...change, dry: true })).toMatchObject({
    verdict: 'refused',
    steps,
  })
  const withoutText = steps.map((step) => ({ ...step, says: undefined, saysParts: undefined }))
  return assertDefined(decodeAdviceSteps(JSON.stringify(withoutText)), 'valid steps')
}

/** With one replica every loss is refused, and with three every loss of two nodes or more. */
const CASES = [3, 4, 5].flatMap((nodes) =>
  [1, 3].flatMap((replicas) =>
    Array.from({ length: nodes - 1 }, (_, i) => ({ nodes, replicas, lost: i + 1 })).filter(
      ({ lost }) => lost > replicas / 2,
    ),
  ),
)

test.each(CASES)(
  'the refusal to remove $lost of $nodes nodes at replication factor $replicas leads to a ring without them',
  async ({ nodes, replicas, lost }) => {
    const { world, hosts } = createClusterWithKeyspace(nodes, replicas)
    const first = nth(hosts, 0)
    const gone = hosts.slice(-lost)
    for (const host of gone) world.crash(host)
    world.run(10_000)

    const site = { world, hosts, lostForGood: new Set(gone.map(({ hostId }) => hostId)) }
    const operator = new SimulatedOperator(site, first, async (at, argv) => {
      const newest = nth(world.hosts, world.hosts.length - 1).name
      const filled = argv.map((arg) => (arg === 'ITS-NAME' ? newest : arg))
      const { exitCode, err } = await runCliAt(world, at, filled)
      return exitCode === 0 ? '' : err.text
    })
    const listRemaining = (): string[] => {
      const members = listRingMembers(assertDefined(first.node?.record, 'a record').record)
      return gone.map(({ name }) => name).filter((name) => members.includes(name))
    }
    // A refusal may show the replacement of only one of the nodes.
    for (let before = lost; before > 0; before = listRemaining().length) {
      await operator.followSteps(await getRefusalSteps(world, first, listRemaining()))
      expect(world.until(() => listRemaining().length < before, 60_000, 500)).toBeDefined()
    }
  },
)
