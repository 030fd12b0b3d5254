/** Tests which warnings simulated agents log during planned work, failures and lasting conditions. */
import { expect, jest, test } from '@jest/globals'
import { Random } from '../../../src/base/random.js'
import { Proposals } from '../../../src/cluster/changes/proposals/proposals.js'
import { healPartition, partitionHosts } from '../../cluster/simulated/ring-helpers.js'
import { AssembledCluster } from '../assembled-cluster.js'

/** Returns the names of the events that an agent has logged as warnings, then its other warnings. */
function listWarnings(cluster: AssembledCluster, name: string): string[] {
  const { events, levels } = cluster.agent(name).log
  return [
    ...events.filter(({ level }) => level === 'warn').map(({ event }) => event),
    ...levels.filter((level) => level === 'warn').map(() => 'message'),
  ]
}

test('a cold start, rolling restarts and a join log no warning', async () => {
  const cluster = new AssembledCluster(3)
  const { world } = cluster
  const random = Random.from(1)
  const names = ['n1', 'n2', 'n3']
  for (const name of names) world.add(name)
  for (const name of names) {
    cluster.start(name)
    await world.runAsync(random.between(2000, 5000))
  }
  await cluster.waitForRing(3)
  for (const [i, name] of names.entries()) {
    expect(listWarnings(cluster, name)).toEqual([])
    world.sendCommand(world.host(name), { kind: 'drain' })
    await world.runAsync(random.between(0, 2000) + 40_000 * i)
    cluster.start(name)
    await cluster.waitForRing(3)
  }
  cluster.start('n4')
  await cluster.waitForRing(4)
  expect([...names, 'n4'].flatMap((name) => listWarnings(cluster, name))).toEqual([])
  const { missed } = cluster.agent('n1').assembly.journal.getEventsSince('')
  const downs = missed.filter(({ event }) => event === 'member.down')
  expect(downs.map(({ level }) => level)).toEqual(['warn', 'warn'])
})

test('a crash is logged as a warning, but the ban of the dead node is not', async () => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  world.crash(world.host('n3'))
  await world.runAsync(10_000)
  const change = { kind: 'remove', hostIds: [world.host('n3').hostId], loseData: false } as const
  world.sendCommand(world.host('n1'), { kind: 'intend', change })
  await cluster.waitForRing(2)
  const { log } = cluster.start('n4')
  await cluster.waitFor(() => log.events.some(({ event }) => event === 'member.removed'))
  expect(listWarnings(cluster, 'n1')).toEqual(['member.down', 'cut.detected'])
  expect(listWarnings(cluster, 'n4')).toEqual([])
})

test('repeated pauses are logged when they begin and when they have ended', async () => {
  const cluster = await AssembledCluster.form(1)
  const { world } = cluster
  const { log, assembly } = cluster.agent('n1')
  const pause = async (): Promise<void> => {
    world.stall(world.host('n1'), 2500)
    await world.runAsync(5000)
  }
  for (let i = 0; i < 20; i++) await pause()
  expect(assembly.journal.counts.get('node.stalled')).toBe(20)
  expect([listWarnings(cluster, 'n1'), log.levels]).toEqual([['node.stalled'], []])
  await world.runAsync(300_000)
  expect(log.levels).toEqual(['info'])
  await pause()
  expect(listWarnings(cluster, 'n1')).toEqual(['node.stalled', 'node.stalled'])
})

test('a seed that stays silent is one warning, after a minute', async () => {
  const cluster = new AssembledCluster(2)
  cluster.world.add('n1')
  cluster.start('n2')
  await cluster.world.runAsync(55_000)
  expect(listWarnings(cluster, 'n2')).toEqual([])
  await cluster.world.runAsync(600_000)
  expect(listWarnings(cluster, 'n2')).toEqual(['message'])
})

test.each([
  { frozenMs: 30_000, warnings: 0 },
  { frozenMs: 90_000, warnings: 1 },
])('a ring that is frozen for $frozenMs ms is $warnings warnings', async (expected) => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  partitionHosts(world, [world.host('n1')])
  const change = { kind: 'configure', name: 'app.color', value: 'blue' } as const
  world.sendCommand(world.host('n1'), { kind: 'intend', change })
  await world.runAsync(expected.frozenMs)
  healPartition(world)
  await world.runAsync(60_000)
  expect(cluster.agent('n1').assembly.journal.counts.get('ring.frozen')).toBe(1)
  const warnings = listWarnings(cluster, 'n1').filter((each) => !/^(member|cut)\./.test(each))
  expect(warnings).toHaveLength(expected.warnings)
})

test('an agent does not run the planner to decide whether to warn of a frozen ring', async () => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  partitionHosts(world, [world.host('n1')])
  const change = { kind: 'configure', name: 'app.color', value: 'blue' } as const
  world.sendCommand(world.host('n1'), { kind: 'intend', change })
  const listBlocked = jest.spyOn(Proposals.prototype, 'listBlocked')
  await world.runAsync(90_000)
  const plans = listBlocked.mock.calls.length
  listBlocked.mockRestore()
  expect(listWarnings(cluster, 'n1')).toContain('message')
  expect(plans).toBe(0)
})

test('an ephemeral agent that has abandoned a frozen ring does not warn of it', async () => {
  const cluster = await AssembledCluster.form(3, { ephemeral: true })
  const { world } = cluster
  for (const name of ['n2', 'n3']) world.crash(world.host(name))
  const change = { kind: 'configure', name: 'app.color', value: 'blue' } as const
  world.sendCommand(world.host('n1'), { kind: 'intend', change })
  const { log, assembly } = cluster.agent('n1')
  await cluster.waitFor(() => assembly.journal.counts.has('ring.frozen'))
  for (const name of ['n4', 'n5']) cluster.start(name, { ephemeral: true })
  await cluster.waitFor(() => assembly.journal.counts.has('self.reborn'))
  await world.runAsync(70_000)
  expect(log.levels).not.toContain('warn')
})
