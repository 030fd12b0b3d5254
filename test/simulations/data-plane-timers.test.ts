/** Tests the timers that the async code of a simulated data plane sets between its node's steps. */
import { expect, test } from '@jest/globals'
import { DataAgent } from '../../simulations/swarm/ring/simulated-parts/data-agent.ts'
import { RingCluster } from '../../simulations/swarm/ring/ring-cluster.ts'
import { setUpRing } from '../../simulations/swarm/ring/ring-setup.ts'

test('a timer fires on time although the code that set it sent nothing', async () => {
  const cluster = new RingCluster(
    {
      name: 'slow disks',
      nodes: ['n1', 'n2', 'n3'].map((name) => ({ name, dc: 'dc1', rack: 'rack1', startAt: 0 })),
      initialSize: 3,
      links: [],
      tokens: 1,
      replicationFactor: 3,
      load: { clients: 2, keys: 4, pause: 100 },
      maxRowLatency: 40,
      maxWriteLatency: 0,
      steps: [],
      faultPhase: 0,
    },
    1,
  )
  await setUpRing(cluster)
  const { world, clients, checks } = cluster
  const { onStep } = world
  let maxDelayMs = 0
  world.onStep = (host) => {
    onStep(host)
    for (const { agent } of world.live)
      if (agent instanceof DataAgent)
        maxDelayMs = Math.max(maxDelayMs, world.now - agent.machine.wakeAt)
  }
  clients.resume(100, () => true)
  await cluster.advance(3000)
  expect(checks.counts.writes).toBeGreaterThan(0)
  expect(maxDelayMs).toBeLessThan(0.01)
})
