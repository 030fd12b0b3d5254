/** Datacenter removals with rows, under the checkers of the ring swarm. */
import { expect, test } from '@jest/globals'
import { removeDatacenter } from '../../simulations/data/removal-episode.js'
import { RingRun } from '../../simulations/data/ring-run.js'
import type { RingScenario } from '../../simulations/data/ring-scenario.js'
import type { VirtualHost } from '../../simulations/host.js'

const DETECTION_MS = 15_000

/** @param datacenters those of the nodes n1, n2 and so on */
function createRun(datacenters: readonly string[], more: Partial<RingScenario>): RingRun {
  const scenario: RingScenario = {
    name: 'datacenter removal',
    nodes: datacenters.map((dc, i) => ({ name: `n${i + 1}`, dc, rack: 'rack1', startAt: 0 })),
    founders: datacenters.length,
    links: [],
    tokens: 2,
    copies: 3,
    load: { clients: 2, keys: 4, pause: 250 },
    disk: 4,
    writes: 0,
    steps: [],
    trouble: 40_000,
    ...more,
  }
  return new RingRun(scenario, 1)
}

function listHostsIn({ world }: RingRun, datacenter: string): VirtualHost[] {
  return world.hosts.filter(({ dc }) => dc === datacenter)
}

test('a rollback does not wait for a lost datacenter that has most replicas, and loses no row', async () => {
  const run = createRun(['dc1', 'dc1', 'dc1', 'dc2', 'dc3'], {
    thresholds: {
      membersWithoutCommittee: 3,
      committeeSize: 3,
      groupSize: 3,
      summarizedMoves: 1,
      chunkBytes: 512,
    },
    steps: [{ at: 2000, act: { kind: 'ask', by: 'n4', request: { kind: 'alter', copies: 1 } } }],
  })
  const { world } = run
  const { onTold } = world
  // dc1 is lost while a majority of the old replicas, all in dc1, is still in the first stage.
  const lost = (): VirtualHost[] => listHostsIn(run, 'dc1')
  let isLost = false
  world.onTold = (emitted) => {
    onTold(emitted)
    const stage = world.host(emitted.by).node?.record?.record.moves[0]?.stage
    if (isLost || stage !== 'read-new') return
    isLost = true
    world.after(0, () => {
      for (const host of lost()) world.crash(host)
    })
    world.after(DETECTION_MS, () => void removeDatacenter(world, world.host('n4'), 'dc1'))
  }

  const { violations, excused } = await run.run(true)
  expect(violations).toEqual([])
  expect(excused['a rollback skips nodes whose data is given up']).toBe(1)
  expect(run.checks.newest?.members).toHaveLength(2)
})
