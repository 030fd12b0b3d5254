/** Each request that is refused is refused at every entrance, and changes nothing. */
import { describe, expect, test } from '@jest/globals'
import { runAdvisedCommand } from '../../simulations/swarm/ring/simulated-parts/advised-commands.ts'
import { serveChange } from '../../src/agent/api/changes.ts'
import { removeFromRing, leaveRing } from '../../src/agent/runtime/ring-departures.ts'
import { STORE_KIND_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import { BASE_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { createFencingFloorHandlers } from '../../src/features/locks/agent/fencing-floor.ts'
import type { OperatorRequest } from '../../src/operations/request.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { AssembledCluster } from '../agent/assembled-cluster.ts'
import { createClusterReport } from '../../src/agent/api/responses/ring-reports.ts'
import { NEXT_LEVEL } from '../cluster/feature-levels.ts'

type Agent = ReturnType<AssembledCluster['agent']>

interface Case {
  readonly title: string
  readonly at?: string
  readonly code?: string
  readonly request: OperatorRequest
  /** The same for `agent.command`. */
  readonly change?: (idOf: (name: string) => string) => RingChange
  readonly library?: (agent: Agent) => Promise<void>
  /** The same for the swarm's operator. */
  readonly line?: string
}

const removal = (node: string) => ({
  request: { kind: 'remove', nodes: [node], acceptDataLoss: false } as const,
  change: (idOf: (name: string) => string): RingChange => ({
    kind: 'remove',
    hostIds: [idOf(node)],
    loseData: false,
  }),
  library: (agent: Agent) => removeFromRing(agent, [node]),
  line: `remove ${node}`,
})

const UPGRADE = { kind: 'upgrade', features: NEXT_LEVEL } as const

const CASES: readonly Case[] = [
  { title: 'a removal at an application host', at: 'web', ...removal('n4') },
  { title: 'the removal of a member that is up', ...removal('n2') },
  {
    title: "a datacenter's removal at an application host",
    at: 'web',
    request: {
      kind: 'removeDatacenters',
      datacenters: ['dc2'],
      alsoRemove: [],
      acceptDataLoss: true,
      dry: false,
    },
    change: (idOf) => ({
      kind: 'remove',
      hostIds: [idOf('n3')],
      loseData: true,
      datacenters: ['dc2'],
    }),
    line: 'datacenter remove dc2 --accept-data-loss',
  },
  {
    title: 'a setting at an application host',
    at: 'web',
    request: { kind: 'configure', name: 'app.color', value: 'blue' },
    change: () => ({ kind: 'configure', name: 'app.color', value: 'blue' }),
  },
  {
    title: 'a decommission that leaves too few replicas',
    request: { kind: 'leave', force: false },
    change: (idOf) => ({ kind: 'leave', hostId: idOf('n1'), force: false }),
    library: (agent) => leaveRing(agent, false, () => Promise.resolve()),
  },
  {
    title: 'a drop beside a replica that is down',
    code: 'keyspace.replicas-down',
    request: { kind: 'drop', keyspace: 'shop' },
    change: () => ({ kind: 'drop', name: 'shop' }),
  },
  {
    title: 'a create whose name a member that is down still serves',
    code: 'keyspace.drop-unreached',
    request: { kind: 'create', keyspace: 'logs', replication: { dc1: 1 } },
    change: () => ({
      kind: 'create',
      name: 'logs',
      replication: networkTopologyStrategy({ dc1: 1 }),
    }),
  },
  {
    title: 'an alter that omits a datacenter',
    code: 'keyspace.datacenter-omitted',
    request: { kind: 'alter', keyspace: 'shop', replication: { dc1: 1 } },
    change: () => ({
      kind: 'alter',
      name: 'shop',
      replication: networkTopologyStrategy({ dc1: 1 }),
    }),
  },
  {
    title: 'a change whose preview is outdated',
    code: 'change.outdated',
    request: { kind: 'configure', name: 'app.color', value: 'blue', ifRecord: 'another' },
  },
  {
    title: 'a change whose forecast is outdated',
    code: 'change.outdated',
    request: { kind: 'configure', name: 'app.color', value: 'blue', ifForecast: 'void-0' },
  },
  {
    title: 'an upgrade beside an older agent',
    request: { kind: 'upgrade' },
    change: () => UPGRADE,
    line: 'config upgrade',
  },
]

/** Of n1 to n5, only n3 is in dc2. It and n4 are down. The ring can be upgraded, but `web` is too old. */
async function createCluster(
  outsider = { standby: true, ephemeral: true },
): Promise<AssembledCluster> {
  const cluster = new AssembledCluster(5)
  const { world } = cluster
  const startMembers = async (featureLevel: number): Promise<void> => {
    for (const [name, dc] of Object.entries({
      n1: 'dc1',
      n2: 'dc1',
      n3: 'dc2',
      n4: 'dc1',
      n5: 'dc1',
    })) {
      const host = world.hosts.find((each) => each.name === name) ?? world.add(name, { dc })
      if (host.node !== undefined) world.crash(host)
      const agent = cluster.start(name, { featureLevel })
      agent.call(() => agent.publish(STORE_KIND_METADATA_KEY, Buffer.from('kv')))
    }
    await cluster.waitForRing(5)
  }
  const submit = async (change: RingChange): Promise<void> => {
    world.sendCommand(world.host('n1'), { kind: 'intend', change })
    await world.runAsync(5000)
  }
  await startMembers(BASE_FEATURE_LEVEL)
  await startMembers(NEXT_LEVEL)
  cluster.start('web', { ...outsider, featureLevel: BASE_FEATURE_LEVEL })
  await submit({
    kind: 'create',
    name: 'shop',
    replication: networkTopologyStrategy({ dc1: 4, dc2: 1 }),
  })
  await submit({ kind: 'create', name: 'logs', replication: networkTopologyStrategy({ dc2: 1 }) })
  for (const name of ['n3', 'n4']) world.crash(world.host(name))
  await world.runAsync(20_000)
  await submit({ kind: 'drop', name: 'logs' })
  return cluster
}

let shared: Promise<AssembledCluster> | undefined

describe.each(CASES)(
  '$title',
  ({ at = 'n1', code = 'change.refused', request, change, library, line }) => {
    /** A refusal changes nothing, which this checks, so all tests can share one cluster. */
    async function enter<T>(
      action: (agent: Agent, cluster: AssembledCluster) => T | Promise<T>,
    ): Promise<T> {
      const cluster = await (shared ??= createCluster())
      const agent = cluster.agent(at)
      const result = agent.call(() => action(agent, cluster))
      expect(agent.sources.ring().localRequests).toEqual([])
      return result
    }

    test('is refused by the API', async () => {
      const response = await enter(({ sources }) => serveChange(request, sources))
      expect(response).toMatchObject({ status: 409, body: { error: { code } } })
    })

    test('is refused in a dry run', async () => {
      const dryRun = { ...request, dry: true }
      const { status, body } = await enter(({ sources }) => serveChange(dryRun, sources))
      expect(body).toMatchObject(status === 200 ? { verdict: 'refused' } : { error: { code } })
    })

    if (change !== undefined)
      test('is refused as a command', async () => {
        const reason = await enter((agent, { world }) =>
          agent.command({ kind: 'intend', change: change((name) => world.host(name).hostId) }),
        )
        expect(reason).toEqual(expect.any(String))
      })

    if (library !== undefined)
      test('is refused by the library', () =>
        expect(enter(library)).rejects.toMatchObject({ code }))

    if (line !== undefined)
      test("is refused to the swarm's operator", async () => {
        const argv = ['murmur', ...line.split(' ')]
        const reason = await enter((_, { world }) => runAdvisedCommand(world, world.host(at), argv))
        expect(reason).toEqual(expect.any(String))
      })
  },
)

test('a member accepts the removal that the application host refuses', async () => {
  const { sources } = (await createCluster()).agent('n1')
  expect((await serveChange(removal('n4').request, sources)).status).toBe(202)
})

test('an application host refuses to raise the fencing floor', async () => {
  const { sources } = (await (shared ??= createCluster())).agent('web')
  const ring = { record: () => sources.record()?.record, explainNotJoined: () => undefined }
  const { handlers } = createFencingFloorHandlers(ring, sources, () => Date.UTC(2026, 2, 1))
  const response = handlers['POST /v1/fencing-floor']({ query: {} })
  expect(sources.ring().localRequests).toEqual([])
  expect(await response).toMatchObject({ status: 409, body: { error: { code: 'change.refused' } } })
})

test('a command takes the override of the API', async () => {
  const agent = (await createCluster()).agent('n1')
  const change = { kind: 'drop', name: 'shop' } as const
  expect(agent.command({ kind: 'intend', change, acceptDataLoss: true })).toBeUndefined()
  expect(agent.sources.ring().localRequests).toMatchObject([{ change }])
})

test('an older standby agent holds up an upgrade only while it runs, and can be forgotten twice', async () => {
  const cluster = await createCluster({ standby: true, ephemeral: false })
  const { sources } = cluster.agent('n1')
  expect((await serveChange({ kind: 'upgrade' }, sources)).status).toBe(409)
  cluster.world.crash(cluster.world.host('web'))
  await cluster.waitFor(() => cluster.member('web').liveness === 'down')
  expect((await serveChange({ kind: 'upgrade' }, sources)).status).toBe(202)
  const forget = (node: string) => serveChange({ kind: 'forget', node }, sources)
  expect(await forget('web')).toMatchObject({ status: 202, body: { nodes: [{ name: 'web' }] } })
  expect(await forget('web')).toMatchObject({ status: 202, body: { changed: false } })
  expect((await forget('wbe')).status).toBe(404)
})

test('agreement waits for a member that is behind, but not for an agent that is too old to follow', async () => {
  const cluster = await createCluster()
  const { world } = cluster
  const report = () => createClusterReport(cluster.agent('n1').sources)
  world.sendCommand(world.host('n1'), {
    kind: 'intend',
    change: UPGRADE,
  })
  await cluster.waitFor(() => report().features === NEXT_LEVEL && report().agreed)
  expect(report().versions[1]?.nodes).toEqual(['web'])

  const { sources } = cluster.agent('n1')
  const { hostId } = world.host('n2')
  const peers = sources
    .ring()
    .peers.map((peer) => (peer.hostId === hostId ? { ...peer, digest: 'earlier' } : peer))
  expect(
    createClusterReport({ ...sources, ring: () => ({ ...sources.ring(), peers }) }).agreed,
  ).toBe(false)
})
