/** Tests that the checker of safe stops counts each request that it does not hold against a stop. */
import { expect, test } from '@jest/globals'
import { Probes } from '../../simulations/swarm/ring/drills/probes.ts'
import { checkSafeStops } from '../../simulations/swarm/ring/drills/stop-checks.ts'
import { Random } from '../../src/base/random.ts'
import { AssembledRing } from '../features/kv/agent/assembled-ring.ts'

/** Starts n1 to n3 in dc1, and n4 and n5 in dc2, whose quorum needs both. */
async function startRing(): Promise<AssembledRing> {
  const nodes = ['dc1', 'dc1', 'dc1', 'dc2', 'dc2'].map((dc, i) => ({
    name: `n${i + 1}`,
    dc,
    rack: 'rack1',
    startAt: 0,
  }))
  const ring = await AssembledRing.start({ nodes, initialSize: nodes.length })
  await ring.advance(30_000)
  return ring
}

/** Checks the stop of n3, and returns the reasons of the exemptions that it needed. */
async function stopReplica(
  ring: AssembledRing,
  impaired: readonly string[] = [],
): Promise<string[]> {
  const random = Random.from(1)
  const agent = ring.agent('n3')
  await checkSafeStops(ring, new Probes(ring, random), random, [ring.host('n3')], {
    avoided: impaired.map((name) => ring.host(name)),
  })
  expect(agent.isStopping).toBe(true)
  expect(ring.checks.violations).toEqual([])
  return Object.keys(ring.checks.exemptions.counts)
}

test('a stop in a healthy ring needs no exemption', async () => {
  expect(await stopReplica(await startRing())).toEqual([])
})

test('a request that needs an impaired replica in another datacenter is counted as excused', async () => {
  expect(await stopReplica(await startRing(), ['n4'])).toEqual([
    'a request needs an impaired replica, with or without the stop',
  ])
})

test('a request that meets a lasting fault during a stop is counted as excused', async () => {
  const ring = await startRing()
  ring.agent('n3').subscribe(({ event }) => {
    if (event === 'agent.stopping') ring.disk('n4').diskFullFaults = 1
  })
  expect(await stopReplica(ring)).toEqual([
    'a request still fails after the stopped nodes have returned',
  ])
})
