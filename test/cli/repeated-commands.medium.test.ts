/** A script can repeat every ring command, and tell success from failure without reading English. */
import { afterEach, describe, expect, jest, test } from '@jest/globals'
import type { Command } from 'commander'
import { World, type WorldOptions } from '../../simulations/engine/world.ts'
import { observeUnmetSeeds } from '../../src/agent/operator/silent-seeds.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { runCli } from '../../src/cli/run.ts'
import { getCommandPath } from '../../src/cli/token-guard.ts'
import { Client } from '../../src/client/client.ts'
import { MAX_REQUESTS_PER_NODE } from '../../src/cluster/change-request.ts'
import { Node } from '../../src/node/node.ts'
import { createVirtualAgentSources } from '../agent/virtual-agent.ts'
import {
  getRingEpoch,
  getRingRecord,
  getRingView,
  listRingMembers,
  partitionHosts,
  startJoiningHost,
  submitChange,
} from '../cluster/simulated/ring-helpers.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'
import { runJson, ScriptedCluster } from './scripted-cluster.ts'
import { NEXT_LEVEL, publishNextBuild } from '../cluster/feature-levels.ts'

let cluster = new ScriptedCluster(new World({ seed: 1 }))
afterEach(() => cluster.close())

const AGENTS = ['n1', 'n2']
const ALL_NODES = ['n1', 'n2', 'n3', 'n4', 'n5']
const UNCHANGED = { exit: 0, changed: false, ids: [] }
const REFUSED = { exit: 1, code: 'change.refused' }
const NAMES_THE_FLAG = { message: expect.stringContaining('--if-needed') }

const listMembers = () => listRingMembers(getRingRecord(cluster.world.host('n1')))
const listOwnRequests = (name: string) =>
  getRingView(cluster.world.host(name)).localRequests.map(({ id }) => id)

async function apply(line: string): Promise<void> {
  expect(await cluster.run('n1', line)).toMatchObject({ exit: 0 })
  cluster.settle()
}

function prepareReplacement(): void {
  cluster.startHosts('s1')
  cluster.crash('n5')
}

interface Case {
  readonly line: string
  readonly movesData?: true
  readonly world?: Partial<WorldOptions>
  readonly prepare?: () => unknown
  /** The released code with which a repeat without the flag fails, if it is not `change.refused`. */
  readonly code?: string
}

const DEPARTURE = { movesData: true, code: 'node.unknown' } as const

const CASES: readonly Case[] = [
  { line: 'keyspace create logs --replication 2' },
  { line: 'keyspace alter shop --replication 4', movesData: true },
  { line: 'config set autoReplace true' },
  { line: 'config set app.schema 7' },
  { line: 'config reset app.schema', prepare: () => apply('config set app.schema 7') },
  {
    line: 'config upgrade',
    world: {
      make: (options, now) =>
        new Node(
          { ...options, features: NEXT_LEVEL - (options.restoredRing?.record ? 0 : 1) },
          now,
        ),
    },
    prepare: () => {
      const { world } = cluster
      cluster.crash(...ALL_NODES)
      for (const host of world.hosts) world.start(host, world.seedsOf(host))
      cluster.advance(1000)
      for (const host of world.hosts) publishNextBuild(world, host)
      cluster.advance(15_000)
    },
  },
  { line: 'reweight n3 0.125', movesData: true },
  {
    line: 'rebalance --max-imbalance 1.01',
    movesData: true,
    prepare: () => apply('decommission n5'),
  },
  { line: 'decommission n5', ...DEPARTURE },
  { line: 'decommission n4 n5', ...DEPARTURE },
  { line: 'decommission n5 --to s1', ...DEPARTURE, prepare: () => cluster.startHosts('s1') },
  { line: 'remove n5', ...DEPARTURE, prepare: () => cluster.crash('n5') },
  { line: 'replace n5 --by s1', ...DEPARTURE, prepare: prepareReplacement },
]

test('the table has every command with --if-needed, except the two that have their own tests', () => {
  const list = (parent: Command): Command[] => parent.commands.flatMap((it) => [it, ...list(it)])
  const missing = list(buildProgram(new FakeContext()))
    .filter(({ options }) => options.some(({ long }) => long === '--if-needed'))
    .map(getCommandPath)
    .filter((path) => !CASES.some(({ line }) => line.startsWith(path)))
  expect(missing.sort()).toEqual(['cluster bootstrap', 'keyspace drop'])
})

test.each(CASES)(
  '`$line --if-needed` can be repeated at any agent while it waits, runs and has ended',
  async ({ line, movesData, world, prepare, code = 'change.refused' }) => {
    cluster = ScriptedCluster.create(world)
    await prepare?.()
    const repeatable = `${line} --if-needed`
    const first = await cluster.run('n1', repeatable)
    expect(first).toMatchObject({ exit: 0, changed: true })
    expect(first.ids).not.toEqual([])

    const expectRepeats = async (ids: readonly string[]) => {
      const requests = AGENTS.map(listOwnRequests)
      for (const agent of AGENTS) {
        const repeat = await cluster.run(agent, repeatable)
        expect(repeat).toMatchObject({ exit: 0, changed: false })
        expect(repeat.ids.toSorted()).toEqual(ids.toSorted())
        expect(await cluster.run(agent, `${repeatable} --dry-run`)).toMatchObject({
          verdict: 'void',
        })
        for (const id of first.ids)
          expect(await cluster.run(agent, `wait ${id} --timeout 0`)).toMatchObject(
            ids.length === 0 ? { exit: 0, state: 'done' } : { exit: 1, code: 'wait.timeout' },
          )
      }
      expect(AGENTS.map(listOwnRequests)).toEqual(requests)
    }

    for (const id of first.ids) cluster.advanceUntilPending('n2', id)
    await expectRepeats(first.ids)
    const followers = [await cluster.start('n2', `${repeatable} --wait`)]
    if (movesData) {
      cluster.advanceUntilMoving()
      await expectRepeats(first.ids)
      followers.push(await cluster.start('n1', `${repeatable} --wait`))
    }
    for (const { result } of followers)
      expect(await cluster.finish(result)).toMatchObject({
        exit: 0,
        changed: false,
        ids: expect.arrayContaining(first.ids),
      })

    await expectRepeats([])
    expect(await cluster.run('n2', `${repeatable} --wait`)).toMatchObject(UNCHANGED)
    expect(await cluster.run('n1', line)).toMatchObject({ exit: 1, code, ...NAMES_THE_FLAG })
  },
)

describe('--if-needed', () => {
  test('fails for a conflict or an unknown node, and such a refusal does not advise it', async () => {
    cluster = ScriptedCluster.create()
    cluster.crash('n5')
    await apply('remove n5')
    await cluster.run('n1', 'keyspace alter shop --replication 4')
    cluster.advanceUntilMoving()
    for (const [line, code] of [
      ['keyspace create shop --replication 2', 'change.refused'],
      ['keyspace create shop --replication 3', 'change.refused'],
      ['keyspace alter shop --replication 3', 'change.refused'],
      ['keyspace alter logs --replication 3', 'change.refused'],
      ['decommission n5', 'change.refused'],
      ['replace n5 --by n4', 'change.refused'],
      ['remove n4', 'change.refused'],
      ['decommission n9', 'node.unknown'],
      ['remove n5 n9', 'node.unknown'],
      ['reweight n5 1', 'node.unknown'],
    ] as const) {
      expect([line, await cluster.run('n2', `${line} --if-needed`)]).toMatchObject([
        line,
        { exit: 1, code },
      ])
      expect(await cluster.run('n2', line)).toMatchObject({
        exit: 1,
        message: expect.not.stringContaining('--if-needed'),
      })
    }
  })

  test.each(['replace n5 --by', 'decommission n5 --to'])(
    'does not confirm `%s` another node than the successor',
    async (line) => {
      cluster = ScriptedCluster.create()
      cluster.startHosts('s1', 's2')
      if (line.startsWith('replace')) cluster.crash('n5')
      await cluster.run('n1', `${line} s1`)
      for (const proceed of [() => cluster.advanceUntilMoving(), () => cluster.settle()]) {
        proceed()
        for (const other of ['n4', 's2'])
          expect(await cluster.run('n1', `${line} ${other} --if-needed`)).toMatchObject(REFUSED)
      }
    },
  )

  test('follows the exchange of a node instead of decommissioning it without its successor', async () => {
    cluster = ScriptedCluster.create()
    cluster.startHosts('s1')
    const { ids } = await cluster.run('n1', 'decommission n5 --to s1')
    expect(await cluster.run('n1', 'decommission n5 --if-needed')).toMatchObject({
      changed: false,
      ids,
    })
  })

  test('does not take a running rebalance for one with a stricter target', async () => {
    cluster = ScriptedCluster.create()
    await apply('decommission n5')
    await cluster.run('n1', 'rebalance --max-imbalance 1.01')
    cluster.advanceUntilMoving()
    expect(await cluster.run('n1', 'rebalance --max-imbalance 1.001 --if-needed')).toMatchObject({
      changed: true,
    })
  })

  test('says whether a setting of one agent has changed', async () => {
    cluster = ScriptedCluster.create()
    for (const changed of [true, false])
      expect(
        await cluster.run('n1', 'config set logLevel debug --node n1 --if-needed'),
      ).toMatchObject({ exit: 0, changed })
  })

  test('can repeat the replacement of a node that died while it joined', async () => {
    cluster = ScriptedCluster.create()
    cluster.startHosts('n6', 's1')
    cluster.advanceUntilMoving()
    cluster.crash('n6')
    const line = 'replace n6 --by s1 --if-needed'
    const [, join] = (await cluster.run('n1', line)).ids
    for (const agent of AGENTS) {
      expect(await cluster.run(agent, line)).toMatchObject({ changed: false, ids: [join] })
      cluster.advance(5000)
    }
    cluster.settle()
    expect(await cluster.run('n2', line)).toMatchObject(UNCHANGED)
    expect(await cluster.run('n2', 'replace n6 --by n4 --if-needed')).toMatchObject(REFUSED)
  })

  test('overrides a waiting request that would undo the requested state', async () => {
    cluster = ScriptedCluster.create()
    const [id = ''] = (await cluster.run('n1', 'config set app.schema 7')).ids
    cluster.advanceUntilPending('n2', id)
    expect(await cluster.run('n2', 'config reset app.schema --if-needed')).toMatchObject({
      changed: true,
    })
    cluster.settle()
    expect(getRingRecord(cluster.world.host('n1')).config).toEqual([])
  })

  test('decommissions those of several nodes that are not leaving yet', async () => {
    cluster = ScriptedCluster.create()
    const { ids } = await cluster.run('n1', 'decommission n5')
    cluster.advanceUntilMoving()
    expect(await cluster.run('n2', 'decommission n4 n5 --if-needed')).toMatchObject({
      changed: true,
      ids: [...ids, expect.any(String)],
    })
    cluster.settle()
    expect(listMembers()).toEqual(['n1', 'n2', 'n3'])
  })

  test('does not follow a decommission that is being cancelled', async () => {
    cluster = ScriptedCluster.create()
    const { ids } = await cluster.run('n1', 'decommission n5')
    cluster.advanceUntilMoving()
    await cluster.run('n1', `cancel ${ids.join()}`)
    expect(await cluster.run('n1', 'decommission n5 --if-needed')).toMatchObject(REFUSED)
    cluster.advance(5000)
    expect(await cluster.run('n1', 'decommission n5 --if-needed')).toMatchObject({ changed: true })
  })

  test('with --wait fails if a removal overtakes the decommission', async () => {
    cluster = ScriptedCluster.create()
    await apply('config set batchWindow 60')
    const { result } = await cluster.start('n1', 'decommission n5 --if-needed --wait')
    cluster.crash('n5')
    await cluster.run('n2', 'remove n5')
    expect(await cluster.finish(result)).toMatchObject(REFUSED)
  })

  test("needs a host ID once a new node has taken a departed node's name", async () => {
    cluster = ScriptedCluster.create({
      make: (options, now) => new Node({ ...options, name: options.name.replace('n6', 'n5') }, now),
    })
    await apply('decommission n5')
    startJoiningHost(cluster.world, 'n6')
    cluster.advanceUntilMoving()
    cluster.settle()
    for (const line of ['decommission n5 --if-needed', 'remove n5 --if-needed', 'wait --gone n5'])
      expect(await cluster.run('n1', line)).toMatchObject({ exit: 1, code: 'node.ambiguous' })
    const { hostId } = cluster.world.host('n5')
    expect(await cluster.run('n1', `decommission ${hostId} --if-needed`)).toMatchObject(UNCHANGED)
    for (const line of ['wait --normal n5', 'reweight n5 0.25 --if-needed', 'decommission n5'])
      expect(await cluster.run('n1', line)).toMatchObject({ exit: 0 })
  })

  test('confirms nothing at an agent that is cut off, until it has caught up', async () => {
    cluster = ScriptedCluster.create()
    partitionHosts(cluster.world, [cluster.world.host('n2')])
    const drop = () => cluster.run('n2', 'keyspace drop logs --if-needed')
    // In its gossip, all members are still up.
    expect(await drop()).toMatchObject({ code: 'ring.stale' })
    await cluster.run('n1', 'keyspace create logs --replication 2')
    cluster.advanceUntil(() => getRingRecord(cluster.world.host('n1')).keyspaces.length === 2)
    cluster.advance(500)
    partitionHosts(cluster.world, [])
    expect(await drop()).toMatchObject({ code: 'ring.stale' })
    cluster.settle()
    expect(await cluster.finish(drop())).toMatchObject({ changed: true })
  })

  test('lets a drop be repeated at any agent, and each repeat ends only with the drop', async () => {
    cluster = ScriptedCluster.create()
    const line = 'keyspace drop shop --if-needed'
    const follower = await cluster.start('n1', `${line} --wait`)
    const [id = ''] = listOwnRequests('n1')
    cluster.advanceUntilPending('n2', id)
    const isDropped = (name: string) =>
      getRingRecord(cluster.world.host(name)).keyspaces.length === 0
    await cluster.open('n2')
    const repeat = cluster
      .run('n2', line)
      .then((result) => ({ ...result, isApplied: ALL_NODES.every(isDropped) }))
    expect(await cluster.run('n2', 'keyspace create shop --replication 2')).toMatchObject(REFUSED)
    expect(await cluster.finish(repeat)).toMatchObject({ exit: 0, changed: false, isApplied: true })
    expect(await cluster.finish(follower.result)).toMatchObject({
      exit: 0,
      changed: true,
      ids: [id],
    })
    expect(await cluster.run('n1', line)).toMatchObject(UNCHANGED)
  })

  test('names the keyspace after a drop, and no command to follow it with', async () => {
    cluster = ScriptedCluster.create()
    const context = new FakeContext()
    const line = ['keyspace', 'drop', 'shop', '--api', await cluster.open('n1')]
    await cluster.finish(runCli(line, context).then((exit) => ({ exit, ids: [] })))
    expect(context.out.text).toContain('shop')
    expect(context.out.text).not.toContain('murmur moves')
  })

  test('fails a drop that is cancelled while it waits', async () => {
    cluster = ScriptedCluster.create()
    await cluster.open('n1')
    const dropped = cluster.run('n1', 'keyspace drop shop --if-needed')
    await until(() => listOwnRequests('n1').length > 0)
    await cluster.run('n1', `cancel ${listOwnRequests('n1').join()}`)
    expect(await cluster.finish(dropped)).toMatchObject({ exit: 1, code: 'change.cancelled' })
  })

  test('does not confirm a drop while a member that counts as up lacks it', async () => {
    cluster = ScriptedCluster.create()
    const { world } = cluster
    const { result } = await cluster.start('n1', 'keyspace drop shop --wait')
    const hasDropped = (name: string) => getRingRecord(world.host(name)).keyspaces.length === 0
    cluster.advanceUntil(() => hasDropped('n1'), 1)
    const { peers } = getRingView(world.host('n1'))
    expect(new Set(peers.map(({ epoch }) => epoch)).size).toBe(2)
    const now = performance.now.bind(performance)
    const start = now()
    const clock = jest
      .spyOn(performance, 'now')
      .mockImplementation(() => start + (now() - start) * 20)
    const late = await cluster
      .run('n1', 'keyspace drop shop --if-needed')
      .finally(() => clock.mockRestore())
    expect(late).toMatchObject({ exit: 1, code: 'keyspace.late' })
    expect(await cluster.finish(result)).toMatchObject({ exit: 0 })
  })

  test('is available in the client', async () => {
    cluster = ScriptedCluster.create()
    const client = new Client({ agents: await cluster.open('n1') })
    const create = { kind: 'create', keyspace: 'logs', replication: { dc1: 2 } } as const
    const first = await client.changeIfNeeded(create)
    expect(first).toEqual({ changed: true, ids: [expect.any(String)] })
    expect(await client.changeIfNeeded(create)).toEqual({ ...first, changed: false })
    cluster.settle()
    expect(await client.changeIfNeeded(create)).toEqual({ changed: false, ids: [] })
    expect(await client.changeState(first.ids.join())).toMatchObject({ state: 'done' })
  })
})

describe('a repeated decommission without --if-needed', () => {
  test.each(['n1', 'n2', 'n3'])('is cancelled with all its duplicates at %s', async (agent) => {
    cluster = ScriptedCluster.create()
    await apply('config set batchWindow 30')
    const { ids } = await cluster.run('n1', 'decommission n5')
    cluster.advance(100)
    expect((await cluster.run('n1', 'decommission n5')).ids).toEqual(ids)
    expect((await cluster.run('n1', 'decommission n5 --force')).ids).not.toEqual(ids)
    for (const node of ['n5', 'n4'])
      expect(await cluster.run('n2', `decommission ${node}`)).toMatchObject({ exit: 0 })
    cluster.advance(2000)
    await cluster.run(agent, `cancel ${ids.join()}`)
    cluster.settle()
    expect(listMembers()).toEqual(['n1', 'n2', 'n3', 'n5'])
  })

  test.each(['n4', 'n5'])('leaves the request for %s alone if it is rejected', async (node) => {
    cluster = ScriptedCluster.create()
    const { world } = cluster
    const { ids } = await cluster.run('n1', `decommission ${node}`)
    for (let i = 1; i < MAX_REQUESTS_PER_NODE; i++)
      submitChange(world, world.host('n1'), { kind: 'configure', name: `app.s${i}`, value: '1' })
    expect(await cluster.run('n1', 'decommission n4 n5')).toMatchObject(REFUSED)
    expect(listOwnRequests('n1')).toEqual(expect.arrayContaining(ids))
    expect((await cluster.run('n1', `decommission ${node}`)).ids).toEqual(ids)
  })
})

describe('cluster bootstrap', () => {
  const BOOTSTRAP = 'cluster bootstrap --if-needed'

  /** Starts some of three hosts, which are each other's seeds. */
  function startSeeds(count: number): void {
    const world = new World({ seed: 1, tokens: 4 })
    const hosts = ['n1', 'n2', 'n3'].map((name) => world.add(name))
    for (const host of hosts.slice(0, count)) world.start(host, world.seedsOf(host))
    cluster = new ScriptedCluster(world)
    cluster.advance(3000)
  }

  test.each([1, 2])(
    'with --if-needed waits for all seeds if %i of 3 run, and can then be repeated',
    async (count) => {
      startSeeds(count)
      const { world } = cluster
      expect(await cluster.run('n1', `${BOOTSTRAP} --wait`)).toMatchObject({
        exit: 1,
        code: 'seed.silent',
      })
      for (const host of world.hosts.slice(count)) world.start(host, world.seedsOf(host))
      cluster.advance(5000)
      expect(await cluster.run('n1', BOOTSTRAP)).toMatchObject({ exit: 0, changed: true })
      for (const agent of AGENTS) {
        world.until(() => getRingView(world.host(agent)).votedDigest !== '', 10_000, 0.1)
        expect(await cluster.run(agent, BOOTSTRAP)).toMatchObject(UNCHANGED)
      }
      cluster.settle()
      cluster.crash('n3')
      for (const agent of AGENTS)
        expect(await cluster.run(agent, `${BOOTSTRAP} --wait`)).toMatchObject({
          ...UNCHANGED,
          epoch: 1,
        })
      expect(await cluster.run('n1', 'cluster bootstrap')).toMatchObject({
        ...REFUSED,
        ...NAMES_THE_FLAG,
      })
    },
  )

  test.each([
    { hosts: ['n2', 'n3'], isSilent: true },
    { hosts: [], problem: 'no such host', isSilent: true },
    { hosts: ['n2'], more: ['[::2]:7946'], isSilent: false },
    { hosts: [], isSilent: false },
  ])(
    'while n3 is silent, judges one seed name by %j',
    ({ hosts, more = [], problem, isSilent }) => {
      startSeeds(2)
      const { world } = cluster
      const addresses = [...hosts.map((name) => world.host(name).address), ...more]
      const listSeeds = () => [{ seed: 'seeds.test:7946', addresses, problem }]
      const sources = { ...createVirtualAgentSources(world, world.host('n1')), listSeeds }
      expect(observeUnmetSeeds(sources)).toHaveLength(Number(isSilent))
    },
  )

  test.each([
    [1, 'cluster bootstrap --ignore-silent-seeds'],
    [2, 'cluster bootstrap --ignore-silent-seeds --if-needed'],
    [3, 'cluster bootstrap'],
  ])('if %i of 3 seeds run, succeeds as `%s`', async (count, line) => {
    startSeeds(count)
    expect(await cluster.run('n1', line)).toMatchObject({ exit: 0 })
    cluster.settle()
    expect(getRingEpoch(cluster.world.host('n1'))).toBe(1)
  })
})

test.each([
  ['reweight n1 heavy', 2, 'command.usage'],
  ['keyspace create shop', 2, 'command.usage'],
  ['decommission --if-needed', 2, 'command.usage'],
  ['wait', 2, 'command.usage'],
  ['wait 1f --gone n1', 2, 'command.usage'],
  ['rebalance', 1, 'agent.absent'],
  ['wait --gone n1 --timeout 0', 1, 'agent.absent'],
])('without an agent, `%s --json` exits with %i and the code %s', async (line, exit, code) => {
  expect(await runJson(`${line} --api unix:/nowhere/at/all.sock`)).toMatchObject({ exit, code })
})
