/** Tests when a simulated agent, n4, warns that its seeds have left the ring. */
import { expect, test } from '@jest/globals'
import { watchDepartedSeeds } from '../../../src/agent/runtime/departed-seeds.ts'
import { AssembledCluster } from '../assembled-cluster.ts'

/** @param dnsName the configured seed that resolves to these hosts, instead of their addresses */
async function formRing(seeds: readonly string[], dnsName?: string) {
  const cluster = await AssembledCluster.form(4)
  const { world } = cluster
  const agent = cluster.agent('n4')
  const setSeeds = (names: readonly string[]): string[] => {
    const addresses = names.map((name) => world.host(name).address)
    world.sendCommand(world.host('n4'), { kind: 'seeds', addresses })
    return addresses
  }
  const addresses = setSeeds(seeds)
  watchDepartedSeeds(agent, dnsName === undefined ? addresses : [dnsName])
  const decommission = async (name: string, pauseMs = 16_000): Promise<void> => {
    const change = { kind: 'leave', hostId: world.host(name).hostId, force: false } as const
    world.sendCommand(world.host(name), { kind: 'intend', change })
    await cluster.waitFor(() => !world.host(name).hasProcess)
    await world.runAsync(pauseMs)
  }
  const countWarnings = (): number =>
    agent.log.events.filter(({ event, level }) => event === 'seed.departed' && level === 'warn')
      .length
  return { cluster, world, agent, setSeeds, decommission, countWarnings }
}

test('the decommission of the last seed is one warning, and the agent stays ready', async () => {
  const { agent, decommission, countWarnings } = await formRing(['n1', 'n2'])
  const counts = []
  for (const name of ['n1', 'n2', 'n3']) {
    await decommission(name)
    counts.push(countWarnings())
  }
  expect([counts, agent.sources.readiness().ready]).toEqual([[0, 1, 1], true])
})

test('a dead seed has departed only once it is removed, and so can the next one', async () => {
  const { cluster, world, setSeeds, decommission, countWarnings } = await formRing(['n1'])
  world.crash(world.host('n1'))
  await world.runAsync(25_000)
  expect(countWarnings()).toBe(0)
  const change = { kind: 'remove', hostIds: [world.host('n1').hostId], loseData: false } as const
  world.sendCommand(world.host('n2'), { kind: 'intend', change })
  await cluster.waitFor(() => countWarnings() === 1)
  setSeeds(['n1', 'n2'])
  await decommission('n2')
  expect(countWarnings()).toBe(2)
})

test('an agent that leaves just after its seed does not warn', async () => {
  const { decommission, countWarnings } = await formRing(['n1'])
  await decommission('n1', 0)
  await decommission('n4')
  expect(countWarnings()).toBe(0)
})

test('a seed that is replaced at its address has not departed', async () => {
  const { cluster, world, agent, countWarnings } = await formRing(['n2'])
  const { hostId } = world.host('n2')
  world.crash(world.host('n2'))
  await world.runAsync(10_000)
  world.loseDisk(world.host('n2'))
  cluster.start('n2', { replace: hostId })
  await cluster.waitFor(() => agent.journal.counts.has('member.removed'))
  await cluster.waitForRing(4)
  await world.runAsync(16_000)
  expect(countWarnings()).toBe(0)
})

test.each([[['n1', 'n4']], [[]]])(
  'n4 does not warn if n1 leaves, and its seeds are %j',
  async (seeds) => {
    const { decommission, countWarnings } = await formRing(seeds)
    await decommission('n1')
    expect(countWarnings()).toBe(0)
  },
)

test.each([
  ['n1', 1],
  ['n2', 0],
])(
  'a DNS name that lists %s a minute after n1 has left causes %d warnings',
  async (name, count) => {
    const { world, setSeeds, decommission, countWarnings } = await formRing(
      ['n1'],
      'seeds.test:7946',
    )
    await decommission('n1', 60_000)
    setSeeds([name])
    await world.runAsync(40_000)
    expect(countWarnings()).toBe(count)
  },
)
