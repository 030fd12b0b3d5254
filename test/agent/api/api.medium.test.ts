/**
 * Tests the HTTP API against fake sources: response shapes, errors, the event stream and rejected
 * requests.
 */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import { IncomingMessage, request } from 'node:http'
import * as v from 'valibot'
import { LOAD_METADATA_KEY, STREAMING_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import { noServices } from '../../features/services/no-services.ts'
import { openApi, type Api } from '../../../src/agent/api/server.ts'
import { monotonic } from '../../../src/agent/system/clock.ts'
import type { MovesResponse } from '../../../src/client/api/change-schemas.ts'
import { requestSchemas } from '../../../src/client/api/request-schemas.ts'
import { listScrapeTargets } from '../../../src/features/monitoring/agent/scrape-targets.ts'
import { withFeatures, type FakeSources } from '../fake-sources.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  listStreamProgress,
  encodeStreamProgress,
} from '../../../src/cluster/changes/wire/streaming-metadata.ts'
import { encodeLoad } from '../../../src/cluster/changes/wire/load-metadata.ts'
import type { RangeStreamTask } from '../../../src/cluster/ring-event.ts'
import { computeRepairSegments } from '../../../src/features/kv/core/repair/segment.ts'
import { StoreReplica } from '../../../src/features/kv/core/repair/store-replica.ts'
import type { Range } from '../../../src/ring/range.ts'
import { MIN_TOKEN } from '../../../src/ring/token.ts'
import { Journal } from '../../../src/agent/events/journal.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import { AgentLocks } from '../../../src/features/locks/agent/locks.ts'
import { LiveSettings } from '../../../src/agent/configuration/live-settings.ts'
import type { NodeCommand } from '../../../src/node/node.ts'
import type { RingView } from '../../../src/reports/ring-view.ts'
import { createClusterStatus } from '../../../src/reports/status.ts'
import type { MetadataEntryView, GossipView, MemberView } from '../../../src/gossip/view.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../cluster/fixture.ts'
import { FakeVoters } from '../../features/locks/fake-voters.ts'
import { until } from '../../harness/until.ts'
import { REQUEST_STATE_TEXTS } from '../../../src/cluster/changes/requests/request-texts.ts'
import { RESERVED_METADATA_KEYS } from '../../../src/base/metadata-keys.ts'

const START_TIME_MS = Date.UTC(2026, 10, 23, 12, 0, 0)

function createMember(
  number: number,
  name: string,
  overrides: Partial<MemberView> = {},
): MemberView {
  return {
    hostId: `00000000-0000-4000-8000-00000000000${number}`,
    name,
    address: `127.0.0.1:700${number}`,
    dc: 'dc1',
    rack: 'rack1',
    liveness: 'up',
    gone: null,
    generation: 100 + number,
    incarnation: 0,
    tokenCount: 16,
    role: 'storing',
    phi: null,
    rtt: null,
    since: START_TIME_MS,
    version: 2,
    facts: [
      { key: 'text', version: 1, value: Buffer.from('grüße') },
      { key: 'bytes', version: 2, value: Uint8Array.of(0, 255) },
    ],
    observers: [],
    self: number === 1,
    ...overrides,
  }
}

const usualWait = {
  total: 2900,
  size: 1400,
  confirmations: 0,
  history: 0,
  overload: 1500,
  health: 0,
  acceptablePause: 0,
}
const irregularWait = { ...usualWait, total: 3900, history: 1000 }

const view: GossipView = {
  cluster: 'blue',
  self: createMember(1, 'n1').hostId,
  started: true,
  members: [
    createMember(1, 'n1'),
    createMember(2, 'n2', { liveness: 'down' }),
    createMember(3, 'twin', { toleratedSilence: irregularWait }),
    createMember(4, 'twin'),
    createMember(5, 'old', { gone: 'left', liveness: 'down' }),
    createMember(6, 'old'),
  ],
  digest: 0xbeef,
  differing: [],
  clocks: [],
  health: 1,
  phiThreshold: 8,
  toleratedSilence: usualWait,
  overload: 250,
  seeds: [],
  counters: { stalls: 3, 'junk.version': 2 },
}

/** The ring view of a node that has no ring record yet. */
const noRing: RingView = {
  current: null,
  clusterId: '',
  history: [],
  isFetchingHistory: false,
  blockedChanges: [],
  frozen: false,
  votes: true,
  localRequests: [],
  pendingRequests: [],
  requestStatuses: [],
  ended: [],
  peers: [],
  foreignRings: [],
  unconfirmedRecords: [],
  unsupportedRecord: null,
  votedDigest: '',
  initialMembers: [],
  obstacle: null,
  bootstrap: null,
  copies: [],
  drop: null,
  cleanupWaitsFor: null,
  served: null,
}

let api: Api
let sources: FakeSources
/** The gossip view that the fake agent returns. */
let currentView = view
let ring: RingView = noRing
let record: ReturnType<FakeSources['record']>
let journal: Journal
let commands: NodeCommand[] = []
let stops: string[] = []
let ready = true
let rejectionReason: string | undefined
let externalStore: StoreReplica | undefined
let voters: FakeVoters
let triggerRepair: FakeSources['triggerRepair']

beforeEach(async () => {
  journal = new Journal({ name: 'n1', hostId: view.self }, () => START_TIME_MS, 4)
  currentView = view
  commands = []
  stops = []
  ready = true
  rejectionReason = undefined
  ring = noRing
  record = undefined
  voters = new FakeVoters()
  triggerRepair = undefined
  externalStore = undefined
  sources = {
    view: () => currentView,
    record: () => record,
    ring: () => ring,
    getConnectResult: () => undefined,
    lockTtl: 5000,
    evidence: () => [
      { time: START_TIME_MS, kind: 'suspect', by: 'n3', phi: 8.25, detail: 'silent' },
    ],
    services: noServices,
    readiness: () => ({
      ready,
      reasons: ready
        ? []
        : [{ code: 'seed.silent', message: 'Seed a:1 does not respond (2 tries).' }],
    }),
    journal,
    log: silentLog,
    settings: new LiveSettings(
      { logLevel: 'info', streamThroughput: 32 },
      { logLevel: undefined, streamThroughput: undefined },
    ),
    locks: new AgentLocks(voters),
    streams: 2,
    cleanedEpoch: 3,
    get externalStore() {
      return externalStore
    },
    get triggerRepair() {
      return triggerRepair
    },
    traffic: () => [{ name: 'datagrams_sent', value: 7 }],
    command: (command) => {
      commands.push(command)
      return rejectionReason === undefined ? undefined : { reason: rejectionReason }
    },
    addSeeds: () => undefined,
    auditOperatorAction: () => undefined,
    stop: (how) => stops.push(how),
    release: '1.2.3',
    uptime: () => 1.5,
  }
  voters.onEvent = (event) => sources.locks.handleEvent(event)
  api = await openFakeApi()
})

/** The API looks up the fake agent's stores once, on its first request. */
function openFakeApi(): Promise<Api> {
  return openApi({ host: '127.0.0.1', port: 0 }, Promise.resolve(withFeatures(sources)))
}

afterEach(() => api.close())

async function sendRequest(
  path: string,
  init: RequestInit = {},
): Promise<{ status: number; body: unknown }> {
  const response = await fetch(`http://${api.address}${path}`, init)
  const text = await response.text()
  const json = response.headers.get('content-type')?.includes('json') === true
  return { status: response.status, body: json ? JSON.parse(text) : text }
}

/**
 * Returns the raw text of an event stream once `events` events have arrived.
 * @param then called when the first chunk arrives
 */
async function readEventStream(
  path: string,
  headers: Record<string, string>,
  eventCount: number,
  onFirstChunk: () => void = () => undefined,
): Promise<string> {
  const stop = new AbortController()
  const response = await fetch(`http://${api.address}${path}`, { headers, signal: stop.signal })
  let text = ''
  const decoder = new TextDecoder()
  if (response.body === null) return text
  for await (const chunk of response.body) {
    if (text === '') onFirstChunk()
    text += decoder.decode(v.parse(v.instance(Uint8Array), chunk), { stream: true })
    if (text.split('\ndata: ').length > eventCount) break
  }
  stop.abort()
  return text
}

function emitEvents(...events: string[]): void {
  for (const event of events) journal.emit({ level: 'info', event, details: {} })
}

test('/v1/status, /v1/gossip and /v1/info return the expected fields', async () => {
  const status = createClusterStatus(view)
  const addedFields = { since: new Date(START_TIME_MS).toISOString(), api: null }
  expect((await sendRequest('/v1/status')).body).toEqual({
    ...{ ...status, next: null, steps: [], grave: 0, balance: null, phiThreshold: 8 },
    nodes: status.nodes.map((node) => ({ ...node, ...addedFields })),
  })
  expect((await sendRequest('/v1/gossip')).body).toMatchObject({
    cluster: 'blue',
    digest: '0000beef',
    toleratedSilence: usualWait,
    overload: 250,
    members: expect.arrayContaining([
      expect.objectContaining({ name: 'twin', toleratedSilence: irregularWait }),
      expect.objectContaining({
        name: 'n2',
        since: '2026-11-23T12:00:00.000Z',
        facts: [
          { key: 'text', version: 1, size: 7, text: 'grüße' },
          { key: 'bytes', version: 2, size: 2, base64: 'AP8=' },
        ],
      }),
    ]),
  })
  expect((await sendRequest('/v1/info')).body).toMatchObject({
    hostId: view.self,
    name: 'n1',
    cluster: 'blue',
    address: '127.0.0.1:7001',
    generation: 101,
    gossipActive: true,
    health: 1,
    uptime: 1.5,
    release: '1.2.3',
    members: { up: 4, suspect: 0, down: 1 },
    rss: expect.any(Number),
  })
})

test('/v1/explain finds a node by name, host ID or address and returns the evidence', async () => {
  for (const identifier of ['n2', createMember(2, '').hostId, '127.0.0.1:7002']) {
    expect(await sendRequest(`/v1/explain/${encodeURIComponent(identifier)}`)).toEqual({
      status: 200,
      body: {
        node: 'n2',
        hostId: createMember(2, '').hostId,
        next: null,
        steps: [],
        verdict: 'down',
        since: '2026-11-23T12:00:00.000Z',
        earlierOutages: [],
        historyGaps: [],
        evidence: [
          {
            time: '2026-11-23T12:00:00.000Z',
            kind: 'suspect',
            by: 'n3',
            phi: 8.25,
            detail: 'silent',
          },
        ],
      },
    })
  }
})

test('/v1/explain reports a ring member unknown to gossip as down', async () => {
  record = bootstrapRing('n7')
  for (const identifier of ['n7', hostIdFor('n7'), '10.0.0.7:7946'])
    expect(await sendRequest(`/v1/explain/${encodeURIComponent(identifier)}`)).toMatchObject({
      status: 200,
      body: {
        node: 'n7',
        hostId: hostIdFor('n7'),
        verdict: 'down',
        since: null,
        evidence: [{ by: '' }],
      },
    })
})

test("/v1/explain gives a member's own tolerated silence, or else the usual one", async () => {
  const explain = async (number: number) =>
    (await sendRequest(`/v1/explain/${createMember(number, '').hostId}`)).body
  expect(await explain(3)).toMatchObject({ toleratedSilence: irregularWait })
  expect(await explain(4)).toMatchObject({ toleratedSilence: usualWait })
  expect(await explain(1)).not.toHaveProperty('toleratedSilence')
})

test('/v1/explain prefers a live node to a departed node with the same name', async () => {
  expect((await sendRequest('/v1/explain/old')).body).toMatchObject({
    hostId: createMember(6, '').hostId,
  })
})

test('an ambiguous node name gives 409, and an unknown node or route gives 404', async () => {
  expect(await sendRequest('/v1/explain/twin')).toMatchObject({
    status: 409,
    body: {
      error: {
        code: 'node.ambiguous',
        message: expect.stringContaining(createMember(4, '').hostId),
      },
    },
  })
  expect(await sendRequest('/v1/explain/nobody')).toMatchObject({
    status: 404,
    body: { error: { code: 'node.unknown', next: expect.any(String) } },
  })
  expect(await sendRequest('/v1/nothing')).toMatchObject({
    status: 404,
    body: { error: { code: 'route.unknown' } },
  })
})

test('/livez returns 200, and /readyz returns 503 with reasons when not ready', async () => {
  expect((await sendRequest('/livez')).status).toBe(200)
  expect((await sendRequest('/readyz')).status).toBe(200)
  ready = false
  expect(await sendRequest('/readyz')).toEqual({
    status: 503,
    body: {
      ready: false,
      reasons: [{ code: 'seed.silent', message: 'Seed a:1 does not respond (2 tries).' }],
    },
  })
})

test('/metrics reports members, counters, traffic and events without double counting', async () => {
  emitEvents('member.up', 'member.up')
  await sendRequest('/metrics')
  const { body } = await sendRequest('/metrics')
  for (const line of [
    'murmur_members{liveness="up"} 4',
    'murmur_members{liveness="gone"} 1',
    'murmur_health_score 1',
    'murmur_overload_seconds 0.25',
    'murmur_datagrams_sent_total 7',
    'murmur_gossip_stalls_total 3',
    'murmur_gossip_junk_version_total 2',
    'murmur_events_total{event="member.up"} 2',
  ]) {
    expect(String(body).split('\n')).toContain(line)
  }
})

test('/v1/facts sets and deletes metadata, and returns the reason for a rejection', async () => {
  expect((await sendRequest('/v1/facts/role', { method: 'PUT', body: 'x y' })).status).toBe(204)
  expect((await sendRequest('/v1/facts/role', { method: 'DELETE' })).status).toBe(204)
  expect(commands).toEqual([
    { kind: 'publish', key: 'role', value: Buffer.from('x y') },
    { kind: 'publish', key: 'role', value: null },
  ])
  rejectionReason = 'the facts of this node would take 70000 bytes, its quota is 65536'
  expect(await sendRequest('/v1/facts/role', { method: 'PUT', body: 'x' })).toMatchObject({
    status: 413,
    body: { error: { code: 'fact.refused', message: rejectionReason } },
  })
})

test.each([...RESERVED_METADATA_KEYS.keys()])(
  '/v1/facts neither sets nor deletes the reserved key %s',
  async (key) => {
    for (const request of [{ method: 'PUT', body: 'x' }, { method: 'DELETE' }])
      expect(await sendRequest(`/v1/facts/${key}`, request)).toMatchObject({
        status: 409,
        body: { error: { code: 'fact.refused', message: expect.stringContaining(key) } },
      })
    expect(commands).toEqual([])
  },
)

test('a body over the size limit gives 413 and runs no command', async () => {
  const body = Buffer.alloc(1024 * 1024 + 1)
  expect((await sendRequest('/v1/facts/role', { method: 'PUT', body })).status).toBe(413)
  expect(commands).toEqual([])
})

test('a key that is too long for the URL gets a hint to use POST', async () => {
  const { body } = await sendRequest(`/v1/kv/shop/${'x'.repeat(20_000)}`)
  expect(body).toMatchObject({ error: { next: expect.stringContaining('POST /v1/kv/KEYSPACE') } })
})

test.each([
  { outcome: 'renewed', status: 200 },
  { outcome: 'lost', status: 503 },
])(
  'the response for a lock with an expiring lease waits until the lease is $outcome',
  async ({ outcome, status }) => {
    const lease = jest.spyOn(voters, 'heldUntil').mockImplementation(() => monotonic() + 500)
    const response = fetch(`http://${api.address}/v1/locks/a?wait=0`, { method: 'POST' })
    const onResponse = jest.fn()
    void response.then(onResponse)
    await until(() => lease.mock.calls.length > 2)
    expect(onResponse).not.toHaveBeenCalled()
    if (outcome === 'lost') voters.expireLease('a')
    else lease.mockRestore()
    expect((await response).status).toBe(status)
    await sendRequest('/v1/locks/a?token=1', { method: 'DELETE' })
    await (await response).text()
  },
)

test('a waiter keeps waiting if the lock is lost before the grant was sent', async () => {
  const lease = jest.spyOn(voters, 'heldUntil').mockImplementation(() => monotonic() + 500)
  const response = await fetch(`http://${api.address}/v1/locks/a`, { method: 'POST' })
  await until(() => lease.mock.calls.length > 2)
  lease.mockRestore()
  voters.expireLease('a')
  await until(() => voters.openRequestCount === 1)
  await sendRequest('/v1/locks/a?token=2', { method: 'DELETE' })
  expect(await response.text()).toContain('"granted"')
})

test('a lock whose lease is always about to expire is released with lock.majority', async () => {
  jest.spyOn(voters, 'heldUntil').mockImplementation(() => monotonic() + 500)
  const { body } = await sendRequest('/v1/locks/a?wait=0', { method: 'POST' })
  expect(body).toMatchObject({ error: { code: 'lock.majority' } })
  expect(voters.openRequestCount).toBe(0)
})

test('/v1/repair gives ring.none if the agent has no ring', async () => {
  triggerRepair = () => Promise.resolve({ notified: [], unreachable: [] })
  for (const body of ['{}', '{"keyspace":"shop"}'])
    expect(await sendRequest('/v1/repair', { method: 'POST', body })).toMatchObject({
      status: 409,
      body: { error: { code: 'ring.none' } },
    })
})

test.each(['prototype', 'constructor'])(
  '"%s" is a valid datacenter name in a replication setting',
  (name) => {
    const change = { kind: 'create', keyspace: 'shop', replication: { dc1: 1, [name]: 1 } }
    expect(v.parse(requestSchemas.change, change)).toMatchObject(change)
    expect(v.is(requestSchemas.change, { ...change, replication: { [name]: null } })).toBe(false)
  },
)

test('an agent that has stopped stays a scrape target as long as it is a ring member', async () => {
  const facts = [{ key: 'apiAddress', version: 1, value: Buffer.from('10.0.0.1:7980') }]
  const stopped = ['n2', 'n3'].map((name) =>
    createMember(2, name, { hostId: hostIdFor(name), facts, gone: 'left', liveness: 'down' }),
  )
  currentView = { ...view, members: [createMember(1, 'n1'), ...stopped] }
  expect((await sendRequest('/v1/sd')).body).toEqual([])
  ring = { ...noRing, current: bootstrapRing('n2') }
  expect((await sendRequest('/v1/sd')).body).toMatchObject([{ labels: { agent: 'n2' } }])
})

test('loopback agents are scrape targets only for a local requester', () => {
  const members = [1, 2].map((i) => {
    const facts = [{ key: 'apiAddress', version: 1, value: Buffer.from(`127.0.0.${i}:7980`) }]
    return createMember(i, `n${i}`, { address: `127.0.0.${i}:7946`, facts })
  })
  const listTargets = (isLocal: boolean) =>
    listScrapeTargets({ ...view, members }, noRing, { isLocal, isSecure: false })
  expect([listTargets(true).length, listTargets(false).length]).toEqual([2, 0])
})

test('an HTTPS agent is listed as an HTTPS scrape target, even over plain HTTP', () => {
  const facts = [
    { key: 'apiScheme', version: 1, value: Buffer.from('https') },
    { key: 'apiAddress', version: 2, value: Buffer.from('10.0.0.1:7980') },
  ]
  const members = [createMember(1, 'n1', { facts })]
  expect(
    listScrapeTargets({ ...view, members }, noRing, { isLocal: true, isSecure: false }),
  ).toMatchObject([{ labels: { __scheme__: 'https' } }])
})

test.each([
  { agent: 'a plain HTTP agent', build: '0.2.0 - 5', scheme: 'http' },
  { agent: 'an agent too old to gossip its scheme', build: '', scheme: 'https' },
])('over HTTPS, $agent is listed as an $scheme scrape target', ({ build, scheme }) => {
  const facts = [
    { key: 'apiAddress', version: 1, value: Buffer.from('10.0.0.1:7980') },
    { key: 'murmur.build', version: 2, value: Buffer.from(build) },
  ]
  const members = [createMember(1, 'n1', { facts })]
  expect(
    listScrapeTargets({ ...view, members }, noRing, { isLocal: true, isSecure: true }),
  ).toMatchObject([{ labels: { __scheme__: scheme } }])
})

test.each([
  { host: '10.0.0.7', isAccepted: true },
  { host: '2001:db8::1', isAccepted: true },
  { host: '10.0.0.7:8080', isAccepted: false },
])('the service host $host is accepted: $isAccepted', ({ host, isAccepted }) => {
  expect(v.is(requestSchemas.service, { name: 'web', port: 80, host })).toBe(isAccepted)
})

test('a 1 MiB name in the URL gives request.too-long with the limit', async () => {
  const path = `/v1/locks/${'x'.repeat(1024 * 1024)}`
  expect(await sendRequest(path, { method: 'POST' })).toMatchObject({
    status: 400,
    body: { error: { code: 'request.too-long', message: expect.stringContaining('16384 bytes') } },
  })
})

test('/v1/leave and /v1/drain start the shutdown of the agent', async () => {
  expect((await sendRequest('/v1/leave', { method: 'POST' })).status).toBe(202)
  expect((await sendRequest('/v1/drain', { method: 'POST' })).status).toBe(202)
  expect(stops).toEqual(['leave', 'drain'])
})

test('/v1/events sends an event immediately, with its ID and one data line', async () => {
  const received = await readEventStream('/v1/events', {}, 1, () => emitEvents('member.up'))
  expect(received).toBe(
    `id: ${START_TIME_MS}-0\n: events of murmuration\n\nid: ${START_TIME_MS}-1\nevent: member.up\ndata: ` +
      `{"time":"2026-11-23T12:00:00.000Z","level":"info","event":"member.up","node":"n1",` +
      `"hostId":"${view.self}","agent":"n1","id":"${START_TIME_MS}-1"}\n\n`,
  )
})

test('/v1/events replays the events after Last-Event-ID', async () => {
  emitEvents('a', 'b', 'c')
  const text = await readEventStream('/v1/events', { 'last-event-id': `${START_TIME_MS}-1` }, 2)
  expect(text.match(/^event: .*$/gm)).toEqual(['event: b', 'event: c'])
})

test('/v1/events sends a gap event first if missed events were evicted', async () => {
  emitEvents('a', 'b', 'c', 'd', 'e', 'f')
  const text = await readEventStream('/v1/events', { 'last-event-id': `${START_TIME_MS}-1` }, 5)
  expect(text.match(/^event: .*$/gm)).toEqual([
    'event: gap',
    'event: c',
    'event: d',
    'event: e',
    'event: f',
  ])
  expect(text).toContain(`"after":"${START_TIME_MS}-1","from":"${START_TIME_MS}-2"`)
})

test('/v1/events filters by the types parameter', async () => {
  emitEvents('z', 'member.up', 'view.changed', 'seed.joined')
  const text = await readEventStream(
    '/v1/events?types=member.*,seed.joined',
    { 'last-event-id': `${START_TIME_MS}-0` },
    2,
  )
  expect(text.match(/^event: .*$/gm)).toEqual(['event: member.up', 'event: seed.joined'])
})

test('/v1/events disconnects a client whose unread data exceeds the limit', async () => {
  const [host, port] = api.address.split(':')
  const clientRequest = request({ host, port, path: '/v1/events' }).end()
  clientRequest.on('error', () => undefined)
  const [response] = v.parse(
    v.tuple([v.instance(IncomingMessage)]),
    await once(clientRequest, 'response'),
  )
  response.on('error', () => undefined)
  const closed = new Promise((resolve) => response.on('close', resolve))
  const filler = 'x'.repeat(60_000)
  for (let i = 0; i < 400; i++) {
    journal.emit({ level: 'info', event: 'big', details: { filler } })
    if (i % 10 === 0) await new Promise(setImmediate)
  }
  let size = 0
  response.on('data', (chunk: Buffer) => (size += chunk.length))
  await closed
  expect(response.complete).toBe(false)
  expect(size).toBeLessThan(400 * filler.length)
})

function fetchStatusCode(
  method: string,
  path: string,
  headers: Record<string, string>,
): Promise<number> {
  const [host, port] = api.address.split(':')
  return new Promise((resolve, reject) => {
    request({ host, port, path, method, headers }, (response) => {
      response.resume()
      resolve(response.statusCode ?? 0)
    })
      .on('error', reject)
      .end()
  })
}

test('other web sites can only link to the pages', async () => {
  const get = (path: string, site: string) =>
    fetchStatusCode('GET', path, { 'sec-fetch-site': site })
  expect(await fetchStatusCode('GET', '/v1/status', {})).toBe(200)
  for (const site of ['cross-site', 'same-site']) {
    expect(await get('/v1/status', site)).toBe(403)
    expect(await get('/runbook?from=alert', site)).not.toBe(403)
  }
  for (const site of ['same-origin', 'none']) expect(await get('/v1/status', site)).toBe(200)
  expect(await fetchStatusCode('GET', '/v1/status', { origin: 'http://evil.example' })).toBe(403)
})

test.each(['prefetch', 'prefetch;prerender'])(
  'only its own pages can %s the API',
  async (purpose) => {
    const get = (path: string, headers = {}) =>
      fetchStatusCode('GET', path, { 'sec-purpose': purpose, ...headers })
    // The agent remembers that this Host header has passed.
    expect(await fetchStatusCode('GET', '/v1/status', {})).toBe(200)
    expect(await get('/v1/status')).toBe(403)
    expect(await get('/v1/status', { 'sec-fetch-site': 'none' })).toBe(403)
    expect(await get('/v1/status', { 'sec-fetch-site': 'same-origin' })).toBe(200)
    expect(await get('/runbook', { 'sec-fetch-site': 'none' })).not.toBe(403)
  },
)

test('a browser may not store the rejection of a prefetch', async () => {
  const headers = { 'sec-purpose': 'prefetch' }
  const response = await fetch(`http://${api.address}/v1/status`, { headers })
  expect([response.status, response.headers.get('cache-control')]).toEqual([403, 'no-store'])
})

test('requests with a foreign Origin or Host header are rejected', async () => {
  const foreignOrigin = { origin: 'http://evil.example' }
  expect(await fetchStatusCode('POST', '/v1/leave', foreignOrigin)).toBe(403)
  expect(await fetchStatusCode('GET', '/v1/status', { host: 'evil.example' })).toBe(403)
  expect(await fetchStatusCode('POST', '/v1/leave', { origin: `http://${api.address}` })).toBe(202)
  expect(await fetchStatusCode('GET', '/v1/status', { host: 'localhost:7980' })).toBe(200)
})

describe('forgetting a dead node', () => {
  const forget = (node: string) =>
    sendRequest('/v1/changes', { method: 'POST', body: JSON.stringify({ kind: 'forget', node }) })

  test('marks the node as left in gossip', async () => {
    expect((await forget('n2')).status).toBe(202)
    const { hostId } = createMember(2, 'n2')
    expect(commands).toEqual([{ kind: 'ban', hostId, as: 'left' }])
  })

  test.each([
    { node: 'n1', status: 409, code: 'change.refused', message: /n1\b.* up\b/ },
    { node: 'twin', status: 409, code: 'node.ambiguous', message: /^2 .* twin: / },
    { node: 'n9', status: 404, code: 'node.unknown', message: /\bn9\b/ },
  ])('rejects $node and runs no command', async ({ node, status, code, message }) => {
    const error = { code, message: expect.stringMatching(message) }
    expect(await forget(node)).toMatchObject({ status, body: { error } })
    expect(commands).toEqual([])
  })
})

test('metadata keys with the prefix "tag." appear as node tags', async () => {
  const createEntry = (key: string, value: string): MetadataEntryView => ({
    ...{ key, version: 1 },
    value: Buffer.from(value),
  })
  const facts = [
    createEntry('tag.zone', 'a=b'),
    createEntry('load', '7'),
    createEntry('tag.role', 'db'),
  ]
  currentView = { ...view, members: [createMember(1, 'n1', { facts }), createMember(2, 'n2')] }
  const nodes = [{ tags: { role: 'db', zone: 'a=b' } }, { tags: {} }]
  expect((await sendRequest('/v1/status')).body).toMatchObject({ nodes })
  currentView = view
})

test('/v1/info returns the load that the node gossips', async () => {
  expect((await sendRequest('/v1/info')).body).toMatchObject({ load: null })
  const facts = [{ key: LOAD_METADATA_KEY, version: 1, value: encodeLoad(4711) }]
  currentView = { ...view, members: [createMember(1, 'n1', { facts })] }
  expect((await sendRequest('/v1/info')).body).toMatchObject({ load: 4711 })
  currentView = view
})

describe('ring and endpoints', () => {
  const tokens = (...list: bigint[]): MetadataEntryView => {
    const value = new Uint8Array(list.length * 8)
    list.forEach((token, i) => new DataView(value.buffer).setBigInt64(i * 8, token))
    return { key: 'tokens', version: 1, value }
  }
  const viewWithTokens: GossipView = {
    ...view,
    members: [
      createMember(1, 'n1', { tokenCount: 1, facts: [tokens(-(2n ** 62n))] }),
      createMember(2, 'n2', { tokenCount: 1, facts: [tokens(2n ** 62n)], liveness: 'down' }),
    ],
  }

  beforeEach(() => void (currentView = viewWithTokens))

  test('return the expected fields, and ownership counts the replicas of a keyspace', async () => {
    const { body } = await sendRequest('/v1/ring')
    expect(body).toMatchObject({
      cluster: 'blue',
      epoch: null,
      keyspace: null,
      nodes: [
        { name: 'n1', owns: 0.5, tokens: ['-4611686018427387904'] },
        { name: 'n2', owns: 0.5, tokens: ['4611686018427387904'] },
      ],
      clashes: [],
    })
    const fullOwnership = { nodes: [{ owns: 1 }, { owns: 1 }] }
    expect((await sendRequest('/v1/ring?keyspace=ks&replication=dc1%3D2')).body).toMatchObject(
      fullOwnership,
    )
    expect((await sendRequest('/v1/status?keyspace=ks')).body).toMatchObject(fullOwnership)
    // The published token of the key "123" is -7468325962851647638.
    for (const key of ['key=123', 'hex=313233']) {
      expect((await sendRequest(`/v1/endpoints?keyspace=ks&${key}`)).body).toMatchObject({
        keyspace: 'ks',
        replication: 'NetworkTopologyStrategy {dc1=3}',
        replicationFrom: 'default',
        token: '-7468325962851647638',
        endpoints: [
          { name: 'n1', liveness: 'up' },
          { name: 'n2', liveness: 'down' },
        ],
      })
    }
  })

  test('/v1/ranges lists all replicas of each range, including those that are down', async () => {
    const one = createMember(1, 'n1').hostId
    const two = createMember(2, 'n2').hostId
    const low = '-4611686018427387904'
    const high = '4611686018427387904'
    expect((await sendRequest('/v1/ranges?keyspace=ks&replication=dc1%3D2')).body).toEqual({
      keyspace: 'ks',
      replication: 'NetworkTopologyStrategy {dc1=2}',
      replicationFrom: 'asked',
      epoch: null,
      digest: null,
      waitingFor: [],
      nodes: [
        expect.objectContaining({ name: 'n1', liveness: 'up' }),
        expect.objectContaining({ name: 'n2', liveness: 'down' }),
      ],
      ranges: [
        { range: [high, low], replicas: [one, two] },
        { range: [low, high], replicas: [two, one] },
      ],
      // The keyspace is not in a ring record, so there is no label for detecting changes.
      ...{ label: null, writers: [], served: [] },
    })
    const single = { ranges: [{ replicas: [one] }, { replicas: [two] }] }
    expect((await sendRequest('/v1/ranges?keyspace=ks&replication=1')).body).toMatchObject(single)
  })

  test.each([
    ['/v1/ranges', 'keyspace.refused', /`keyspace`/],
    ['/v1/ring?keyspace=k-s', 'keyspace.refused', /"k-s" is not a valid keyspace name/],
    ['/v1/ring?keyspace=ks&replication=dc3=1', 'keyspace.refused', /did you mean dc1\?$/],
    ['/v1/status?keyspace=ks&replication=x', 'keyspace.refused', /is not a valid replication/],
    ['/v1/status?replication=3', 'keyspace.refused', /`replication`/],
    ['/v1/endpoints?key=1', 'keyspace.refused', /`keyspace`/],
    ['/v1/endpoints?keyspace=ks', 'key.refused', /\bkey\b/],
    ['/v1/endpoints?keyspace=ks&hex=abc', 'key.refused', /\bkey\b/],
    ['/v1/endpoints?keyspace=ks&hex=ab&key=a', 'key.refused', /\bkey\b/],
  ])('%s gives 400', async (path, code, message) => {
    const { status, body } = await sendRequest(path)
    expect(status).toBe(400)
    expect(body).toMatchObject({ error: { code, message: expect.stringMatching(message) } })
  })
})

describe('API for an external data plane', () => {
  const half: Range = { left: MIN_TOKEN, right: { hi: 0, lo: 0 } }
  const task: RangeStreamTask = {
    keyspace: 'shop',
    range: half,
    source: createMember(2, 'n2').hostId,
    others: [createMember(3, 'twin').hostId],
    quorums: [{ of: [createMember(2, 'n2').hostId, createMember(3, 'twin').hostId], needed: 2 }],
    share: 0.5,
  }
  const pending = { move: 'm1', epoch: 7, tasks: [task] }
  const bounds = ['-9223372036854775808', '0']
  const source = { name: 'n2', address: createMember(2, 'n2').address, liveness: 'down' }
  const expectedStream = { ...pending, tasks: [{ keyspace: 'shop', range: bounds, source }] }

  const { record } = withKeyspace(bootstrapRing('n1', 'n2'), 2)

  function createStoreReplica(cleaned: number[]): StoreReplica {
    return new StoreReplica({
      cluster: {
        self: hostIdFor('n1'),
        dc: 'dc1',
        record,
        trusted: true,
      },
      ...{ onSessionChange: () => undefined, onCompared: () => undefined },
      onCleaned: (epoch) => cleaned.push(epoch),
      ...{ wallTime: () => START_TIME_MS, after: () => () => undefined },
    })
  }

  test('/v1/moves lists a change request that is not decided yet', async () => {
    const change = { kind: 'rebalance', bar: 0.1 } as const
    ring = {
      ...noRing,
      pendingRequests: [{ id: 'c0ffee', author: view.self, base: 1, stamp: 1, change }],
    }
    const startedAt = Date.now()
    const since = monotonic() - 5000
    const standings = [{ id: 'c0ffee', state: 'asked', since }] as const
    expect((await sendRequest('/v1/moves')).body).toMatchObject({ intents: [{ id: 'c0ffee' }] })
    ring = {
      ...ring,
      requestStatuses: standings,
      ended: [{ id: 'f00d', code: 'cancelled', why: 'it was cancelled', at: since }],
    }
    const { intents, ended } = (await sendRequest('/v1/moves')).body as MovesResponse
    expect(intents).toMatchObject([{ state: 'asked', why: REQUEST_STATE_TEXTS.asked }])
    const times = [intents[0]?.stateSince, ended[0]?.at].map((time) => Date.parse(time ?? ''))
    // The two clocks are read at different moments of this test, and rounded to milliseconds.
    const toleranceMs = Date.now() - startedAt + 2
    for (const time of times)
      expect(Math.abs(startedAt - 5000 - time)).toBeLessThanOrEqual(toleranceMs)
  })

  test('/v1/moves lists the ranges to stream to this node, with their sources', async () => {
    externalStore = createStoreReplica([])
    ring = { ...noRing, copies: [pending] }
    expect((await sendRequest('/v1/moves')).body).toMatchObject({
      moves: [],
      mine: [expectedStream],
      drop: null,
      cleaned: 3,
    })
  })

  test('/v1/moves/events sends the current state on connect, then changes', async () => {
    ring = { ...noRing, copies: [pending] }
    const obsoleteRange = { keyspace: 'shop', range: half, owners: [createMember(1, 'n1').hostId] }
    const text = await readEventStream('/v1/moves/events', {}, 3, () => {
      ring = { ...noRing, drop: { epoch: 9, spares: [obsoleteRange], keyspaces: ['shop'] } }
      emitEvents('member.up', 'ring.changed')
      emitEvents('ring.changed')
    })
    const events = [...text.matchAll(/^event: (.*)\ndata: (.*)$/gm)].map(
      ([, event, data]): unknown => [event, JSON.parse(data ?? '')],
    )
    expect(events).toMatchObject([
      ['copy', expectedStream],
      ['over', { move: 'm1' }],
      ['drop', { epoch: 9, ranges: [{ range: bounds, owners: [{ name: 'n1' }] }] }],
    ])
  })

  test('accepts an acknowledgement only for a pending move', async () => {
    ring = { ...noRing, copies: [pending] }
    externalStore = createStoreReplica([])
    const post = { method: 'POST' }
    expect(await sendRequest('/v1/moves/m1/copied', post)).toEqual({
      status: 202,
      body: { acknowledged: 'm1' },
    })
    expect(commands).toEqual([{ kind: 'copied', move: 'm1' }])
    expect(await sendRequest('/v1/moves/m2/copied', post)).toMatchObject({
      status: 404,
      body: { error: { code: 'move.unknown', next: expect.stringContaining('--external-data') } },
    })
    expect(commands.length).toBe(1)
  })

  test('rejects an acknowledgement if the agent streams its own rows', async () => {
    ring = { ...noRing, copies: [pending] }
    externalStore = undefined
    expect(await sendRequest('/v1/moves/m1/copied', { method: 'POST' })).toMatchObject({
      status: 409,
      body: { error: { code: 'store.none' } },
    })
    expect(commands).toEqual([])
  })

  describe('PUT /v1/store with the served epoch', () => {
    const put = (body: object) =>
      sendRequest('/v1/store', { method: 'PUT', body: JSON.stringify({ id: 'a', ...body }) })
    const errorResponse = (status: number, code: string, addedFields: object = {}) => ({
      status,
      body: { error: expect.objectContaining({ code, ...addedFields }) },
    })

    beforeEach(() => {
      externalStore = createStoreReplica([])
    })
    afterEach(() => {
      jest.useRealTimers()
    })

    test('returns 204 once the epoch is persisted', async () => {
      const response = put({ epoch: 7 })
      await until(() => commands.length > 0)
      expect(commands).toEqual([{ kind: 'served', epoch: 7 }])
      ring = { ...noRing, served: 7 }
      emitEvents('ring.served')
      expect((await response).status).toBe(204)
    })

    test('returns 503 if the epoch is not persisted in time', async () => {
      jest.useFakeTimers({
        doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask', 'performance'],
      })
      const response = put({ epoch: 7 })
      while (commands.length === 0) await new Promise(setImmediate)
      jest.advanceTimersByTime(5000)
      expect(await response).toEqual(errorResponse(503, 'store.failed', {}))
    })

    test('rejects a malformed epoch, a mismatched epoch, and an agent without an external store', async () => {
      expect(await put({})).toEqual(errorResponse(400, 'store.malformed'))
      expect(await put({ epoch: 7, id: undefined })).toEqual(errorResponse(400, 'store.malformed'))
      expect(await put({ epoch: '7' })).toEqual(errorResponse(400, 'store.malformed'))
      expect(commands).toEqual([])
      rejectionReason = 'this node is at epoch 6 itself'
      const message = expect.stringContaining('epoch 6')
      const next = expect.stringContaining('GET /v1/ranges')
      expect(await put({ epoch: 7 })).toEqual(errorResponse(409, 'epoch.other', { message, next }))
      externalStore = undefined
      await api.close()
      api = await openFakeApi()
      const externalDataHint = { next: expect.stringContaining('--external-data') }
      expect(await put({ epoch: 7 })).toEqual(errorResponse(409, 'store.none', externalDataHint))
    })
  })

  test('an external store can take part in repair and acknowledge dropped ranges', async () => {
    const [segment] = computeRepairSegments(record, hostIdFor('n1'), 1)
    const { keyspace, range } = assertDefined(segment, 'a repair segment')
    const cleaned: number[] = []
    const replica = createStoreReplica(cleaned)
    externalStore = replica
    const round = {
      epoch: record.epoch,
      keyspace,
      range,
      writeBarrier: START_TIME_MS,
      upTo: START_TIME_MS,
      purgeWatermark: 0,
    }
    const roundFields = { ...round, leader: hostIdFor('n2'), to: hostIdFor('n1'), sessionId: 0 }
    ring = { ...noRing, drop: { epoch: 9, spares: [], keyspaces: ['shop'] } }
    let reply: Promise<unknown> | undefined
    const text = await readEventStream('/v1/moves/events?repair=true', {}, 2, () => {
      const repairRequest = { ...roundFields, operation: { kind: 'sketch', buckets: 1 } } as const
      reply = new Promise((resolve) => replica.handleRequest(repairRequest, resolve))
    })
    const barrierEvent: unknown = JSON.parse(
      /^event: promise\ndata: (.*)$/m.exec(text)?.[1] ?? '{}',
    )
    const upTo = new Date(START_TIME_MS).toISOString()
    expect(barrierEvent).toMatchObject({ keyspace, upTo, replicas: [{ hostId: hostIdFor('n2') }] })
    // The round ends because the event stream was closed.
    expect(await reply).toBe(undefined)
    const comparedRequest = { method: 'POST', body: '{ "reached": [] }' }
    expect(await sendRequest('/v1/repair/1-1/compared', comparedRequest)).toMatchObject({
      status: 404,
      body: { error: { code: 'repair.unknown' } },
    })
    const post = { method: 'POST' }
    expect((await sendRequest('/v1/repair/1-1/compared', post)).status).toBe(400)
    expect((await sendRequest('/v1/drops/8/dropped', post)).status).toBe(404)
    expect((await sendRequest('/v1/drops/9/dropped', post)).status).toBe(202)
    expect(cleaned).toEqual([9])
  })

  test('streaming progress is decoded from gossip, and malformed entries are ignored', () => {
    const progress = {
      ...{ move: 'm1', ranges: 4, rangesDone: 1, fraction: 0.25, bytes: 1000 },
      ...{ bytesLeft: 3000, secondsLeft: 12, waitsFor: ['n2 to come back'] },
    }
    const value = assertDefined(encodeStreamProgress([progress]), 'the encoded progress')
    const streamingMember = createMember(6, 'n6', {
      facts: [{ key: STREAMING_METADATA_KEY, version: 1, value }],
    })
    expect(listStreamProgress({ ...view, members: [streamingMember] })).toEqual([
      { name: 'n6', hostId: streamingMember.hostId, ...progress, causes: [] },
    ])
    const malformed = { key: STREAMING_METADATA_KEY, version: 1, value: Uint8Array.of(255, 1) }
    expect(
      listStreamProgress({ ...view, members: [createMember(6, 'n6', { facts: [malformed] })] }),
    ).toEqual([])
  })
})

test('/v1/events gives events.full beyond the configured number of streams', async () => {
  const [host, port] = api.address.split(':')
  for (const path of ['/v1/events', '/v1/events']) {
    const clientRequest = request({ host, port, path }).on('error', () => undefined)
    const [response] = (await once(clientRequest.end(), 'response')) as IncomingMessage[]
    expect(response?.statusCode).toBe(200)
  }
  expect(await sendRequest('/v1/events')).toMatchObject({
    status: 503,
    body: { error: { code: 'events.full', message: expect.stringMatching(/\b2\b/) } },
  })
})

test('/v1/status ignores the epoch parameter', async () => {
  expect((await sendRequest('/v1/status?epoch=99')).status).toBe(200)
})
