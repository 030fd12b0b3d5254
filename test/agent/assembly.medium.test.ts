/**
 * The behaviour that each connection of the agent's assembly brings about, in simulated agents.
 * `npm run soak -- wiring` checks that one of these tests fails without each statement.
 */
import { expect, jest, test } from '@jest/globals'
import { getMemberApiAddress } from '../../src/agent/api/api-metadata.ts'
import { findMemberSettings } from '../../src/agent/configuration/uniform-settings.ts'
import type { EmittedEvent } from '../../src/agent/events/event-types.ts'
import { silentLog } from '../../src/agent/events/log.ts'
import { OperatorError } from '../../src/agent/failure.ts'
import type { Feature, FeatureState } from '../../src/agent/feature.ts'
import { deferred } from '../../src/agent/system/deferred.ts'
import {
  BUILD_METADATA_KEY,
  findMetadataValue,
  SCHEME_METADATA_KEY,
  SETTINGS_METADATA_KEY,
  VOTES_METADATA_KEY,
} from '../../src/base/metadata-keys.ts'
import { createMovesReport } from '../../src/agent/api/responses/moves-report.ts'
import { findBuild } from '../../src/reports/build-info.ts'
import { createFinding } from '../../src/reports/finding.ts'
import { hasReported } from '../../src/reports/metadata/findings-metadata.ts'
import { collectVotes } from '../../src/reports/metadata/vote-metadata.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { AssembledRing } from '../features/kv/agent/assembled-ring.ts'
import { AssembledCluster } from './assembled-cluster.ts'

const SETTING_CHANGE = { kind: 'configure', name: 'app.color', value: 'blue' } as const
const TOO_LARGE = new Uint8Array(1_000_000)

/** Settles like the promise if that has settled already, and otherwise resolves to 'pending'. */
function peek(promise: Promise<unknown>): Promise<unknown> {
  return Promise.race([promise, Promise.resolve('pending')])
}

test('a peer learns the API address, the scheme, the build and the settings of an agent', async () => {
  const api = { address: '0.0.0.0:8443', certificate: { expiresAt: 0 } }
  const cluster = await AssembledCluster.form(2, { api, profile: 'wan' })
  await cluster.world.runAsync(2000)
  const member = cluster.member('n2')
  expect(getMemberApiAddress(member)).toBe(member.address.replace('7946', '8443'))
  expect(String(Buffer.from(findMetadataValue(member.facts, SCHEME_METADATA_KEY) ?? []))).toBe(
    'https',
  )
  expect(findBuild(member)).toMatchObject({ version: '1.0.0' })
  expect(findMemberSettings(member)?.profile).toBe('wan')
})

test('a member is reached at its internal address, and over new connections once it is up again', async () => {
  const cluster = await AssembledCluster.form(2, { internalAddress: '192.168.0.2:7946' })
  const { world } = cluster
  const { address } = world.host('n2')
  const { routes, retirements } = cluster.agent('n1').platform
  expect(routes.get(address)).toBe('192.168.0.2:7946')

  world.crash(world.host('n2'))
  retirements.clear()
  cluster.start('n2')
  await cluster.waitFor(() => retirements.has(address))
  expect([...retirements.keys()]).toEqual([address])
})

test('a link that drops large packets is reported, and prevents a safe stop', async () => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  await world.runAsync(30_000)
  const checkStop = async (): Promise<string[]> => {
    let codes: string[] | undefined
    const agent = cluster.agent('n1')
    void agent
      .call(() => agent.safeStop.check())
      .then((found) => (codes = found.map(({ code }) => code)))
    await cluster.waitFor(() => codes !== undefined)
    return codes ?? []
  }
  expect(await checkStop()).toEqual([])
  for (const [name, way] of [
    ['n2', 'in'],
    ['n3', 'out'],
  ] as const) {
    const { rpc } = cluster.agent('n1').process
    const { address } = world.host(name)
    rpc.openPath = (peer) => (each, bytes) => peer !== address || each !== way || bytes <= 1420
    expect(await checkStop()).toContain('ring.frozen')
    const { evidence } = await cluster.waitForFinding('n1', 'tcp.blocked')
    expect(evidence).toMatchObject({ links: [{ name, address, connection: 'silent' }] })
    rpc.openPath = () => () => true
    await cluster.waitFor(() => cluster.listFindingCodes('n1').length === 0)
  }
  expect(cluster.agent('n1').log.levels).toEqual(['warn', 'warn'])
})

test('a feature is started before the node, and receives the lock events that the journal omits', async () => {
  const cluster = await AssembledCluster.form(1)
  const agent = cluster.agent('n1')
  const { calls } = agent
  agent.submitCommand({ kind: 'lock.look', query: 1, name: 'a' })
  await cluster.waitFor(() => calls.some((kind) => kind.startsWith('lock.')))
  const order = ['connect', 'start', 'gossip.started', 'ring.changed']
  expect(calls.filter((call) => order.includes(call))).toEqual(order)
  expect([...agent.journal.counts.keys()].filter((kind) => kind.startsWith('lock.'))).toEqual([])
})

test('an agent does not start if two features add the same member to it', async () => {
  const cluster = new AssembledCluster(1)
  const agent = cluster.start('n1', { features: [{ open: () => ({ facade: { recorded: 1 } }) }] })
  await expect(agent.started).rejects.toThrow('agent.recorded')
})

test('the uptime does not include the time that the features took to open', async () => {
  const cluster = new AssembledCluster(1)
  const opened = deferred<FeatureState>()
  const agent = cluster.start('n1', { features: [{ open: () => opened.promise }] })
  await cluster.world.runAsync(5000)
  agent.call(() => opened.resolve({}))
  await cluster.world.runAsync(2000)
  expect(agent.sources.uptime()).toBeCloseTo(2)
})

test('the owner of a key has the URL that a feature knows for it', async () => {
  const url = 'http://10.0.0.1:3000'
  const feature: Feature = {
    open: ({ node }) => ({ getMemberUrl: (hostId) => (hostId === node.self ? url : undefined) }),
  }
  const cluster = await AssembledCluster.form(1, { features: [feature] })
  expect(cluster.agent('n1').owners.findOwners('cart')).toMatchObject([{ name: 'n1', url }])
})

test('an agent without a log emits a warning of the process instead', async () => {
  const agent = (await AssembledCluster.form(1, { log: silentLog })).agent('n1')
  const emitWarning = jest.spyOn(process, 'emitWarning').mockReturnValue()
  try {
    agent.warn('slow')
    expect(emitWarning.mock.calls).toEqual([['slow', { type: 'MurmurationWarning' }]])
  } finally {
    emitWarning.mockRestore()
  }
})

test('an ephemeral agent has joined once it is in the ring', async () => {
  const cluster = new AssembledCluster(2)
  const agent = cluster.start('n1', { ephemeral: true })
  await cluster.world.runAsync(1000)
  expect(await peek(agent.joined)).toBe('pending')
  cluster.start('n2', { ephemeral: true })
  await cluster.waitForRing(2)
  expect(await peek(agent.joined)).toBeUndefined()
})

test('a rejected command returns its reason, and an application cannot set a reserved key', async () => {
  const agent = (await AssembledCluster.form(1)).agent('n1')
  const publish = (key: string, value: Uint8Array) => agent.command({ kind: 'publish', key, value })
  expect(publish('color', new Uint8Array(1))).toBeUndefined()
  expect(publish('color', TOO_LARGE)).toEqual(expect.any(String))
  expect(publish(BUILD_METADATA_KEY, new Uint8Array(1))).toEqual(expect.any(String))
  expect(agent.sources.command({ kind: 'publish', key: 'color', value: TOO_LARGE })).toMatchObject({
    kind: 'command.refused',
  })
  expect(agent.publish(SETTINGS_METADATA_KEY, TOO_LARGE)).toEqual(expect.any(String))
})

test('subscribers and the log get the same events, with the wall time', async () => {
  const cluster = await AssembledCluster.form(1)
  const agent = cluster.agent('n1')
  const { log, node } = agent
  const events: EmittedEvent[] = []
  agent.subscribe((entry) => events.push(entry))
  log.events.length = 0
  log.reportGap?.(7)
  const time = new Date(agent.clock.wall()).toISOString()
  expect(events).toMatchObject([
    { event: 'log.dropped', hostId: node.self, time, details: { lines: 7 } },
  ])
  expect(log.events).toEqual(events)
})

test('ring.changed names a range movement when it starts and when it ends', async () => {
  const cluster = await AssembledCluster.form(1, { kv: true })
  const agent = cluster.agent('n1')
  const replication = networkTopologyStrategy({ dc1: 1 })
  agent.command({ kind: 'intend', change: { kind: 'create', name: 'ks', replication } })
  await cluster.world.runAsync(1000)
  const getMoves = () => agent.node.record?.record.moves.map(({ id }) => id) ?? []
  const getNamed = () =>
    agent.log.events.findLast(({ event }) => event === 'ring.changed')?.details['moves']
  // The joiner has no data plane that streams, so its movement lasts until it is cancelled.
  cluster.start('n2', { expect: 0, kv: true })
  await cluster.waitFor(() => getMoves().length > 0)
  const [id = ''] = getMoves()
  expect(getNamed()).toEqual([id])

  agent.command({ kind: 'intend', change: { kind: 'cancel', move: id } })
  await cluster.waitFor(() => getMoves().length === 0)
  expect(getNamed()).toEqual([id])
})

test('a peer learns how the voters voted', async () => {
  const cluster = await AssembledCluster.form(2)
  const agent = cluster.agent('n1')
  agent.command({ kind: 'intend', change: SETTING_CHANGE })
  await cluster.world.runAsync(5000)
  const votes = collectVotes(
    agent.node.ringView().history,
    agent.node.view(cluster.world.now).members,
  )
  expect(votes.at(-1)?.acceptedBy.toSorted()).toEqual(['n1', 'n2'])
})

test('a voter reports the requests that it knew when it voted, and who agreed on them', async () => {
  const cluster = await AssembledCluster.form(3)
  cluster.agent('n1').command({ kind: 'intend', change: SETTING_CHANGE })
  await cluster.world.runAsync(5000)
  expect(createMovesReport(cluster.agent('n2').sources).votes.at(-1)).toMatchObject({
    requests: [{ what: 'configure app.color', by: 'n1' }],
    views: { agreeing: 3, voters: 3 },
  })
})

test('a request that arrives between the two votes of a voter does not change its report', async () => {
  const cluster = await AssembledCluster.form(3)
  const voter = cluster.agent('n2')
  const epoch = (voter.node.record?.record.epoch ?? 0) + 1
  cluster.agent('n1').command({ kind: 'intend', change: SETTING_CHANGE })
  const hasVerified = () => voter.sources.getKnownRequests(epoch) !== undefined
  await cluster.world.runAsyncUntil(hasVerified, 5000, 0.1)
  voter.command({ kind: 'intend', change: { ...SETTING_CHANGE, name: 'app.size' } })
  await cluster.world.runAsync(5000)
  expect(createMovesReport(voter.sources).votes.find((it) => it.epoch === epoch)).toMatchObject({
    acceptedBy: expect.arrayContaining(['n2']),
    views: { agreeing: 3, voters: 3 },
  })
})

test('the voters of a ring with a committee do not gossip their votes', async () => {
  const names = ['n1', 'n2', 'n3', 'n4']
  const ring = await AssembledRing.start({
    nodes: names.map((name) => ({ name, dc: 'dc1', rack: 'rack1', startAt: 0 })),
    initialSize: names.length,
    thresholds: { membersWithoutCommittee: 3, committeeSize: 3 },
  })
  ring.call('n1', (agent) => agent.command({ kind: 'intend', change: SETTING_CHANGE }))
  await ring.until(
    () => ring.checks.newest?.config.some(({ name }) => name === SETTING_CHANGE.name) === true,
  )
  expect(names.filter((name) => ring.metadata(name, VOTES_METADATA_KEY) !== undefined)).toEqual([])
})

test('an agent that is paused three times reports node.stalled', async () => {
  const cluster = await AssembledCluster.form(2)
  for (let i = 0; i < 3; i++) {
    cluster.world.stall(cluster.world.host('n2'), 2500)
    await cluster.world.runAsync(3000)
  }
  expect((await cluster.waitForFinding('n2', 'node.stalled')).evidence).toMatchObject({ pauses: 3 })
})

test('peers see that an agent is paused for most of a minute, until it has recovered', async () => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  const listNodes = () => world.host('n1').node?.status(world.now).nodes ?? []
  const listStalled = () => listNodes().flatMap(({ name, stalled }) => (stalled ? name : []))
  for (let i = 0; i < 200; i++) {
    world.stall(world.host('n2'), 300)
    await world.runAsync(360)
  }
  expect(listStalled()).toEqual(['n2'])
  expect(await cluster.waitForFinding('n2', 'node.stalled')).toMatchObject({
    grave: false,
    evidence: { pausedShare: expect.any(Number) },
  })
  const getRtt = (name: string) => listNodes().find((node) => node.name === name)?.rtt
  expect(getRtt('n2')).toBeGreaterThan(getRtt('n3') ?? Infinity)
  await world.runAsync(120_000)
  expect(listStalled()).toEqual([])
})

test.each(['runs', 'starts'])(
  'the node learns that the wall clock was set while it %s',
  async (phase) => {
    const cluster = await AssembledCluster.form(1)
    const { world } = cluster
    if (phase === 'starts') {
      world.crash(world.host('n1'))
      cluster.start('n1')
    }
    const agent = cluster.agent('n1')
    world.setClock(world.host('n1'), 3_600_000)
    await world.runAsync(1500)
    expect(Math.abs(agent.node.time(agent.process.now) - agent.clock.wall())).toBeLessThan(5)
  },
)

test('a failing log file is reported until it works again', async () => {
  const cluster = await AssembledCluster.form(1)
  const { log } = cluster.agent('n1')
  log.reportProblem?.({ action: 'write', path: 'agent.log', error: 'disk full' })
  await cluster.waitForFinding('n1', 'log.unwritable')
  log.reportProblem?.(undefined)
  await cluster.world.runAsync(1000)
  expect(cluster.listFindingCodes('n1')).toEqual([])
})

/** Makes n2 write its vote on a ring change to a disk in the given state. */
async function voteWithDisk(diskMode: 'fails' | 'hangs', isStateLost = false) {
  const cluster = await AssembledCluster.form(3)
  const agent = cluster.agent('n2')
  const { platform } = agent
  platform.writeFailure = { ...platform.writeFailure, isStateLost }
  cluster.world.host('n2').diskMode = diskMode
  agent.command({ kind: 'intend', change: SETTING_CHANGE })
  return cluster
}

test('a failed write is logged, and reported in the same step and until the disk works again', async () => {
  const cluster = await voteWithDisk('fails')
  const agent = cluster.agent('n2')
  await cluster.waitFor(() => agent.calls.includes('store.failed'))
  const self = agent.node.view(cluster.world.now).members.find((member) => member.self)
  expect(self && hasReported(self, 'disk.failing')).toBe(true)
  expect(agent.log.levels).toContain('error')

  cluster.world.host('n2').diskMode = 'works'
  await cluster.waitFor(() => agent.findings.get('disk.failing') === undefined)
})

test('a write that shows a loss of state is reported as state.lost', async () => {
  const cluster = await voteWithDisk('fails', true)
  expect((await cluster.waitForFinding('n2', 'state.lost')).evidence).toEqual({ isCertain: true })
})

test('a disk that hangs is logged and reported', async () => {
  const cluster = await voteWithDisk('hangs')
  await cluster.waitForFinding('n2', 'disk.failing')
  expect(cluster.agent('n2').log.levels).toEqual(['error'])
})

test('a replica whose disk stays unconfirmed reports it', async () => {
  const cluster = await AssembledCluster.form(1)
  cluster.agent('n1').rows = 'unconfirmed'
  await cluster.world.runAsync(11_000)
  expect(cluster.listFindingCodes('n1')).toEqual(['rows.unconfirmed'])
  expect(cluster.agent('n1').sources.readiness().warnings).toMatchObject([
    { code: 'rows.unconfirmed' },
  ])
})

test('an agent whose join is rejected reports node.outside', async () => {
  const cluster = await AssembledCluster.form(1)
  cluster.start('n2', { expect: 0, replace: 'nobody' })
  await cluster.world.runAsync(1000)
  const { evidence } = await cluster.waitForFinding('n2', 'node.outside')
  expect(evidence).toMatchObject({ reason: 'rejected' })
})

test('a ring change clears node.outside on a member, and builds no view of all members', async () => {
  const cluster = await AssembledCluster.form(1)
  const agent = cluster.agent('n1')
  const { findings } = agent
  findings.report(createFinding('node.outside', { reason: 'rejected', detail: 'no room' }))
  agent.command({ kind: 'intend', change: SETTING_CHANGE })
  const view = jest.spyOn(agent.node, 'view')
  await cluster.waitFor(() => findings.get('node.outside') === undefined)
  expect(view).not.toHaveBeenCalled()
})

test('advice to start an agent names the current members as seeds, in events and in findings', async () => {
  const cluster = await AssembledCluster.form(1)
  const agent = cluster.agent('n1')
  const { platform, log } = agent
  const listAddresses = () => cluster.world.hosts.map(({ address }) => address)
  const steps = [{ do: 'join' } as const]
  const event = { kind: 'ring.refused', wish: 'found', reason: 'too large', steps } as const
  platform.perform([{ kind: 'event', event }])
  expect(JSON.stringify(log.events.at(-1)?.details)).toContain(listAddresses().join())

  agent.findings.report(createFinding('rows.old-disk', {}, steps))
  await cluster.waitForFinding('n1', 'rows.old-disk')
  cluster.start('n2', { expect: 0 })
  await cluster.waitForRing(2)
  await cluster.world.runAsync(1000)
  const finding = await cluster.waitForFinding('n1', 'rows.old-disk')
  expect(finding.steps).toMatchObject([{ do: 'join', seeds: listAddresses() }])
})

test('of three agents, one may stop safely, and no second while the first is stopping', async () => {
  const cluster = await AssembledCluster.form(3)
  await cluster.world.runAsync(20_000)
  const verdicts: boolean[] = []
  for (const [index, name] of ['n1', 'n2'].entries()) {
    void cluster
      .agent(name)
      .requestSafeStop()
      .then((isApproved) => verdicts.push(isApproved))
    await cluster.waitFor(() => verdicts.length > index)
  }
  expect(verdicts).toEqual([true, false])
})

test('a drain takes a feature through the steps of a stop, and then the process ends', async () => {
  const cluster = await AssembledCluster.form(2)
  const agent = cluster.agent('n2')
  expect(agent).toHaveProperty('recorded', true)
  const stopLookups = jest.spyOn(agent.surroundings, 'stopLookups')
  agent.call(() => agent.sources.stop('drain'))
  expect(agent.sources.readiness().reasons).toMatchObject([{ code: 'stopping' }])
  await cluster.waitFor(() => !cluster.world.host('n2').hasProcess)
  const order = ['withdraw', 'handOver', 'drain', 'self.left', 'finish']
  expect(agent.calls.filter((call) => order.includes(call))).toEqual(order)
  expect(stopLookups).toHaveBeenCalledTimes(1)
  expect(agent.log.events.at(-1)?.event).toBe('agent.stopped')
  expect(cluster.member('n2').liveness).not.toBe('up')
})

test('a decommissioned agent stops by itself', async () => {
  const cluster = await AssembledCluster.form(3)
  const agent = cluster.agent('n3')
  agent.command({ kind: 'intend', change: { kind: 'leave', hostId: agent.node.self, force: true } })
  await cluster.waitFor(() => !cluster.world.host('n3').hasProcess)
  await expect(agent.ended).resolves.toBeUndefined()
})

test('an agent that cannot store its generation stops with an error', async () => {
  const cluster = new AssembledCluster(1)
  const host = cluster.world.add('n1')
  host.diskMode = 'fails'
  const agent = cluster.start('n1')
  await cluster.waitFor(() => !host.hasProcess)
  await expect(agent.ended).rejects.toBeInstanceOf(OperatorError)
  await expect(peek(agent.joined)).rejects.toBeInstanceOf(OperatorError)
})

test('an agent is not ready until its seed responds, and says why it has no ring', async () => {
  const cluster = new AssembledCluster(2)
  cluster.world.add('n2')
  const agent = cluster.start('n1')
  await cluster.world.runAsync(6000)
  expect(agent.sources.readiness().reasons).toMatchObject([{ code: 'seed.silent' }])
  expect(agent.log.levels).toContain('info')

  cluster.start('n2')
  await cluster.waitForRing(2)
  cluster.world.crash(cluster.world.host('n2'))
  await cluster.waitFor(() => cluster.member('n2').liveness === 'down')
  expect(agent.sources.readiness()).toEqual({ ready: true, reasons: [] })
})

test('a drain finishes the requests to the API before its peers learn of it', async () => {
  const requests = deferred<undefined>()
  const cluster = await AssembledCluster.form(2, { api: { drain: () => requests.promise } })
  const agent = cluster.agent('n2')
  agent.call(() => agent.sources.stop('drain'))
  await cluster.world.runAsync(3000)
  expect(cluster.member('n2').liveness).toBe('up')
  agent.call(() => requests.resolve(undefined))
  await cluster.waitFor(() => !cluster.world.host('n2').hasProcess)
})

test('with uniqueName, an agent that lost its disk and its address replaces its namesake', async () => {
  const cluster = await AssembledCluster.form(3)
  const { world } = cluster
  const host = world.host('n3')
  const { hostId } = host
  world.crash(host)
  world.loseDisk(host)
  world.move(host, '10.9.0.3:7946')
  cluster.start('n3', { expect: 0, uniqueName: true })
  const listBans = () => cluster.agent('n1').node.record?.record.banned ?? []
  await world.runAsyncUntil(() => listBans().length > 0, 300_000, 1000)
  expect(listBans()).toMatchObject([{ hostId, as: 'replaced' }])
})
