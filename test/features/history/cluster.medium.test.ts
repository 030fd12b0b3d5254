/** Tests `murmur history` and `murmur convergence` with real agents. */
import { afterEach, expect, test } from '@jest/globals'
import { existsSync, mkdirSync, readFileSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as v from 'valibot'
import type { AgentCore } from '../../../src/agent/agent-interface.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import type { Feature, Host } from '../../../src/agent/feature.ts'
import { startAgent } from '../../../src/agent/start.ts'
import { assertDefined, at } from '../../../src/base/assert.ts'
import { decodeBytes, encodeToBytes } from '../../../src/base/wire/codec.ts'
import { runCli } from '../../../src/cli/run.ts'
import { historySchemas } from '../../../src/client/api/history-schemas.ts'
import { responseSchemas } from '../../../src/client/api/response-schemas.ts'
import type { Agent } from '../../../src/compose/agent.ts'
import { TOTAL_BUDGET_BYTES } from '../../../src/features/history/agent/history-replies.ts'
import { LocalHistory } from '../../../src/features/history/agent/local-history.ts'
import * as messages from '../../../src/features/history/agent/messages.ts'
import { formatEntry, parseEntry, splitLines } from '../../../src/features/history/core/entry.ts'
import { feature as history } from '../../../src/features/history/index.ts'
import { FEATURES } from '../../../src/features/list.ts'
import { createMembership } from '../../../src/entry/gossip.ts'
import { createFinding } from '../../../src/reports/finding.ts'
import { setUpAgentFixture } from '../../agent/agent-fixture.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { until } from '../../harness/until.ts'

/** No pause of the machine that runs the test makes a down. */
const SETTINGS = { api: '127.0.0.1:0', encryption: 'off', phiAcceptablePause: 60_000 }
const DAY_MS = 86_400_000
const variants: AgentCore[] = []
afterEach(() => Promise.all(variants.splice(0).map((agent) => agent.stop('now'))))
const { base, start } = setUpAgentFixture({ ...SETTINGS, minFreeDisk: 0, proposerDelay: 100 })
const Probes = v.object({ probes: v.array(historySchemas.convergence) })

async function murmur(agent: Agent, ...args: string[]) {
  const context = new FakeContext()
  context.time = Date.now()
  const code = await runCli([...args, '--api', agent.api], context)
  return { code, out: context.out.text }
}

async function readHistory(agent: Agent, ...args: string[]) {
  const { out } = await murmur(agent, 'history', ...args, '--json')
  return v.parse(historySchemas.history, JSON.parse(out))
}

async function probe(agent: Agent, ...args: string[]) {
  const { code, out } = await murmur(agent, 'convergence', ...args, '--json')
  return { code, ...v.parse(Probes, JSON.parse(out)) }
}

const countUp = (agent: Agent) => agent.members().filter(({ liveness }) => liveness === 'up').length

const untilRing = (...agents: Agent[]) =>
  until(() => agents.every(({ node }) => node.status(0).epoch !== null))

async function startThree(settings = {}): Promise<[Agent, Agent, Agent]> {
  const n1 = await start('n1', settings)
  const joining = { ...settings, seeds: [n1.address] }
  const agents = [n1, await start('n2', joining), await start('n3', joining)] as const
  await until(() => agents.every((agent) => countUp(agent) === 3))
  return [...agents]
}

/** Starts an agent whose feature `history` is replaced, or absent as in an older version. */
async function startVariant(seed: Agent, variant: Feature | undefined, settings = {}) {
  const entries = [
    ...FEATURES.filter(({ name }) => name === 'channels'),
    ...(variant ? [{ name: 'history', load: () => Promise.resolve({ feature: variant }) }] : []),
  ]
  const own = { name: 'odd', bind: '127.0.0.1:0', dataDir: join(base, 'odd'), api: 'off' }
  const configuration = configurationOf({ ...SETTINGS, ...own, ...settings, seeds: [seed.address] })
  const agent = await startAgent(entries, configuration, {})
  variants.push(agent)
  await until(() =>
    seed.node.view(seed.now()).members.some(({ hostId }) => hostId === agent.hostId),
  )
}

/** Starts an agent that sends its own probe reports with a change. */
function startReporter(
  origin: Agent,
  getChange: () => Partial<messages.ProbeReport>,
  settings = {},
) {
  return startVariant(
    origin,
    {
      async open(host) {
        const state = assertDefined(await history.open?.(host), 'a state')
        const answer = () => {
          const own = state.receiver.report(origin.hostId, '')
          const report = { ...own, ageMicros: 0, ...getChange() }
          return Promise.resolve(encodeToBytes(messages.probeResponse, report, 1000))
        }
        return { start: () => at(host.features.states, 0).peerRpc?.serve('history', { answer }) }
      },
    },
    settings,
  )
}

test('an outage and its cause outlast a restart of all agents', async () => {
  const [n1, n2, first] = await startThree()
  const since = new Date(Date.now() + 1).toISOString()
  await until(() => Date.now() > Date.parse(since))
  // A stop waits only briefly for the disk, so a busy machine can lose the last entries of a run.
  const untilWritten = (name: string, topic: string, event: string) =>
    until(() => {
      const path = join(base, name, 'history', topic)
      const lines = existsSync(path) ? splitLines(readFileSync(path, 'utf8')) : []
      const entries = lines.flatMap((line) => parseEntry(line) ?? [])
      return entries.some((it) => it.event === event && it.time >= Date.parse(since))
    })
  await first.stop('drain')
  await until(() => countUp(n1) === 2 && countUp(n2) === 2)
  expect((await readHistory(n1)).missing).toMatchObject([{ name: 'n3', code: 'down' }])
  const n3 = await start('n3', { bind: first.address, seeds: [n1.address] })
  await until(() => [n1, n2, n3].every((agent) => countUp(agent) === 3))
  const end = new Date().toISOString()
  await untilWritten('n3', 'runs', 'agent.ready')
  for (const name of ['n1', 'n2']) await untilWritten(name, 'members', 'member.up')
  await Promise.all([n1, n2, n3].map((agent) => agent.stop('now')))

  const [restarted] = await startThree()
  const { items, agents, late } = await readHistory(
    restarted,
    'n3',
    '--since',
    since,
    '--until',
    end,
  )
  expect({ agents, late }).toEqual({ agents: 3, late: [] })
  expect(items.filter(({ event }) => /^member.(up|down)/.test(event))).toMatchObject([
    { event: 'member.down', detail: 'stop', agents: 2, own: [{ event: 'agent.stopping' }] },
    { event: 'member.up', agents: 2, own: [{ event: 'agent.ready' }] },
  ])
  expect(new Set(items.map(({ node }) => node))).toEqual(new Set(['n3']))
  expect((await readHistory(restarted, '--since', '1d')).late).toHaveLength(3)
  expect((await murmur(restarted, 'history', 'n3')).code).toBe(0)
  expect((await murmur(restarted, 'history', 'nobody')).code).toBe(1)

  const { out } = await murmur(restarted, 'explain', 'n3', '--json')
  const { earlierOutages } = v.parse(responseSchemas.explanation, JSON.parse(out))
  expect(earlierOutages).toMatchObject([{ cause: 'stop', to: expect.any(Number) }])
})

test('the history of a node that only an isolated host lost names that host', async () => {
  const [n1, n2, n3] = await startThree()
  const startedAt = Date.now()
  // A start would explain a verdict just after it.
  await until(() => Date.now() > startedAt + 3000)
  for (const kind of ['member.down', 'member.up'] as const)
    for (const [observer, subject] of [
      [n1, n3],
      [n2, n3],
      [n3, n1],
      [n3, n2],
    ] as const) {
      const host = observer as unknown as Host
      const member = assertDefined(host.node.identityOf(subject.hostId), 'a member')
      const state = host.features.get(history)
      state.onEvent?.({ kind, member, by: [], incarnation: 0 })
    }
  const { incidents = [], items } = await readHistory(n2, 'n1')
  const faults = incidents.filter(({ peers }) => peers.length > 0)
  expect(faults).toMatchObject([{ kind: 'cut-off', nodes: ['n3'], peers: ['n1', 'n2'] }])
  const downs = items.filter(({ event }) => event === 'member.down')
  expect(downs).toMatchObject([{ node: 'n1', observers: ['n3'] }])
  const isPrinted = async (...args: string[]) =>
    (await murmur(n2, 'history', ...args)).out.includes(at(faults, 0).text)
  expect([await isPrinted(), await isPrinted('--all')]).toEqual([true, false])
})

test('explain adds a stall at once, but no outage that its evidence shows', async () => {
  const n1 = await start('n1')
  const explain = async (name: string) => {
    const { out } = await murmur(n1, 'explain', name, '--json')
    return v.parse(responseSchemas.explanation, JSON.parse(out)).earlierOutages
  }
  for (const isLast of [false, true]) {
    const n2 = await start('n2', { seeds: [n1.address] })
    await until(() => countUp(n1) === 2 && countUp(n2) === 2)
    if (!isLast) await n2.stop('drain').then(() => until(() => countUp(n1) === 1))
  }
  expect(await explain('n2')).toEqual([])
  const before = (await explain('n1'))?.length ?? 0
  const { recorder } = (n1 as unknown as Host).features.get(history).history as LocalHistory
  recorder.handleNodeEvent({ kind: 'node.stalled', millis: 5000 })
  expect((await explain('n1'))?.length).toBeGreaterThan(before)
})

test('an answer says that a file was not read, and the next one reads it again', async () => {
  const n1 = await start('n1')
  await until(async () => (await readHistory(n1)).items.length > 0)
  await until(() => existsSync(join(base, 'n1', 'history', 'runs')))
  const askBoth = async () => {
    const { out } = await murmur(n1, 'explain', 'n1', '--json')
    const { historyGaps } = v.parse(responseSchemas.explanation, JSON.parse(out))
    return { historyGaps, ...(await readHistory(n1, '--since', new Date().toISOString())) }
  }
  const path = join(base, 'n1', 'history', 'stalls.old')
  mkdirSync(path)
  expect(await askBoth()).toMatchObject({
    ...{ historyGaps: [{ reason: 'unread' }], complete: false },
    ...{ missing: [{ name: 'n1', code: 'unread' }], late: [] },
  })
  rmdirSync(path)
  expect(await askBoth()).toMatchObject({ historyGaps: [], complete: true })
})

test("it keeps ring changes and the codes of findings, but no setting's value or finding's text", async () => {
  const agent = await start('n1', { expect: 1 })
  await untilRing(agent)
  await murmur(agent, 'config', 'set', 'app.password', 'secret-value', '--wait')
  const { findings } = agent as unknown as Host
  const listEvents = async () => (await readHistory(agent)).items.map(({ event }) => event)
  findings.report({
    ...createFinding('node.stalled', { pauses: 3, longestMs: 1 }),
    code: 'address.lost',
    what: 'secret',
  })
  await until(async () => (await listEvents()).includes('finding.started'))
  findings.clear('address.lost')
  await until(async () => (await listEvents()).includes('finding.ended'))
  await agent.stop('now')
  const folder = join(base, 'n1', 'history')
  const stored = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'))
  expect(stored.join()).toContain('app.password')
  expect(stored.join()).not.toContain('secret')
})

test("a change of one agent's setting is recorded, and a refused one is not", async () => {
  const agent = await start('n1', { kv: true })
  for (const args of [
    ['set', 'streamThroughput', '8'],
    ['set', 'streamThroughput', 'fast'],
    ['reset', 'streamThroughput'],
  ])
    await murmur(agent, 'config', ...args, '--node', 'n1')
  const { items } = await readHistory(agent, 'n1')
  const { streamThroughput } = (agent as unknown as Host).configuration
  expect(items.filter(({ event }) => event === 'agent.configured')).toMatchObject([
    { node: 'n1', detail: 'streamThroughput=8' },
    { node: 'n1', detail: `streamThroughput=${streamThroughput}` },
  ])
})

test('a new node does not report the last ring change as if it happened on its arrival', async () => {
  const n1 = await start('n1', { expect: 1 })
  await untilRing(n1)
  const n2 = await start('n2', { seeds: [n1.address] })
  await until(() => [n1, n2].every(({ node }) => (node.status(0).epoch ?? 0) >= 2))
  const changes = (await readHistory(n1)).items.filter(({ event }) => event === 'ring.changed')
  expect(changes.slice(0, 2).map(({ agents }) => agents)).toEqual([1, 2])
  const aboutNew = (await readHistory(n1, 'n2')).items.filter(
    ({ event }) => event === 'ring.changed',
  )
  expect(aboutNew[0]?.detail).toBe(changes[1]?.detail)
})

test('an agent without a disk remembers, and one with a broken history still runs', async () => {
  const first = await start('n1')
  await first.ready
  await first.stop('now')
  writeFileSync(join(base, 'n1', 'history', 'owner'), '\0\0')
  const n1 = await start('n1')
  await start('n2', { ephemeral: true, dataDir: undefined, seeds: [n1.address] })
  await until(() => countUp(n1) === 2)
  const { items } = await readHistory(n1)
  const starts = items.filter((it) => [it, ...it.own].some(({ event }) => event === 'agent.ready'))
  expect(new Set(starts.map(({ node }) => node))).toEqual(new Set(['n1', 'n2']))
})

test('an ephemeral agent writes nothing, even if the default data directory exists', async () => {
  const agent = await start('n1', { ephemeral: true, dataDir: undefined })
  const { clock, scope, node, configuration } = agent as unknown as Host
  const host = { clock, scope, node, configuration: { ...configuration, dataDir: base } }
  const { recorder } = new LocalHistory(host as Host)
  recorder.handleNodeEvent({ kind: 'node.stalled', millis: 1000 })
  await agent.stop('now')
  expect(readdirSync(base)).toEqual([])
})

test('a probe reaches every member, causes one event, and changes no ring', async () => {
  const [n1, n2, n3] = await startThree({ expect: 3 })
  await untilRing(n1, n2, n3)
  let events = 0
  n2.on('member.facts', ({ details }) => (events += Number(details.keys.includes('murmur.probe'))))
  const { epoch } = n1.node.status(0)
  const { code, probes } = await probe(n1, '--count', '2', '--timeout', '2min')
  expect({ code, events }).toEqual({ code: 0, events: 2 })
  const reached = { millis: expect.any(Number), differs: [] }
  const expected = { converged: true, epoch, members: [reached, reached], unmeasured: [] }
  expect(probes).toMatchObject([expected, expected])
})

test('the report has both curves, and a simulation replays a pause from the history', async () => {
  const agents = await startThree()
  const [n1, n2] = agents
  await until(() => n1.node.view(n1.now()).members.every(({ self, rtt }) => self || rtt !== null))
  const report = join(base, 'convergence.html')
  expect((await probe(n1, '--timeout', '120', '--report', report)).code).toBe(0)
  const [, csv = ''] =
    /"data:text\/csv;charset=utf-8,([^"]*)"/.exec(readFileSync(report, 'utf8')) ?? []
  expect(decodeURIComponent(csv)).toMatch(/^simulated,[\d.]+,1$[^]*^measured,[\d.]+,1$/m)

  const state = (n2 as unknown as Host).features.get(history)
  state.onEvent?.({ kind: 'node.stalled', millis: 30_000 })
  const study = ['--since', '1h', '--seeds', '1-2', '--set', 'phiAcceptablePause=500', '--json']
  const { out } = await murmur(n1, 'simulate', 'cluster', '--data', join(base, 'runs'), ...study)
  expect(JSON.parse(out)).toMatchObject({
    replay: { rows: [{ downs: [1, 1] }, { downs: [0, 0] }] },
  })
})

test('an interrupted series prints the result of its finished probes, and fails', async () => {
  const n1 = await start('n1')
  const context = new FakeContext()
  const running = runCli(['convergence', '--count', '9', '--api', n1.api], context)
  await until(() => context.out.text !== '')
  const before = context.out.text
  context.interrupt()
  expect(await running).toBe(1)
  expect(context.out.text.slice(before.length)).toContain('n1')
})

test('a member that is down fails nothing while the others are a majority', async () => {
  const [n1, n2, n3] = await startThree()
  await n3.stop('drain')
  await until(() => countUp(n1) === 2 && countUp(n2) === 2)
  const expected = { converged: true, agreeing: 2, total: 3, unmeasured: [{ code: 'down' }] }
  expect(await probe(n1, '--timeout', '120')).toMatchObject({ code: 0, probes: [expected] })
})

test('down and older members are unmeasured, and leave no majority', async () => {
  const n1 = await start('n1')
  const n2 = await start('n2', { seeds: [n1.address] })
  await until(() => countUp(n1) === 2 && countUp(n2) === 2)
  await n2.stop('drain')
  await until(() => countUp(n1) === 1)
  await startVariant(n1, undefined)
  const unmeasured = [
    { name: 'n2', code: 'down' },
    { name: 'odd', code: 'older' },
  ]
  expect(await probe(n1)).toMatchObject({
    code: 1,
    probes: [{ converged: false, agreeing: 1, total: 3, unmeasured }],
  })
  expect(await readHistory(n1)).toMatchObject({ agents: 1, missing: unmeasured })
})

test.each<{ change: Partial<messages.ProbeReport>; code: number; expected: object }>([
  { change: { ageMicros: null }, code: 1, expected: { members: [{ millis: null }] } },
  { change: { membersDigest: 1 }, code: 1, expected: { members: [{ differs: ['members'] }] } },
  { change: { ringDigest: 'other' }, code: 1, expected: { members: [{ differs: ['ring'] }] } },
  { change: { generation: 1 }, code: 1, expected: { unmeasured: [{ code: 'restarted' }] } },
])('a member that reports $change gives the status $code', async ({ change, code, expected }) => {
  const n1 = await start('n1', { expect: 1 })
  await untilRing(n1)
  await startReporter(n1, () => change)
  await until(() => n1.members().every(({ state }) => state === 'normal'))
  expect(await probe(n1, '--timeout', '1')).toMatchObject({ code, probes: [expected] })
})

test('a member that differs for a moment is asked again, and its arrival follows from the age', async () => {
  const n1 = await start('n1')
  let calls = 0
  // Each survey makes two calls. This age puts the arrival before the publication.
  await startReporter(n1, () => (++calls <= 2 ? { membersDigest: 1 } : { ageMicros: 1e9 }))
  const { code, probes } = await probe(n1, '--timeout', '120')
  expect({ code, probes }).toMatchObject({ code: 0, probes: [{ members: [{ millis: 0 }] }] })
})

test('a member that is up but sends no report fails the probe', async () => {
  const n1 = await start('n1')
  await startReporter(n1, () => {
    throw new Error('broken')
  })
  const expected = { members: [{ millis: null, why: expect.any(String) }], unmeasured: [] }
  expect(await probe(n1, '--timeout', '1')).toMatchObject({ code: 1, probes: [expected] })
})

test('a silent application host and a member that only gossips fail nothing', async () => {
  const n1 = await start('n1')
  await using web = await createMembership({
    name: 'web',
    encryption: 'off',
    bind: '127.0.0.1:0',
    seeds: [n1.address],
  })
  await until(() => web.members().length === 2)
  const fail = () => {
    throw new Error('broken')
  }
  await startReporter(n1, fail, { standby: true, ephemeral: true, dataDir: undefined })
  await until(() => n1.node.view(n1.now()).members.some(({ name }) => name === 'web'))
  const unmeasured = [
    { name: 'odd', code: 'silent' },
    { name: 'web', code: 'gossip-only' },
  ]
  expect(await probe(n1, '--timeout', '1')).toMatchObject({ code: 0, probes: [{ unmeasured }] })
})

test('an earlier probe does not count as the present one', async () => {
  const n1 = await start('n1')
  const n2 = await start('n2', { seeds: [n1.address] })
  await until(() => countUp(n1) === 2)
  expect((await probe(n1, '--timeout', '120')).code).toBe(0)
  const { receiver } = (n2 as unknown as Host).features.get(history)
  expect(receiver.report(n1.hostId, 'another').ageMicros).toBeNull()
})

test("a member gets its share of the budget, and its times are put on the asked agent's clock", async () => {
  const n1 = await start('n1')
  await start('n2', { seeds: [n1.address] })
  const budgets: number[] = []
  const answer = (_: string, body: Uint8Array) => {
    budgets.push(assertDefined(decodeBytes(messages.readRequest, body), 'a request').maxBytes)
    const now = Date.now() + DAY_MS
    const time = now - 600_000
    const fields = { hostId: 'id', name: 'odd', detail: '', millis: 0, mentions: [] }
    const text = formatEntry({ time, event: 'ring.muted', ...fields })
    const reply = { text, now, begins: 0, cutUntil: time - 1, clockSetAt: 0, startedAt: now }
    return Promise.resolve(encodeToBytes(messages.readResponse, reply, 1000))
  }
  await startVariant(n1, {
    open: (host) => ({
      start: () => at(host.features.states, 0).peerRpc?.serve('history', { answer }),
    }),
  })
  await until(() => countUp(n1) === 3)
  const { items, cut } = await readHistory(n1, '--until', '5m')
  expect({ items, cut, budgets }).toMatchObject({
    items: [{ event: 'ring.muted', uncertain: true }],
    cut: [{ name: 'odd' }],
    budgets: [TOTAL_BUDGET_BYTES / 2],
  })
})

test("an agent reads the range on the caller's clock", async () => {
  const n1 = await start('n1')
  await n1.ready
  const now = Date.now() - DAY_MS
  const filter = { topics: ['runs' as const], subjects: [], mentions: [], maxBytes: 1000 }
  const { history: local } = (n1 as unknown as Host).features.get(history)
  const { text } = await local.read({ now, since: now - 600_000, until: now, ...filter })
  expect(text).toContain('agent.ready')
})

test('a second probe and a fifth survey are refused only while the others run', async () => {
  const n1 = await start('n1')
  const release = Promise.withResolvers<undefined>()
  const answer = () => release.promise.then(() => new Uint8Array())
  await startVariant(n1, {
    open: (host) => ({
      start: () => at(host.features.states, 0).peerRpc?.serve('history', { answer }),
    }),
  })
  const send = async (method: string, path: string) =>
    (await fetch(`http://${n1.api}/v1/${path}`, { method })).status
  const sendProbe = () => send('POST', 'convergence?seconds=1')
  const probes = [sendProbe(), sendProbe()]
  const surveys = Array.from({ length: 5 }, () => send('GET', 'history'))
  expect([await Promise.race(probes), await Promise.race(surveys)]).toEqual([409, 429])
  release.resolve(undefined)
  await Promise.all([...probes, ...surveys])
  expect([await sendProbe(), await send('GET', 'history')]).toEqual([200, 200])
})
