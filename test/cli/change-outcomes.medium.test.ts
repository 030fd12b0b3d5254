/** `--wait`, `murmur wait` and `--if-needed` agree on what became of a change, and say what it risks. */
import { afterEach, expect, test } from '@jest/globals'
import { at } from '../../src/base/assert.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { bootstrapDatacenters } from '../cluster/simulated/datacenter-helpers.ts'
import { diagnoseAt } from '../cluster/simulated/doctor-helpers.ts'
import {
  getRingRecord,
  getRingView,
  listRingMembers,
  startJoiningHost,
  submitChange,
} from '../cluster/simulated/ring-helpers.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'
import { ScriptedCluster } from './scripted-cluster.ts'

let cluster: ScriptedCluster
afterEach(() => cluster.close())

const REFUSED = { exit: 1, code: 'change.refused' }

const getPendingId = () => at(getRingView(cluster.world.host('n1')).pendingRequests, 0).id
const check = (agent: string, subject: string) => cluster.run(agent, `wait ${subject} --timeout 0`)

/** Starts a command whose request stays pending for a minute. */
async function startInOpenBatch(line: string) {
  await cluster.run('n1', 'config set batchWindow 60')
  cluster.settle()
  const started = await cluster.start('n1', line)
  cluster.advance(1000)
  return { ...started, id: getPendingId() }
}

test.each(['--wait', '--wait --if-needed'])(
  'a decommission with %s fails if a removal overtakes it, as do all later questions',
  async (flags) => {
    cluster = ScriptedCluster.create()
    const { result, id } = await startInOpenBatch(`decommission n5 ${flags}`)
    cluster.crash('n5')
    await cluster.run('n2', 'remove n5')
    expect(await cluster.finish(result)).toMatchObject(REFUSED)
    for (const agent of ['n1', 'n3']) expect(await check(agent, id)).toMatchObject(REFUSED)
    expect(await cluster.run('n3', 'decommission n5 --if-needed')).toMatchObject(REFUSED)
    expect(getRingView(cluster.world.host('n1')).refused).toMatchObject([{ id }])
  },
)

test('two decommissions of one node both succeed, although an earlier namesake was removed', async () => {
  cluster = ScriptedCluster.create()
  const { world } = cluster
  await cluster.finish(cluster.run('n1', 'keyspace drop shop'))
  cluster.startHosts('n6')
  cluster.settle()
  cluster.crash('n6')
  await cluster.run('n1', 'remove n6')
  cluster.settle()
  const host = world.host('n6')
  world.loseDisk(host)
  world.start(host, world.seedsOf(host))
  cluster.advance(10_000)
  cluster.settle()
  const line = `decommission ${host.hostId} --wait`
  const waits = [await cluster.start('n1', line), await cluster.start('n2', line)]
  for (const { result } of waits) expect(await cluster.finish(result)).toMatchObject({ exit: 0 })
  const outcomes = world.host('n1').node?.record?.record.settled.map(({ outcome }) => outcome)
  expect(outcomes?.slice(-2)).toEqual(['done', 'void'])
})

test('two replacements of one node by the same agent share their outcome', async () => {
  cluster = ScriptedCluster.create()
  cluster.startHosts('s1')
  cluster.crash('n5')
  const ids: string[] = []
  for (const agent of ['n1', 'n2'])
    ids.push(...(await cluster.run(agent, 'replace n5 --by s1')).ids)
  cluster.advanceUntilMoving()
  cluster.settle()
  expect(new Set(ids).size).toBe(2)
  for (const id of ids) {
    for (const agent of ['n1', 'n2'])
      expect(await check(agent, id)).toMatchObject({ exit: 0, state: 'done' })
    // Another agent may never have seen the second request.
    for (const agent of ['n3', 'n4']) expect(await check(agent, id)).not.toMatchObject(REFUSED)
  }
})

test('two removals of one joining node both succeed', async () => {
  cluster = ScriptedCluster.create()
  startJoiningHost(cluster.world, 'n6')
  cluster.advanceUntilMoving()
  cluster.crash('n6')
  const line = 'remove n6 --wait'
  const waits = [await cluster.start('n1', line), await cluster.start('n2', line)]
  for (const { result } of waits) expect(await cluster.finish(result)).toMatchObject({ exit: 0 })
  const outcomes = cluster.world.host('n1').node?.record?.record.settled.map((it) => it.outcome)
  expect(outcomes).toContain('void')
})

test('--wait reports the refusal of a decommission whose joining node stays down', async () => {
  cluster = ScriptedCluster.create({ ringSettings: { joiningNodeTimeout: 30_000 } })
  await cluster.run('n1', 'keyspace alter shop --replication 5')
  cluster.settle()
  startJoiningHost(cluster.world, 'n6')
  cluster.advanceUntilMoving()
  cluster.crash('n6')
  const { result } = await cluster.start('n1', 'decommission n5 --wait')
  cluster.advance(40_000)
  expect(await result).toMatchObject(REFUSED)
})

test.each([true, false])(
  'the results say if a node left while it was down (%s)',
  async (isDown) => {
    cluster = ScriptedCluster.create()
    const { result } = await cluster.start('n1', 'decommission n5 --wait')
    cluster.advanceUntilMoving()
    if (isDown) cluster.crash('n5')
    const results = [
      await cluster.finish(result),
      await cluster.run('n3', 'decommission n5 --if-needed --wait'),
      await check('n3', '--gone n5'),
    ]
    expect(results.map(({ exit, wasDown }) => [exit, wasDown])).toEqual(
      (isDown ? [['n5'], ['n5'], true] : [undefined, undefined, undefined]).map((it) => [0, it]),
    )
  },
)

test('--if-needed and --gone name the host ID of a node that is given by address', async () => {
  cluster = ScriptedCluster.create()
  const { address, hostId } = cluster.world.host('n5')
  const warns = async (line: string): Promise<boolean> => {
    const context = new FakeContext()
    await cluster.run('n1', line, context)
    return context.err.text.includes(hostId)
  }
  expect(await warns(`decommission ${address} --dry-run`)).toBe(false)
  for (const node of [address, 'n5']) {
    expect(await warns(`decommission ${node} --if-needed`)).toBe(node === address)
    expect(await warns(`wait --gone ${node} --timeout 0`)).toBe(node === address)
  }
})

test('a successor with another weight or rack gets a warning, with the share that it then owns', async () => {
  cluster = ScriptedCluster.create()
  const { world } = cluster
  const other = world.add('s2', { dc: 'dc1', rack: 'elsewhere' })
  world.start(other, [world.host('n1').address])
  cluster.startHosts('s1')
  const preview = (to: string) => cluster.run('n1', `decommission n5 --to ${to} --dry-run`)
  const warnings = [{ code: 'successor-differs' }]
  expect(await preview('s1')).not.toHaveProperty('warnings')
  expect(await preview('s2')).toMatchObject({ warnings })
  await cluster.run('n1', 'reweight n5 0.125')
  cluster.settle()
  expect(await preview('s1')).toMatchObject({ warnings })
  // A rack with one node holds a replica of every range.
  expect(await cluster.run('n1', 'decommission n4 --to s2')).toMatchObject({
    exit: 0,
    warnings: [{ node: 's2', ownership: expect.closeTo(1) }],
  })
  cluster.settle()
  const { nodes } = await cluster.run('n1', 'status')
  expect(nodes).toContainEqual(
    expect.objectContaining({ name: 's2', ownsEffective: expect.closeTo(1) }),
  )
})

test('--wait and the doctor name a standby agent that is down, and the command that ends the wait', async () => {
  cluster = ScriptedCluster.create()
  cluster.startHosts('s1')
  const { result, context, id } = await startInOpenBatch('decommission n5 --to s1 --wait')
  cluster.crash('s1')
  cluster.advance(60_000)
  await until(() => new RegExp(`s1.*murmur cancel ${id}`).test(context.err.text))
  const findings = diagnoseAt(cluster.world, cluster.world.host('n2'))
  expect(findings.find(({ code }) => code === 'intent.waits')?.steps).toMatchObject([
    { do: 'start', nodes: ['s1'] },
    { argv: ['murmur', 'cancel', id] },
  ])
  await cluster.run('n2', `cancel ${id}`)
  expect(await cluster.finish(result)).toMatchObject({ exit: 1, code: 'change.cancelled' })
})

test.each(['replace n5 --by s1', 'decommission n5 --to s1'])(
  '--wait names the doctor, and no cancellation, while `%s` waits for a member that is down',
  async (line) => {
    cluster = ScriptedCluster.create()
    cluster.startHosts('s1')
    await cluster.run('n1', 'config set batchWindow 10')
    cluster.settle()
    if (line.startsWith('replace')) cluster.crash('n5')
    expect(await cluster.run('n1', line)).toMatchObject({ exit: 0 })
    cluster.crash('n4', 'n5')
    const { result, context } = await cluster.start('n2', 'config set app.color blue --wait')
    cluster.advance(5000)
    await until(() => context.err.text.includes('murmur '))
    expect(context.err.text).toContain('murmur doctor')
    expect(context.err.text).not.toContain('murmur cancel')
    const { world } = cluster
    world.start(world.host('n4'), world.seedsOf(world.host('n4')))
    expect(await cluster.finish(result)).toMatchObject({ exit: 0 })
  },
)

test('`decommission --wait` fails if a recovery rolls its movement back from the last stage', async () => {
  const options = { keepsData: true, tokens: 4 }
  const { world, hostsIn } = bootstrapDatacenters({ dc1: 4, dc2: 4 }, 1, options)
  cluster = new ScriptedCluster(world)
  const first = at(hostsIn('dc1'), 0)
  const leaver = at(hostsIn('dc1'), 3)
  const replication = networkTopologyStrategy({ dc1: 3, dc2: 3 })
  submitChange(world, first, { kind: 'create', name: 'shop', replication })
  cluster.advance(5000)
  const { result } = await cluster.start(first.name, `decommission ${leaver.name} --wait`)
  cluster.advanceUntil(() => {
    for (const host of world.live)
      for (const { move } of getRingView(host).copies)
        world.sendCommand(host, { kind: 'copied', move })
    return getRingRecord(first).moves[0]?.stage === 'read-new'
  }, 1)
  cluster.crash(...hostsIn('dc2').map(({ name }) => name))
  await cluster.run(first.name, 'datacenter remove dc2 --accept-data-loss')
  cluster.advance(20_000)
  expect(await cluster.finish(result)).toMatchObject({ exit: 1, code: 'change.cancelled' })
  expect(getRingRecord(first).generation).toBe(1)
  expect(listRingMembers(getRingRecord(first))).toContain(leaver.name)
})
