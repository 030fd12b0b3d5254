/** The warning about lock voters that are down, on simulated agents. */
import { expect, test } from '@jest/globals'
import {
  NO_MAJORITY_WARNING_DELAY_MS,
  NO_SPARE_WARNING_DELAY_MS,
  VoterWatch,
  type VoterShortage,
} from '../../../src/features/locks/agent/voter-watch.ts'
import { AssembledCluster } from '../../agent/assembled-cluster.ts'

/** Forms a ring in which n1 watches the lock voters. */
async function formWatchedRing(size: number) {
  const cluster = await AssembledCluster.form(size)
  const { world } = cluster
  const n1 = cluster.agent('n1')
  await cluster.waitFor(() => n1.node.record?.record.locks?.voters.length === Math.min(size, 5))
  const warnings: VoterShortage[] = []
  const watch = new VoterWatch(n1.scope, n1.node, (shortage) => warnings.push(shortage))
  n1.subscribe(() => watch.update())
  const run = (durationMs: number) => world.runAsyncUntil(() => false, durationMs, 1000)
  const stop = async (...names: string[]): Promise<void> => {
    const hosts = names.map((name) => world.host(name))
    for (const host of hosts) world.crash(host)
    await cluster.waitFor(() => hosts.every(({ hostId }) => !n1.node.isPresent(hostId)))
  }
  const listWarnings = () => warnings.map((each) => ({ ...each, down: each.down.toSorted() }))
  return { cluster, run, stop, listWarnings, voters: n1.node.record?.record.locks?.voters ?? [] }
}

test('a scale-down warns once when no voter is spare, and again when the majority is lost', async () => {
  const { run, stop, listWarnings } = await formWatchedRing(5)
  await stop('n5')
  await run(NO_SPARE_WARNING_DELAY_MS + 1000)
  expect(listWarnings()).toEqual([])
  await stop('n4')
  await run(2 * NO_SPARE_WARNING_DELAY_MS + 1000)
  expect(listWarnings()).toEqual([{ voters: 5, down: ['n4', 'n5'], hasMajority: true }])
  await stop('n3')
  await run(NO_MAJORITY_WARNING_DELAY_MS + 1000)
  expect(listWarnings().slice(1)).toEqual([
    { voters: 5, down: ['n3', 'n4', 'n5'], hasMajority: false },
  ])
})

test('slow restarts, one after the other, cause no warning', async () => {
  const { cluster, run, stop, listWarnings } = await formWatchedRing(3)
  for (const name of ['n2', 'n3']) {
    await stop(name)
    await run(0.75 * NO_SPARE_WARNING_DELAY_MS)
    cluster.start(name)
    await cluster.waitForRing(3)
  }
  await run(NO_SPARE_WARNING_DELAY_MS)
  expect(listWarnings()).toEqual([])
})

test('voters whose votes the ring gives to other members cause no warning', async () => {
  const { cluster, run, stop, listWarnings, voters } = await formWatchedRing(7)
  const others = cluster.world.hosts.filter(({ name }) => name !== 'n1')
  const leaving = others.filter(({ hostId }) => voters.includes(hostId)).slice(0, 2)
  await stop(...leaving.map(({ name }) => name))
  await run(NO_SPARE_WARNING_DELAY_MS + 1000)
  expect(listWarnings()).toEqual([])
})
