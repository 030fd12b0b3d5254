/** Datacenter removals with rows, under the checkers of the ring swarm. */
import { expect, test } from '@jest/globals'
import { locateRow } from '../../../simulations/swarm/ring/checkers/data-loss.ts'
import {
  findDataAgent,
  type RowCoordinator,
} from '../../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import { KEYSPACE } from '../../../simulations/swarm/ring/keyspace.ts'
import { removeDatacenter } from '../../../simulations/swarm/ring/datacenter-removal/removal-episode.ts'
import { RingRun } from '../../../simulations/swarm/ring/ring-run.ts'
import type { RingScenario } from '../../../simulations/swarm/ring/ring-scenario.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { encodeUtf8 } from '../../../src/base/utf8.ts'
import { MIN_HLC_TIME } from '../../../src/features/kv/core/hybrid-clock.ts'

const DETECTION_MS = 15_000

/** @param datacenters those of the nodes n1, n2 and so on */
function createRun(datacenters: readonly string[], more: Partial<RingScenario>, seed = 1): RingRun {
  const scenario: RingScenario = {
    name: 'datacenter removal',
    nodes: datacenters.map((dc, i) => ({ name: `n${i + 1}`, dc, rack: 'rack1', startAt: 0 })),
    initialSize: datacenters.length,
    links: [],
    tokens: 2,
    replicationFactor: 3,
    load: { clients: 2, keys: 4, pause: 250 },
    maxRowLatency: 4,
    maxWriteLatency: 0,
    steps: [],
    faultPhase: 40_000,
    ...more,
  }
  return new RingRun(scenario, seed)
}

function listHostsIn({ cluster: { world } }: RingRun, datacenter: string): VirtualHost[] {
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
    steps: [
      {
        at: 2000,
        action: { kind: 'request', by: 'n4', request: { kind: 'alter', replicationFactor: 1 } },
      },
    ],
  })
  const { world } = run.cluster
  const { onEvent } = world
  // dc1 is lost while a majority of the old replicas, all in dc1, is still in the first stage.
  const lost = (): VirtualHost[] => listHostsIn(run, 'dc1')
  let isLost = false
  world.onEvent = (emitted) => {
    onEvent(emitted)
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
  expect(excused['a rollback skips nodes that are removed with data loss']).toBe(1)
  expect(run.cluster.checks.newest?.members).toHaveLength(2)
})

test.each([
  { level: 'QUORUM', remote: 3 },
  { level: 'LOCAL_QUORUM', remote: 1 },
] as const)(
  'after a removal, every replica has the $level writes that only one survivor held',
  async ({ level, remote }) => {
    const datacenters = ['dc1', 'dc1', 'dc1', ...Array<string>(remote).fill('dc2')]
    const run = createRun(datacenters, {
      load: { clients: 0, keys: 1, pause: 1000 },
      faultPhase: 0,
    })
    await run.run(true)
    const { world, checks } = run.cluster
    const survivors = listHostsIn(run, 'dc1')
    const away = survivors.slice(1)
    const keys = Array.from({ length: 40 }, (_, i) => `key${i}`)
    const countRows = ({ hostId }: VirtualHost): number =>
      keys.filter((key) => {
        const row = checks.newest && locateRow(checks.newest, key)
        return row !== undefined && checks.getRowStore(hostId).get(row.key) !== null
      }).length

    for (const host of away) world.crash(host)
    await world.runAsync(DETECTION_MS)
    const outcomes: string[] = []
    const write = async (keyValue: RowCoordinator, key: string): Promise<void> => {
      const row = { keyspace: KEYSPACE, key: encodeUtf8(key), value: encodeUtf8('new') }
      const result = await keyValue.put({ ...row, level, seen: MIN_HLC_TIME }, 2000)
      outcomes.push(result.kind === 'ended' ? result.outcome.kind : result.kind)
    }
    for (const key of keys)
      findDataAgent(world.host('n4'))?.coordinate((store) => void write(store, key))
    await world.runAsync(3000)
    for (const host of listHostsIn(run, 'dc2')) world.crash(host)
    for (const host of away) world.start(host, world.seedsOf(host))
    await world.runAsync(DETECTION_MS)
    expect(outcomes).toEqual(keys.map(() => 'written'))
    expect(survivors.map(countRows)).toEqual([40, 0, 0])

    removeDatacenter(world, world.host('n1'), 'dc2')
    await world.runAsyncUntil(() => checks.newest?.members.length === 3, 60_000, 250)
    expect(survivors.map(countRows)).toEqual([40, 40, 40])
    expect(checks.violations).toEqual([])
  },
)

test('the external stores of a removed datacenter that boots again are never reported as up to date', async () => {
  const run = createRun(['dc1', 'dc2', 'dc2'], {
    storeFailureInterval: 8000,
    repairInterval: 300,
    faultPhase: 1000,
  })
  await run.run(true)
  const { world, checks } = run.cluster
  const survivor = world.host('n1')
  const lost = listHostsIn(run, 'dc2')
  for (const host of lost) world.crash(host)
  await world.runAsync(DETECTION_MS)
  removeDatacenter(world, survivor, 'dc2')
  await world.runAsyncUntil(() => checks.newest?.members.length === 1, 60_000, 250)
  const before = checks.quorumAckedRows
  run.cluster.clients.resume(250, (host) => host === survivor)
  await world.runAsync(3000)
  run.cluster.clients.stop()
  expect(checks.quorumAckedRows).not.toEqual(before)

  for (const host of lost) world.start(host, world.seedsOf(host))
  await world.runAsync(DETECTION_MS)
  expect(checks.violations).toEqual([])
  expect(world.live.map(({ name }) => name)).toEqual(['n1'])
})

// This run times out if the simulator fires timers late, because the rate limiters then back off.
test('a removal episode with rate-limited sources ends in time, seed 4104', async () => {
  const run = createRun(
    ['dc1', 'dc1', 'dc2', 'dc2', 'dc3', 'dc3'],
    {
      tokens: 1,
      load: { clients: 4, keys: 100, pause: 250, fencing: false },
      maxRowLatency: 400,
      faultPhase: 1000,
      removesDatacenter: true,
    },
    4104,
  )
  expect((await run.run(true)).violations).toEqual([])
})
