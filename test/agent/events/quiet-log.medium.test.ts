/** Tests which warnings simulated agents log during planned work, failures and lasting conditions. */
import { expect, jest, test } from '@jest/globals'
import { Random } from '../../../src/base/random.ts'
import { Proposals } from '../../../src/cluster/changes/proposals/proposals.ts'
import { partitionHosts } from '../../cluster/simulated/ring-helpers.ts'
import { AssembledCluster } from '../assembled-cluster.ts'

/** Returns the names of the events that an agent has logged as warnings, then its other warnings. */
function listWarnings(cluster: AssembledCluster, name: string): string[] {
  const { events, levels } = cluster.agent(name).log
  return [
    ...events.filter(({ level }) => level === 'warn').map(({ event }) => event),
    ...levels.filter((level) => level === 'warn').map(() => 'message'),
  ]
}

test('a cold start, rolling restarts, a join and a decommission log no warning', async () => {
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
  const { log: joinerLog } = cluster.start('n4')
  await cluster.waitForRing(4)
  const change = { kind: 'leave', hostId: world.host('n4').hostId, force: false } as const
  world.sendCommand(world.host('n4'), { kind: 'intend', change })
  await cluster.waitFor(() => cluster.agent('n1').node.record?.record.members.length === 3)
  await world.runAsync(70_000)
  expect(joinerLog.events.filter(({ level }) => level === 'warn')).toEqual([])
  expect(names.flatMap((name) => listWarnings(cluster, name))).toEqual([])
  const { missed } = cluster.agent('n1').journal.getEventsSince('')
  const downs = missed.filter(({ event }) => event === 'member.down')
  expect(downs.map(({ level }) => level)).toEqual(['warn', 'warn'])
})

test.each(['joins', 'replaces it'])(
  'a seed that was stopped is no warning for an agent that %s later',
  async (action) => {
    const cluster = await AssembledCluster.form(4)
    const { world } = cluster
    const seed = world.host('n1')
    world.sendCommand(seed, { kind: 'drain' })
    await world.runAsync(20_000)
    const { log } = cluster.start('n5', action === 'joins' ? {} : { replace: seed.hostId })
    await world.runAsync(90_000)
    const expected = action === 'joins' ? 'seed.silent' : 'member.removed'
    expect(log.events.map(({ event }) => event)).toContain(expected)
    expect(listWarnings(cluster, 'n5')).toEqual([])
  },
)

test('a crash and the ban that follows are warnings, but not for an agent that joins later', async () => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  world.crash(world.host('n3'))
  await world.runAsync(10_000)
  const change = { kind: 'remove', hostIds: [world.host('n3').hostId], loseData: false } as const
  world.sendCommand(world.host('n1'), { kind: 'intend', change })
  await cluster.waitForRing(2)
  const { log } = cluster.start('n4')
  await cluster.waitFor(() => log.events.some(({ event }) => event === 'member.removed'))
  expect(listWarnings(cluster, 'n1')).toEqual(['member.down', 'cut.detected', 'member.removed'])
  expect(listWarnings(cluster, 'n4')).toEqual([])
})

test('repeated pauses are logged when they begin and when they have ended', async () => {
  const cluster = await AssembledCluster.form(1)
  const { world } = cluster
  const agent = cluster.agent('n1')
  const { log } = agent
  const pause = async (): Promise<void> => {
    world.stall(world.host('n1'), 2500)
    await world.runAsync(5000)
  }
  for (let i = 0; i < 20; i++) await pause()
  expect(agent.journal.counts.get('node.stalled')).toBe(20)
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
  expect(listWarnings(cluster, 'n2')).toEqual(['seed.silent'])
})

const CHANGE = { kind: 'configure', name: 'app.color', value: 'blue' } as const
const FAILURES = ['crash', 'partition'] as const
type Absence = 'drain' | (typeof FAILURES)[number]

/** Takes n2 and n3 out of a ring of three, and requests a change on n1. */
async function freezeRing(absences: readonly Absence[]): Promise<AssembledCluster> {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  for (const [i, absence] of absences.entries()) {
    const host = world.host(`n${i + 2}`)
    if (absence === 'drain') world.sendCommand(host, { kind: 'drain' })
    else if (absence === 'partition') partitionHosts(world, [world.host('n1')])
    else world.crash(host)
    await world.runAsync(1000)
  }
  world.sendCommand(world.host('n1'), { kind: 'intend', change: CHANGE })
  await cluster.waitFor(() => cluster.agent('n1').journal.counts.has('ring.frozen'))
  return cluster
}

const countFrozen = (cluster: AssembledCluster): number =>
  listWarnings(cluster, 'n1').filter((event) => event === 'ring.frozen').length

test.each(
  FAILURES.flatMap((failure): [Absence, Absence][] => [
    ['drain', failure],
    [failure, failure],
  ]),
)('after a %s and a %s, the log has every warning of the event stream', async (...absences) => {
  const cluster = await freezeRing(absences)
  expect(countFrozen(cluster)).toBe(1)
  await cluster.world.runAsync(90_000)
  const agent = cluster.agent('n1')
  const { missed } = agent.journal.getEventsSince('')
  const emitted = missed.filter(({ level }) => level === 'warn').map(({ event }) => event)
  expect(new Set(listWarnings(cluster, 'n1'))).toEqual(new Set(emitted))
  expect(countFrozen(cluster)).toBe(1)
})

test('a ring that planned stops have frozen is a warning after a minute', async () => {
  const cluster = await freezeRing(['drain', 'drain'])
  await cluster.world.runAsync(55_000)
  expect(listWarnings(cluster, 'n1')).toEqual([])
  await cluster.world.runAsync(600_000)
  expect(listWarnings(cluster, 'n1')).toEqual(['ring.frozen'])
})

test('a ring that thaws within a minute of planned stops is no warning', async () => {
  const cluster = await freezeRing(['drain', 'drain'])
  await cluster.world.runAsync(30_000)
  for (const name of ['n2', 'n3']) cluster.start(name)
  await cluster.world.runAsync(90_000)
  expect(listWarnings(cluster, 'n1')).toEqual([])
})

test('an agent does not run the planner to decide whether to warn of a frozen ring', async () => {
  const cluster = await freezeRing(['drain', 'drain'])
  const { world } = cluster
  const listBlocked = jest.spyOn(Proposals.prototype, 'listBlocked')
  await world.runAsync(90_000)
  const plans = listBlocked.mock.calls.length
  listBlocked.mockRestore()
  expect(listWarnings(cluster, 'n1')).toContain('ring.frozen')
  expect(plans).toBe(0)
})

test('an ephemeral agent that has abandoned a frozen ring does not warn of it', async () => {
  const cluster = await AssembledCluster.form(3, { ephemeral: true })
  const { world } = cluster
  for (const name of ['n2', 'n3']) world.crash(world.host(name))
  world.sendCommand(world.host('n1'), { kind: 'intend', change: CHANGE })
  const agent = cluster.agent('n1')
  const { log } = agent
  await cluster.waitFor(() => agent.journal.counts.has('ring.frozen'))
  for (const name of ['n4', 'n5']) cluster.start(name, { ephemeral: true })
  await cluster.waitFor(() => agent.journal.counts.has('self.reborn'))
  const warnings = countFrozen(cluster)
  await world.runAsync(70_000)
  expect(countFrozen(cluster)).toBe(warnings)
  expect(log.levels).not.toContain('warn')
})
