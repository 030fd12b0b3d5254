/**
 * All views of a cluster agree on each fact that they share. The real API serves random clusters to
 * the real commands, and each view is compared with `status`.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { Readable } from 'node:stream'
import * as v from 'valibot'
import { openApi, type Api } from '../../src/agent/api/server.ts'
import { LiveSettings } from '../../src/agent/configuration/live-settings.ts'
import { Journal } from '../../src/agent/events/journal.ts'
import { silentLog } from '../../src/agent/events/log.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { getOrCompute } from '../../src/base/collections/cache.ts'
import { Random } from '../../src/base/random.ts'
import { parseReplicationFlag } from '../../src/cli/changes/changes.ts'
import { formatOwnershipNote } from '../../src/cli/layout/ownership.ts'
import { runToExitCode } from '../../src/cli/command-outcome.ts'
import { buildProgram } from '../../src/cli/program.ts'
import { changeSchemas } from '../../src/client/api/change-schemas.ts'
import { responseSchemas, type NodeResponse } from '../../src/client/api/response-schemas.ts'
import { getRingVoters } from '../../src/cluster/record/record.ts'
import { countNodesUp } from '../../src/features/dashboard/page/panels/nodes-up.ts'
import { AgentLocks } from '../../src/features/locks/agent/locks.ts'
import { withFeatures } from '../agent/fake-sources.ts'
import { drawCluster, type Condition, type DrawnCluster } from '../cluster/random-clusters.ts'
import { NOW } from '../cluster/views.ts'
import { FakeVoters } from '../features/locks/fake-voters.ts'
import { noServices } from '../features/services/no-services.ts'
import { sample } from '../harness/soak.ts'
import { FakeContext } from './fake-context.ts'

const SEEDS = Array.from({ length: sample(1000, 60) }, (_, i) => i + 1)

const clusters = new Map<number, DrawnCluster>()

function getCluster(seed: number): DrawnCluster {
  return getOrCompute(clusters, seed, () => drawCluster(Random.from(seed)))
}

let api: Api
let cluster: DrawnCluster

beforeAll(async () => {
  const sources = withFeatures({
    view: () => cluster.view,
    ring: () => cluster.ring,
    record: () => cluster.ring.current ?? undefined,
    evidence: () => [],
    getConnectResult: () => undefined,
    readiness: () => ({ ready: true, reasons: [] }),
    journal: new Journal({ name: 'n1', hostId: 'n1' }, () => NOW, 4),
    log: silentLog,
    settings: new LiveSettings(
      { logLevel: 'info', streamThroughput: 32 },
      { logLevel: undefined, streamThroughput: undefined },
    ),
    services: noServices,
    locks: new AgentLocks(new FakeVoters()),
    externalStore: undefined,
    triggerRepair: undefined,
    lockTtl: 5000,
    streams: 2,
    traffic: () => [],
    command: () => undefined,
    addSeeds: () => undefined,
    auditOperatorAction: () => undefined,
    stop: () => undefined,
    release: '1.2.3',
    uptime: () => 1,
  })
  api = await openApi({ host: '127.0.0.1', port: 0 }, Promise.resolve(sources))
})

afterAll(() => api.close())

const context = new FakeContext()
/** Built once, because that costs more than most commands do. */
const program = buildProgram(context)

/** Runs a command against the agent or, if there is `input`, on that as its topology. */
async function run(args: readonly string[], input?: string): Promise<string> {
  for (const { chunks } of [context.out, context.err]) chunks.length = 0
  context.input = Readable.from([Buffer.from(input ?? '')])
  const source = input === undefined ? ['--api', api.address] : ['--topology', '-']
  const parse = () => program.parseAsync([...args, ...source], { from: 'user' })
  expect([await runToExitCode(parse, context), context.err.text]).toEqual([0, ''])
  return context.out.text
}

async function runJson<Schema extends v.GenericSchema>(
  schema: Schema,
  args: readonly string[],
  input?: string,
): Promise<v.InferOutput<Schema>> {
  return v.parse(schema, JSON.parse(await run([...args, '--json'], input)))
}

const assumptions = v.array(v.object({ code: v.string(), nodes: v.optional(v.array(v.string())) }))
const PlanOwnership = v.object({
  imbalance: v.number(),
  nodes: v.array(v.looseObject({ name: v.string() })),
  assumptions,
})
const PlanFailures = v.object({
  failures: changeSchemas.doctor.entries.singleFailures,
  stopped: v.object({
    stopsRingChanges: v.boolean(),
    stopsLocks: v.boolean(),
    keyspaces: v.array(v.object({ name: v.string(), levels: v.array(v.string()) })),
  }),
  down: v.array(v.string()),
})

const listNames = (nodes: readonly { name: string }[]): string[] =>
  nodes.map(({ name }) => name).sort()

/** Returns the values of the lines `NAME:VERSION:VALUE` in each block, by address. */
function parseGossipInfo(text: string): Map<string, Record<string, string | undefined>> {
  return new Map(
    text.split(/^\//m).map((block) => {
      const states = [...block.matchAll(/^ {2}([A-Z_]+):\d+:(.*)$/gm)]
      const entries = states.map(([, name = '', value]) => [name, value] as const)
      return [block.slice(0, block.indexOf('\n')), Object.fromEntries(entries)]
    }),
  )
}

const CASSANDRA_STATUS = {
  normal: 'NORMAL',
  joining: 'BOOT',
  leaving: 'LEAVING',
  moving: 'MOVING',
  left: 'LEFT',
}
const DOWN: readonly Condition[] = ['down', 'stopped', 'unseen']
const CANNOT_VOTE: readonly Condition[] = [...DOWN, 'non-voting']
const CANNOT_SERVE: readonly Condition[] = [...CANNOT_VOTE, 'store-down', 'disk-full']

const hasCondition = (hostId: string, conditions: readonly Condition[]): boolean =>
  conditions.includes(assertDefined(cluster.conditions.get(hostId), 'a condition'))

/** Whether a majority of the group is left without the members in these conditions, and `lost`. */
function hasMajority(group: readonly string[], absent: readonly Condition[], lost = ''): boolean {
  const left = group.filter((hostId) => hostId !== lost && !hasCondition(hostId, absent))
  return group.length === 0 || 2 * left.length > group.length
}

describe.each(SEEDS)('in the cluster of seed %i', (seed) => {
  let status: v.InferOutput<typeof responseSchemas.status>
  /** The nodes that have not left. */
  let present: NodeResponse[]
  let owners: NodeResponse[]
  let ringJson: string
  let doctor: v.InferOutput<typeof changeSchemas.doctor>
  /** Undefined in a cluster without a ring record. */
  let planFailures: v.InferOutput<typeof PlanFailures> | undefined

  beforeAll(async () => {
    cluster = getCluster(seed)
    status = await runJson(responseSchemas.status, ['status'])
    present = status.nodes.filter(({ state }) => state !== 'left')
    owners = present.filter(({ owns }) => (owns ?? 0) > 0)
    ringJson = await run(['ring', '--json'])
    doctor = await runJson(changeSchemas.doctor, ['doctor'])
    if (status.epoch !== null) planFailures = await runJson(PlanFailures, ['plan', 'failures'])
  })

  test('status says so if its shares rest on assumed factors or tokens', () => {
    const note = formatOwnershipNote(status).join(' ')
    expect([note.includes('assumed'), note.includes('tokens')]).toEqual([
      (cluster.ring.current?.record.keyspaces ?? []).length === 0,
      cluster.ring.current === null,
    ])
  })

  test('ring describes every node as status does', () => {
    const ring = v.parse(responseSchemas.ring, JSON.parse(ringJson))
    const withoutTokens = ({ tokens: _, since: _since, api: _api, ...rest }: NodeResponse) => rest
    expect(ring.nodes).toMatchObject(present.map(withoutTokens))
    expect(ring.ownershipBasis).toEqual(status.ownershipBasis)
    if (status.epoch !== null)
      expect(ring.nodes.map(({ tokens }) => tokens.length)).toEqual(present.map((it) => it.tokens))
  })

  test('info, the metrics and the dashboard count the nodes of status', async () => {
    const count = (liveness: string) => present.filter((it) => it.liveness === liveness).length
    const gossipOnly = cluster.view.members.filter(({ role }) => role === 'gossip-only').length
    const members = { up: count('up') + gossipOnly, suspect: count('suspect'), down: count('down') }
    const self = status.nodes.find(({ name }) => name === 'n1')
    const { dc, rack, tokens, load } = assertDefined(self, 'the observer')
    const info = await runJson(responseSchemas.info, ['info'])
    expect(info).toMatchObject({ dc, rack, tokens, load, members, epoch: status.epoch })

    const metrics = await (await fetch(`http://${api.address}/metrics`)).text()
    const samples = [...metrics.matchAll(/^murmur_members\{liveness="(\w+)"\} (\d+)$/gm)]
    expect(Object.fromEntries(samples.map(([, key, value]) => [key, Number(value)]))).toEqual({
      ...members,
      gone: status.nodes.length - present.length,
    })
    const storesDown = present.filter(({ hostId }) => hasCondition(hostId, ['store-down'])).length
    expect(countNodesUp(status.nodes)).toEqual({ up: count('up') - storesDown, of: present.length })
  })

  test('gossipinfo has the state, location and load of status, in Cassandra’s terms', async () => {
    const blocks = parseGossipInfo(await run(['gossipinfo']))
    for (const { hostId, address, state, dc, rack, load } of status.nodes) {
      if (hasCondition(hostId, ['unseen'])) continue
      const isStopped = state !== 'left' && hasCondition(hostId, ['stopped'])
      const { STATUS, DC, RACK, LOAD } = blocks.get(address) ?? {}
      expect({ STATUS, DC, RACK, LOAD }).toEqual({
        STATUS: isStopped ? 'shutdown,true' : CASSANDRA_STATUS[state],
        DC: dc,
        RACK: rack,
        LOAD: load?.toString(),
      })
    }
  })

  test('describecluster, doctor and plan name the ring members that status shows as down', async () => {
    const members = cluster.ring.current?.record.members ?? []
    const isMember = ({ hostId }: NodeResponse) => members.some((it) => it.hostId === hostId)
    const down = present.filter(({ liveness }) => liveness === 'down')
    const expected = listNames(down.filter(isMember))
    const description = await runJson(changeSchemas.cluster, ['describecluster'])
    expect(description).toMatchObject({ epoch: status.epoch, members: members.length })
    expect(description.unreachable.toSorted()).toEqual(expected)
    const reported = doctor.findings.filter(({ code }) => code === 'node.down')
    expect(reported.map(({ node = '' }) => node).sort()).toEqual(expected)
    if (planFailures === undefined) return
    expect(planFailures.down.toSorted()).toEqual(
      listNames(down.filter((it) => it.state !== 'joining')),
    )
  })

  test('plan has the shares of status, from the agent and from the JSON of ring', async () => {
    if (cluster.ring.awaitsRecord === true) {
      // An agent that has yet to join knows no shares.
      expect(present.filter(({ owns, ownership }) => (owns ?? ownership) !== null)).toEqual([])
      return
    }
    const expected = owners.map(({ name, dc, rack, owns, ownership }) => ({
      ...{ name, dc, rack },
      primary: expect.closeTo(owns ?? NaN, 9),
      effective: expect.closeTo(ownership ?? NaN, 9),
    }))
    for (const input of [undefined, ringJson]) {
      const plan = await runJson(PlanOwnership, ['plan', 'ownership'], input)
      expect(listNames(plan.nodes)).toEqual(listNames(owners))
      for (const node of expected)
        expect(plan.nodes.find(({ name }) => name === node.name)).toMatchObject(node)
      const find = (code: string) => plan.assumptions.find((each) => each.code === code)
      const joining = present.filter((it) => it.state === 'joining' && !owners.includes(it))
      expect({
        joining: find('nodes.joining')?.nodes?.toSorted() ?? [],
        isFactorAssumed: find('replication.assumed') !== undefined,
        areTokensAssumed: find('tokens.provisional') !== undefined,
      }).toEqual({
        joining: listNames(joining),
        isFactorAssumed: status.ownershipBasis?.factors.some(({ assumed }) => assumed),
        areTokensAssumed: status.epoch === null,
      })
    }
  })

  test('plan reads the same states from the tables of status and ring', async () => {
    if (status.epoch === null) return
    const members = present.filter(({ state }) => state !== 'joining')
    for (const [command, listed] of [
      ['status', members],
      ['ring', owners],
    ] as const) {
      const table = await run([command, '-r'])
      const { down } = await runJson(PlanFailures, ['plan', 'failures'], table)
      expect(down.toSorted()).toEqual(listNames(listed.filter((it) => it.liveness === 'down')))
      const plan = await runJson(PlanOwnership, ['plan', 'ownership'], table)
      const lacksTokens = plan.assumptions.some(({ code }) => code === 'tokens.unknown')
      expect([listNames(plan.nodes), lacksTokens]).toEqual([
        listNames(owners),
        command === 'status',
      ])
    }
  })

  test('plan and doctor name the failures that would leave a quorum short', async () => {
    const record = cluster.ring.current?.record
    if (record === undefined) return
    const plan = assertDefined(planFailures, 'a plan')
    if (record.keyspaces.length > 0) expect(plan.failures).toEqual(doctor.singleFailures)

    const ringVoters = getRingVoters(record).map(({ hostId }) => hostId)
    const lockVoters = record.locks?.voters ?? []
    // The loss of a datacenter's only node is reported as the loss of that datacenter.
    const cases = [
      { lost: '', effect: plan.stopped },
      ...owners.map(({ hostId, name, dc }) => {
        const isAlone = present.every(
          (it) => it.hostId === hostId || it.dc !== dc || it.state === 'joining',
        )
        const effect = plan.failures.find((failure) => failure.name === (isAlone ? dc : name))
        return { lost: hostId, effect }
      }),
    ].filter(({ lost }) => lost === '' || present.filter((it) => it.state !== 'joining').length > 1)
    const isShort = (group: readonly string[], absent: readonly Condition[], lost: string) =>
      (lost === '' || group.includes(lost)) && !hasMajority(group, absent, lost)
    for (const { lost, effect } of cases)
      expect([lost, effect?.stopsRingChanges ?? false, effect?.stopsLocks ?? false]).toEqual([
        lost,
        isShort(ringVoters, CANNOT_VOTE, lost),
        isShort(lockVoters, CANNOT_VOTE, lost),
      ])
    for (const { name } of record.keyspaces) {
      const { ranges } = await runJson(responseSchemas.ranges, ['describering', name])
      for (const { lost, effect } of cases) {
        const levels = effect?.keyspaces.find((keyspace) => keyspace.name === name)?.levels ?? []
        expect([name, lost, levels.includes('QUORUM')]).toEqual([
          name,
          lost,
          ranges.some(({ replicas }) => isShort(replicas, CANNOT_SERVE, lost)),
        ])
      }
    }
  })
})

test('the seeds cover every state of a node and every condition', async () => {
  const seen = new Set<string>()
  for (const seed of SEEDS) {
    cluster = getCluster(seed)
    if (cluster.ring.awaitsRecord === true) seen.add('awaits the record')
    for (const condition of cluster.conditions.values()) seen.add(condition)
    for (const { state } of (await runJson(responseSchemas.status, ['status'])).nodes)
      seen.add(state)
  }
  const conditions = [...CANNOT_SERVE, 'healthy', 'suspect', 'misconfigured', 'awaits the record']
  expect([...seen].sort()).toEqual([...Object.keys(CASSANDRA_STATUS), ...conditions].sort())
})

test('--replication can name a datacenter with = in its name, and a missing comma is still an error', async () => {
  const isSuitable = ({ ring }: DrawnCluster) =>
    ring.current?.record.members.some(({ dc }) => dc === 'a=b') === true
  const drawn = SEEDS.map(getCluster).find(isSuitable)
  cluster = assertDefined(drawn, 'a cluster with that datacenter')
  const ring = await runJson(responseSchemas.ring, ['ring', 'other', '--replication', 'a=b=1'])
  expect(ring.ownershipBasis?.factors).toMatchObject([{ dc: 'a=b', replicas: 1 }])
  const parse = (text: string) =>
    parseReplicationFlag(text, { api: api.address }, new FakeContext())
  expect(await parse('a=b=2')).toEqual({ 'a=b': '2' })
  await expect(parse('a=2b=2')).rejects.toMatchObject({ exitCode: 2 })
})
