/** `murmur wait` succeeds only for what has happened, at any member and at any later time. */
import { afterEach, expect, test } from '@jest/globals'
import { getRingRecord, getRingView, startJoiningHost } from '../cluster/simulated/ring-helpers.ts'
import { freePort } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'
import { ScriptedCluster } from './scripted-cluster.ts'

let cluster: ScriptedCluster
afterEach(() => cluster.close())

const DONE = { exit: 0, state: 'done' }
const TIMEOUT = { exit: 1, code: 'wait.timeout' }
const CANCELLED = { exit: 1, code: 'change.cancelled' }
const UNKNOWN = { exit: 1, code: 'change.unknown' }

const submit = async (line: string, agent = 'n1') => (await cluster.run(agent, line)).ids.join()
/** Asks an agent that has received no request. */
const check = (subject: string) => cluster.run('n3', `wait ${subject} --timeout 0`)
const getMoveId = () => getRingRecord(cluster.world.host('n1')).moves[0]?.id ?? ''

test('a wait for a change begins before gossip brings it, and ignores other changes', async () => {
  cluster = ScriptedCluster.create()
  const leave = await submit('decommission n5')
  cluster.advanceUntilMoving()
  const { result } = await cluster.start('n3', `wait ${await submit('config set app.schema 7')}`)
  cluster.advance(5000)
  expect(await result).toMatchObject(DONE)
  expect(await check(leave)).toMatchObject(TIMEOUT)
  expect(await check('--normal n4')).toMatchObject({ exit: 0 })
})

test('waits survive a restart of their agent, which misses the end of the change', async () => {
  cluster = ScriptedCluster.create()
  const { world } = cluster
  const port = await freePort()
  await cluster.open('n3', port)
  const id = await submit('decommission n5')
  cluster.advanceUntilMoving()
  const waits = [
    await cluster.start('n3', `wait ${id}`),
    await cluster.start('n3', 'wait --gone n5'),
  ]
  await cluster.close()
  await until(() => waits.every(({ context }) => context.err.text.includes(`:${port}`)))
  const host = world.host('n3')
  world.crash(host)
  world.start(host, world.seedsOf(host))
  cluster.settle()
  await cluster.open('n3', port)
  for (const [index, { result }] of waits.entries())
    expect(await cluster.finish(result)).toMatchObject(index === 0 ? DONE : { exit: 0, as: 'left' })
})

test.each(['waiting', 'running'])(
  'a change that was cancelled while %s fails, also once it is forgotten',
  async (state) => {
    cluster = ScriptedCluster.create({ ringSettings: { historyEpochs: 3 } })
    const id = await submit('decommission n5')
    if (state === 'running') cluster.advanceUntilMoving()
    else cluster.advanceUntilPending('n2', id)
    await submit(`cancel ${id}`)
    cluster.advance(5000)
    expect(await check(id)).toMatchObject(CANCELLED)
    for (const value of [1, 2, 3]) {
      await submit(`config set app.schema ${value}`)
      cluster.settle()
      expect(await check(id)).toMatchObject({ exit: 1 })
    }
    expect(await check(id)).toMatchObject(UNKNOWN)
  },
)

test('a wait for an unknown ID ends without its timeout', async () => {
  cluster = ScriptedCluster.create()
  expect(await cluster.run('n3', 'wait 0123456789abcdef')).toMatchObject(UNKNOWN)
})

test.each([true, false])(
  'decommissions of one node at two agents share their outcome (cancelled: %s)',
  async (isCancelled) => {
    cluster = ScriptedCluster.create()
    const ids = [await submit('decommission n5'), await submit('decommission n5', 'n2')]
    cluster.advanceUntilMoving()
    for (const id of ids) expect(await check(id)).toMatchObject(TIMEOUT)
    if (isCancelled) await submit(`cancel ${getMoveId()}`)
    cluster.advance(5000)
    cluster.settle()
    for (const id of ids) expect(await check(id)).toMatchObject(isCancelled ? CANCELLED : DONE)
  },
)

test('of two conflicting requests, one is done and one is refused', async () => {
  cluster = ScriptedCluster.create()
  const ids = [
    await submit('keyspace create logs --replication 2'),
    await submit('keyspace create logs --replication 3', 'n2'),
  ]
  cluster.settle()
  const results = await Promise.all(ids.map((id) => cluster.run('n1', `wait ${id}`)))
  expect(results.sort((a, b) => a.exit - b.exit)).toMatchObject([DONE, { code: 'change.refused' }])
})

test('a batch fails if one of its parts was cancelled, but its other part succeeds', async () => {
  cluster = ScriptedCluster.create()
  const [cancelled = '', kept = ''] = (await cluster.run('n1', 'decommission n4 n5')).ids
  cluster.advanceUntilMoving()
  const batch = getMoveId()
  await submit(`cancel ${cancelled}`)
  cluster.advance(5000)
  cluster.settle()
  for (const id of [batch, cancelled]) expect(await check(id)).toMatchObject(CANCELLED)
  expect(await check(kept)).toMatchObject(DONE)
})

test('a wait follows a movement that is resubmitted after a removal', async () => {
  cluster = ScriptedCluster.create()
  const id = await submit('keyspace alter shop --replication 4')
  cluster.advanceUntilMoving()
  cluster.crash('n5')
  await submit('remove n5')
  cluster.advanceUntil(() => getRingView(cluster.world.host('n1')).ended.length > 0)
  cluster.advance(2000)
  expect(await check(id)).toMatchObject(TIMEOUT)
  cluster.settle()
  expect(await check(id)).toMatchObject({ ...DONE, id: expect.not.stringMatching(id) })
})

test('an exchange that has lost its successor fails, at its own agent even beyond the history', async () => {
  cluster = ScriptedCluster.create({ ringSettings: { historyEpochs: 2 } })
  cluster.startHosts('s1')
  expect(await check('--normal s1')).toMatchObject({
    ...TIMEOUT,
    message: expect.stringContaining('standby'),
  })
  const id = await submit('decommission n5 --to s1')
  cluster.advanceUntilMoving()
  cluster.crash('s1')
  cluster.advanceUntil(() => getMoveId() === '')
  expect(await check(id)).toMatchObject(CANCELLED)
  await submit('config set app.schema 7')
  cluster.settle()
  expect(await check(id)).toMatchObject(UNKNOWN)
  expect(await cluster.run('n1', `wait ${id}`)).toMatchObject(CANCELLED)
})

test('--normal waits for a node that has not started yet, until its join is complete', async () => {
  cluster = ScriptedCluster.create()
  const { result } = await cluster.start('n3', 'wait --normal n6')
  const { hostId } = startJoiningHost(cluster.world, 'n6')
  cluster.advanceUntilMoving()
  cluster.advance(2000)
  expect(await check('--normal n6')).toMatchObject(TIMEOUT)
  expect(await cluster.finish(result)).toMatchObject({ exit: 0, hostId, state: 'normal' })
})

test('--normal shows a join on a terminal, and fails if that is cancelled', async () => {
  cluster = ScriptedCluster.create()
  startJoiningHost(cluster.world, 'n6')
  cluster.advanceUntilMoving()
  const context = new FakeContext()
  context.err.terminal = true
  const { result } = await cluster.start('n3', 'wait --normal n6', context)
  expect(context.err.text).toContain('n6')
  await submit(`cancel ${getMoveId()}`)
  cluster.advance(5000)
  expect(await result).toMatchObject({ exit: 1, code: 'node.banned' })
  expect(await check('--gone n6')).toMatchObject({ exit: 0, as: 'cancelled' })
})

test('an agent that sees no quorum confirms no node', async () => {
  cluster = ScriptedCluster.create()
  cluster.crash('n1', 'n2', 'n4')
  cluster.advance(45_000)
  expect(await check('--normal n3')).toMatchObject(TIMEOUT)
})

test('a dead member is neither normal nor gone until it is removed', async () => {
  cluster = ScriptedCluster.create()
  cluster.crash('n5')
  for (const flag of ['--normal', '--gone'])
    expect(await check(`${flag} n5`)).toMatchObject(TIMEOUT)
  await submit('remove n5')
  cluster.settle()
  expect(await check('--gone n5')).toMatchObject({ exit: 0, state: 'gone', as: 'removed' })
  expect(await check('--gone n9')).toMatchObject({ exit: 1, code: 'node.unknown' })
})

test.each(['wait --gone n5', 'decommission n5 --wait'])(
  'Ctrl-C ends `%s` with a code',
  async (line) => {
    cluster = ScriptedCluster.create()
    const { result, context } = await cluster.start('n3', line)
    context.interrupt()
    expect(await result).toMatchObject({ exit: 1, code: 'wait.interrupted' })
  },
)

test('a repeated --gone or --normal waits for all its nodes', async () => {
  cluster = ScriptedCluster.create()
  await submit('decommission n5')
  cluster.settle()
  for (const flags of ['--gone n4 --gone n5', '--gone n5 --gone n4', '--normal n9 --normal n1'])
    expect(await check(flags)).toMatchObject(TIMEOUT)
  expect(await check('--gone n5 --normal n1')).toMatchObject({ exit: 2 })
  expect(await check('--gone n5')).not.toHaveProperty('nodes')
  const { result } = await cluster.start('n3', 'wait --gone n4 --gone n5')
  await submit('decommission n4')
  expect(await cluster.finish(result)).toMatchObject({
    exit: 0,
    name: 'n5',
    nodes: [{ name: 'n4' }, { name: 'n5' }],
  })
})

test('--standby waits for a standby agent, and still succeeds once that has been named', async () => {
  cluster = ScriptedCluster.create()
  const { result } = await cluster.start('n3', 'wait --standby s1')
  cluster.startHosts('s1')
  expect(await result).toMatchObject({ exit: 0, name: 's1', state: 'standby' })
  await submit('decommission n5 --to s1', 'n3')
  cluster.advanceUntilMoving()
  cluster.startHosts('n6', 's2')
  cluster.crash('s2')
  expect(await check('--standby s1')).toMatchObject({ exit: 0, state: 'joining' })
  for (const name of ['n6', 's2']) expect(await check(`--standby ${name}`)).toMatchObject(TIMEOUT)
  cluster.settle()
  expect(await check('--standby s1')).toMatchObject({ exit: 0, state: 'normal' })
})
