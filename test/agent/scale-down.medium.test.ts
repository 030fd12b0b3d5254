/** Graceful stops of several ephemeral agents, in simulated agents whose messages are slow. */
import { expect, test } from '@jest/globals'
import { HANDOVER_TIMEOUT_MS } from '../../src/agent/process/stop-timeouts.ts'
import { HANDOVER_STALL_MS } from '../../src/agent/runtime/vote-handover.ts'
import type { Millis } from '../../src/base/machine.ts'
import { AssembledCluster } from './assembled-cluster.ts'

/** The wait for peers to learn of a leave, and the steps in which the test and the agent poll. */
const AFTER_HANDOVER_MS: Millis = 1300

async function formSlowRing(size: number, lagMs: Millis, seed: number): Promise<AssembledCluster> {
  const cluster = new AssembledCluster(size, seed)
  for (let i = 1; i <= size; i++) cluster.start(`n${i}`, { ephemeral: true })
  await cluster.waitForRing(size)
  const { world } = cluster
  await world.runAsync(15_000)
  const all = new Set(world.hosts.map(({ index }) => index))
  world.network.faults.add({ kind: 'lag', from: all, to: all, by: lagMs * 1000 })
  await world.runAsync(3000)
  return cluster
}

/** Stops the first agents, and resolves to the time from the last stop to the last exit. */
async function stopAgents(
  cluster: AssembledCluster,
  count: number,
  gapMs: Millis,
): Promise<Millis> {
  const { world } = cluster
  const hosts = world.hosts.slice(0, count)
  for (const { name } of hosts) {
    await world.runAsync(gapMs)
    const agent = cluster.agent(name)
    agent.call(() => agent.sources.stop('drain'))
  }
  const stoppedAt = world.now
  await cluster.waitFor(() => hosts.every(({ hasProcess }) => !hasProcess))
  return world.now - stoppedAt
}

async function canLock(cluster: AssembledCluster, name: string): Promise<boolean> {
  const agent = cluster.agent(name)
  agent.submitCommand({ kind: 'lock.acquire', claims: [{ claim: 1, name: 'job', note: '' }] })
  const isGranted = () => agent.calls.includes('lock.granted')
  return (await cluster.world.runAsyncUntil(isGranted, 30_000, 100)) !== undefined
}

test.each([
  { size: 5, rest: 2, gapMs: 0, lagMs: 150 },
  { size: 5, rest: 1, gapMs: 0, lagMs: 150 },
  { size: 5, rest: 2, gapMs: 1000, lagMs: 150 },
  { size: 9, rest: 2, gapMs: 0, lagMs: 60 },
])('locks are granted after a scale-down: %j', async ({ size, rest, gapMs, lagMs }) => {
  for (const seed of [1, 2]) {
    const cluster = await formSlowRing(size, lagMs, seed)
    await stopAgents(cluster, size - rest, gapMs)
    expect([seed, await canLock(cluster, `n${size}`)]).toEqual([seed, true])
  }
})

test('an agent waits for a round that takes seconds, but only until its deadline', async () => {
  const tookMs = await stopAgents(await formSlowRing(5, 300, 1), 4, 0)
  expect(tookMs).toBeGreaterThanOrEqual(HANDOVER_TIMEOUT_MS)
  expect(tookMs).toBeLessThanOrEqual(HANDOVER_TIMEOUT_MS + AFTER_HANDOVER_MS)
})

test.each([0, 1000, 2000])('a stop of all agents, %i ms apart, is not prolonged', async (gapMs) => {
  for (const lagMs of [0, 150, 300]) {
    const tookMs = await stopAgents(await formSlowRing(5, lagMs, 1), 5, gapMs)
    expect(tookMs).toBeLessThanOrEqual(HANDOVER_STALL_MS + AFTER_HANDOVER_MS)
  }
})

test('an agent does not wait for a new ring to grant locks', async () => {
  const cluster = await AssembledCluster.form(3, { ephemeral: true })
  expect(await stopAgents(cluster, 1, 0)).toBeLessThanOrEqual(HANDOVER_STALL_MS + AFTER_HANDOVER_MS)
})

test('an agent whose handover cannot advance gives up', async () => {
  const cluster = await formSlowRing(5, 0, 1)
  for (const name of ['n3', 'n4', 'n5']) cluster.world.crash(cluster.world.host(name))
  expect(await stopAgents(cluster, 1, 0)).toBeLessThanOrEqual(HANDOVER_STALL_MS + AFTER_HANDOVER_MS)
})
