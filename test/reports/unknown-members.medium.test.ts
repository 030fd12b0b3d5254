/** Tests what simulated agents report about peers that they have not heard from since their start. */
import { expect, test } from '@jest/globals'
import { diagnose } from '../../src/features/doctor/core/doctor.ts'
import { formatStateLetters } from '../../src/cli/layout/status.ts'
import { ProgressTracker } from '../../src/features/doctor/core/progress-tracker.ts'
import { PEER_SEARCH_MS } from '../../src/gossip/table/awaited-members.ts'
import { describeCluster } from '../../src/reports/cluster-description.ts'
import { adviseOnDownMembers } from '../../src/reports/outage.ts'
import { findStopObjections } from '../../src/reports/stop-safety.ts'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import { AssembledCluster } from '../agent/assembled-cluster.ts'
import {
  bootstrapCluster,
  healPartition,
  partitionHosts,
  startJoiningHost,
} from '../cluster/simulated/ring-helpers.ts'
import { findEvents } from '../gossip/simulated/cluster-helpers.ts'

const NAMES = ['n1', 'n2', 'n3']
const CHANGE = { kind: 'configure', name: 'app.color', value: 'blue' } as const

/** Each agent's doctor tells a peer that is catching up from one that stays behind. */
const trackers = new WeakMap<object, ProgressTracker>()

function readReports(cluster: AssembledCluster, name: string) {
  const { world } = cluster
  const agent = cluster.agent(name)
  const now = world.readClock(world.host(name))
  const view = agent.node.view(now)
  const ring = agent.node.lazyRingView()
  const status = agent.node.status(now)
  const { counts } = agent.journal
  const tracker = getOrCompute(trackers, agent, () => new ProgressTracker())
  const progress = tracker.observe(ring, () => view, now)
  return {
    status,
    letters: Object.fromEntries(status.nodes.map((node) => [node.name, formatStateLetters(node)])),
    mayStop: () => findStopObjections(view, ring).length === 0,
    /** Whatever says that a peer is down. */
    complaints: [
      ...diagnose(view, ring, agent.node.time(now), progress).map(({ code }) => code),
      ...['ring.frozen', 'member.down'].filter((it) => counts.has(it)).map((it) => `event ${it}`),
      ...(describeCluster(view, ring).memberCounts.down > 0 ? ['count'] : []),
      ...(adviseOnDownMembers(view, ring).length > 0 ? ['advice'] : []),
    ],
  }
}

/** Runs the cluster, and demands from the first moment that these agents complain of nothing. */
async function expectQuiet(cluster: AssembledCluster, names: readonly string[], duration: number) {
  for (let elapsed = 0, step = 0.25; elapsed < duration; elapsed += step, step *= 1.2) {
    for (const name of names) expect(readReports(cluster, name).complaints).toEqual([])
    await cluster.world.runAsync(step)
  }
}

async function stop(cluster: AssembledCluster, names: readonly string[], how = 'crash') {
  const { world } = cluster
  for (const name of names) {
    if (how === 'drain') {
      world.sendCommand(world.host(name), { kind: 'drain' })
      await world.runAsync(3000)
    }
    world.crash(world.host(name))
  }
}

async function formRing(): Promise<AssembledCluster> {
  const cluster = await AssembledCluster.form(3)
  await cluster.world.runAsync(2 * PEER_SEARCH_MS)
  return cluster
}

test('an agent that restarts in a healthy cluster reports nothing', async () => {
  const cluster = await formRing()
  await stop(cluster, ['n1'], 'drain')
  cluster.start('n1')
  await expectQuiet(cluster, ['n1'], 20_000)
  expect(readReports(cluster, 'n1').status.settled).toBe(true)
})

test.each(['crash', 'drain'])(
  'a staggered start after a %s of all reports nothing',
  async (how) => {
    const cluster = await formRing()
    await stop(cluster, NAMES, how)
    const started: string[] = []
    for (const name of NAMES.toReversed()) {
      cluster.start(name)
      started.push(name)
      await expectQuiet(cluster, started, 3000)
    }
    await expectQuiet(cluster, NAMES, 20_000)
  },
)

test('absent peers are neither down nor well during the search, and down after it', async () => {
  const cluster = await formRing()
  const { world } = cluster
  await stop(cluster, NAMES)
  cluster.start('n1')
  await world.runAsync(100)
  world.sendCommand(world.host('n1'), { kind: 'intend', change: CHANGE })
  await world.runAsync(PEER_SEARCH_MS - 200)
  const searching = readReports(cluster, 'n1')
  expect(searching.complaints).toEqual([])
  expect(searching.letters).toEqual({ n1: 'UN', n2: '?N', n3: '?N' })
  expect([searching.status.settled, searching.mayStop()]).toEqual([false, false])
  await world.runAsync(1500)
  const { complaints, letters } = readReports(cluster, 'n1')
  expect(letters).toEqual({ n1: 'UN', n2: 'DN', n3: 'DN' })
  expect(complaints).toEqual(
    expect.arrayContaining(['ring.frozen', 'node.down', 'event ring.frozen', 'count', 'advice']),
  )
})

test('a peer that is seen to stop during the search is down at once', async () => {
  const cluster = await formRing()
  const { world } = cluster
  await stop(cluster, ['n1'])
  cluster.start('n1')
  await world.runAsync(1000)
  world.sendCommand(world.host('n2'), { kind: 'drain' })
  await world.runAsync(500)
  expect(readReports(cluster, 'n1').complaints).toContain('node.down')
})

test('a peer that keeps restarting does not prolong the search', async () => {
  const cluster = await formRing()
  const { world } = cluster
  await stop(cluster, ['n3'], 'drain')
  await world.runAsync(10_000)
  await stop(cluster, ['n1'])
  cluster.start('n1')
  for (let elapsed = 0; elapsed <= 2 * PEER_SEARCH_MS; elapsed += 4000) {
    await stop(cluster, ['n2'], 'drain')
    cluster.start('n2')
    await world.runAsync(1000)
  }
  expect(readReports(cluster, 'n1').letters['n3']).toBe('DN')
})

test('an agent that reaches no seed is joining, and searches once it does', async () => {
  const cluster = await formRing()
  const { world } = cluster
  const joiner = world.add('n4')
  partitionHosts(world, [joiner])
  cluster.start('n4', { expect: 0 })
  await expectQuiet(cluster, ['n4'], PEER_SEARCH_MS - 1000)
  await world.runAsync(70_000)
  const { status, letters, complaints } = readReports(cluster, 'n4')
  expect([status.settled, letters, complaints]).toEqual([false, { n4: 'UJ' }, ['ring.none']])
  expect(status.nodes).toMatchObject([{ owns: null, ownership: null }])
  healPartition(world)
  await world.runAsyncUntil(
    () => cluster.agent('n4').node.isPresent(world.host('n1').hostId),
    30_000,
    1,
  )
  await expectQuiet(cluster, ['n4'], 20_000)
  expect(readReports(cluster, 'n4').letters['n4']).toBe('UN')
})

test('agents that join a healthy ring in quick succession do not call it frozen', () => {
  const { world } = bootstrapCluster(24, { seed: 1, tokens: 1 })
  for (let i = 0; i < 6; i++) {
    startJoiningHost(world, `j${i}`)
    world.run(250)
  }
  world.run(PEER_SEARCH_MS + 2000)
  expect(findEvents(world, 'ring.frozen')).toEqual([])
})
