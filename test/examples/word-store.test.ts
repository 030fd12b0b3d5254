/**
 * Tests the example word store against a stub agent. It must maintain its write barrier (`promise`)
 * and purge watermark (`floor`) as docs/own-data.md requires.
 */
import { afterEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createServer, type Server, type ServerResponse } from 'node:http'
import { WordStore } from '../../examples/word-store.js'
import { until } from '../until.js'

const FULL_RANGE = ['0', '0']
const FULL_RANGE_QUERY = 'left=0&right=0&promise=0'
const RECORD_EVENT = 'event: record\ndata: {}\n\n'
const cleanups: (() => void)[] = []
afterEach(() => {
  cleanups.splice(0).forEach((close) => close())
  ring = STABLE_RING
})

/** The default ring that the stub agents report. */
const STABLE_RING = {
  epoch: 1,
  range: FULL_RANGE,
  writes: [['a', 'b']],
  reads: ['a', 'b'],
  since: 1,
}
let ring = STABLE_RING

/** The URL of each store, as published through gossip. */
const storeUrls = new Map<string, string>()

/** Starts a word store connected to its own stub agent. */
async function startStoreWithStubAgent(name: string) {
  const posted: string[] = []
  let gossipRequests = 0
  let stream: ServerResponse | undefined
  let watch: ServerResponse | undefined
  const epochReports: string[] = []
  const agent: Server = createServer((request, response) => {
    let body = ''
    request.on('data', (chunk) => (body += String(chunk)))
    request.on('end', () => {
      if (request.method === 'GET' && request.url === '/v1/gossip') {
        gossipRequests++
        const members = [...storeUrls].map(([hostId, text]) => {
          return { hostId, facts: [{ key: 'words', text }] }
        })
        return response.end(JSON.stringify({ members }))
      }
      if (request.url?.startsWith('/v1/ranges') === true)
        return response.end(JSON.stringify({ epoch: ring.epoch, served: [ring] }))
      if (request.url === '/v1/watch') return (watch = response).write(RECORD_EVENT)
      if (request.method === 'GET') return (stream = response).write(': here\n\n')
      if (request.url === '/v1/store') return epochReports.push(body) && response.end()
      if (request.method === 'PUT') storeUrls.set(name, body)
      else posted.push(`${request.url} ${body}`)
      return response.end()
    })
  })
  agent.listen(0, '127.0.0.1')
  await once(agent, 'listening')
  const address = agent.address()
  const store = new WordStore(name)
  await store.start(`127.0.0.1:${typeof address === 'object' ? address?.port : 0}`)
  await until(() => stream !== undefined)
  await until(async () => (await fetch(`${storeUrls.get(name)}?${FULL_RANGE_QUERY}`)).ok)
  cleanups.push(() => {
    store.stop()
    agent.close()
    agent.closeAllConnections()
  })
  const sendEvent = (event: string, data: object): void => {
    stream?.write(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`)
  }
  const announceRecord = (): unknown => watch?.write(RECORD_EVENT)
  return {
    store,
    posted,
    sendEvent,
    announceRecord,
    epochReports,
    countGossipRequests: () => gossipRequests,
    stream: () => stream,
  }
}

/** Starts a stub of a peer store. */
async function startStubStore(
  hostId: string,
  respond: (url: URL, response: ServerResponse) => void,
) {
  const server = createServer(({ url }, response) => {
    respond(new URL(url ?? '', 'http://store'), response)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  cleanups.push(() => server.close())
  const address = server.address()
  storeUrls.set(hostId, `http://127.0.0.1:${typeof address === 'object' ? address?.port : 0}`)
}

async function exchangeRows(name: string, body?: object): Promise<unknown> {
  const [left, right] = FULL_RANGE
  const init = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
  return (await fetch(`${storeUrls.get(name)}?left=${left}&right=${right}&promise=0`, init)).json()
}

test('a tombstone is purged after repair, and the deleted word cannot be resurrected', async () => {
  const [a, b] = [await startStoreWithStubAgent('a'), await startStoreWithStubAgent('b')]
  for (const { store } of [a, b]) store.write(['old', 100, 'there'])
  // b misses these writes.
  a.store.write(['old', 200, 'deleted'])
  a.store.write(['new', 300, 'there'])
  const segment = { epoch: 1, range: FULL_RANGE, upTo: new Date(1000).toISOString() }
  const other = { hostId: 'a', liveness: 'up' }
  b.sendEvent('promise', {
    ...segment,
    round: '1',
    replicas: [other, { ...other, hostId: 'gone' }],
  })
  await until(() => b.posted.length > 0)
  expect(b.posted).toEqual(['/v1/repair/1/compared {"reached":["a"]}'])
  expect([b.store.has('old'), b.store.has('new')]).toEqual([false, true])
  // A replica that took part in the comparison also raised its write barrier.
  expect(a.store.write(['late', 900, 'there'])).toBe(false)
  expect(a.store.write(['new', 300, 'there'])).toBe(true)

  const rows = [['new', 300, 'there']]
  for (const { sendEvent } of [a, b]) sendEvent('raise', segment)
  const repaired = { promise: 1000, floor: 1000, rows }
  for (const name of ['a', 'b'])
    await until(async () => JSON.stringify(await exchangeRows(name)) === JSON.stringify(repaired))
  // A replica with a stale disk offers the deleted word again.
  expect(await exchangeRows('a', { promise: 0, floor: 0, rows: [['old', 100, 'there']] })).toEqual(
    repaired,
  )
  expect(a.store.write(['old', 1001, 'there'])).toBe(true)
})

test('a write reaches all write replicas, and requests with the wrong epoch are rejected', async () => {
  const [a, b, c] = [
    await startStoreWithStubAgent('a'),
    await startStoreWithStubAgent('b'),
    await startStoreWithStubAgent('c'),
  ]
  ring = { epoch: 2, range: FULL_RANGE, writes: [['a', 'b'], ['c']], reads: ['a', 'b'], since: 2 }
  for (const { announceRecord, epochReports } of [a, b, c]) {
    announceRecord()
    await until(() => epochReports.length > 1)
    expect(epochReports).toEqual(['{"epoch":1}', '{"epoch":2}'])
  }
  const write = (epoch: number): Promise<Response> =>
    fetch(`${storeUrls.get('b')}?word=old&epoch=${epoch}`, {
      method: 'POST',
      body: '["old",1,"there"]',
    })
  expect([(await write(1)).status, (await write(3)).status]).toEqual([409, 409])
  expect(b.store.has('old')).toBe(false)
  expect((await write(2)).status).toBe(200)
  await a.store.put('new', 'there')
  expect([a, b, c].map(({ store }) => store.has('new'))).toEqual([true, true, true])
  expect([await c.store.get('new'), await c.store.get('none')]).toEqual([true, false])
})

test("a write supersedes an earlier one even if the coordinator's clock is behind", async () => {
  const [a, b] = [await startStoreWithStubAgent('a'), await startStoreWithStubAgent('b')]
  for (const { store } of [a, b]) store.write(['ahead', Date.now() + 60_000, 'there'])
  await a.store.put('ahead', 'deleted')
  expect([a, b].map(({ store }) => store.has('ahead'))).toEqual([false, false])
})

test('replicas resolve two writes with equal timestamps the same way in either order', async () => {
  const [a, b] = [await startStoreWithStubAgent('a'), await startStoreWithStubAgent('b')]
  const rows = [['word', 100, 'there'] as const, ['word', 100, 'deleted'] as const]
  for (const [word, time, state] of rows) a.store.write([word, time, state])
  for (const [word, time, state] of rows.reverse()) b.store.write([word, time, state])
  expect([a, b].map(({ store }) => store.has('word'))).toEqual([false, false])
})

test('a write made while a range is handed over is not dropped', async () => {
  const [a, b] = [await startStoreWithStubAgent('a'), await startStoreWithStubAgent('b')]
  a.store.write(['old', 100, 'there'])
  a.store.write(['changed', 100, 'there'])
  const owners = [{ hostId: 'owner', liveness: 'up' }]
  a.sendEvent('drop', { epoch: 1, ranges: [{ range: FULL_RANGE, owners }] })
  // Once it looks up the owner, which has no address yet, the store has already read its rows.
  await until(() => a.countGossipRequests() > 0)
  a.store.write(['changed', 200, 'there'])
  storeUrls.set('owner', String(storeUrls.get('b')))
  await until(() => a.posted.length > 0)
  expect(a.posted).toEqual(['/v1/drops/1/dropped '])
  expect([a.store.has('old'), a.store.has('changed')]).toEqual([false, true])
  expect([b.store.has('old'), b.store.has('changed')]).toEqual([true, true])
})

test('an unreachable streaming source does not block later moves', async () => {
  const a = await startStoreWithStubAgent('a')
  const first = a.stream()
  const task = {
    keyspace: 'words@2',
    range: FULL_RANGE,
    source: { hostId: 'nobody', liveness: 'up' },
    others: [],
    quorums: [{ of: ['nobody'], needed: 1 }],
  }
  a.sendEvent('copy', { move: 'm1', epoch: 1, tasks: [task] })
  await until(() => a.stream() !== first)
  // The old stream must be closed, because an agent allows only a few.
  expect(first?.destroyed).toBe(true)
  a.sendEvent('copy', { move: 'm2', epoch: 1, tasks: [] })
  await until(() => a.posted.length > 0)
  expect(a.posted).toEqual(['/v1/moves/m2/copied '])
})

test('interrupted streaming resumes after the ranges already received', async () => {
  const a = await startStoreWithStubAgent('a')
  const first = a.stream()
  const requestedRanges: (string | null)[] = []
  await startStubStore('b', ({ searchParams }, response) => {
    requestedRanges.push(searchParams.get('left'))
    if (requestedRanges.length === 2) response.destroy()
    else response.end(JSON.stringify({ promise: 0, floor: 0, rows: [] }))
  })
  const quorums = [{ of: ['b'], needed: 1 }]
  const task = { keyspace: 'words@2', source: { hostId: 'b', liveness: 'up' }, others: [], quorums }
  const tasks = [
    { ...task, range: ['0', '7'] },
    { ...task, range: ['7', '0'] },
  ]
  a.sendEvent('copy', { move: 'm1', epoch: 1, tasks })
  await until(() => a.stream() !== first)
  a.sendEvent('copy', { move: 'm1', epoch: 1, tasks })
  await until(() => a.posted.length > 0)
  expect(requestedRanges).toEqual(['0', '7', '7'])
})

test('a range is streamed from a majority if its previous owner is down', async () => {
  const [a, b, c] = [
    await startStoreWithStubAgent('a'),
    await startStoreWithStubAgent('b'),
    await startStoreWithStubAgent('c'),
  ]
  await startStubStore('away', (_, response) => response.destroy())
  b.store.write(['one', 100, 'there'])
  c.store.write(['two', 100, 'there'])
  const [source, ...others] = ['away', 'b', 'c'].map((hostId) => ({ hostId, liveness: 'up' }))
  const quorums = [{ of: ['away', 'b', 'c'], needed: 2 }]
  const task = { keyspace: 'words@2', range: FULL_RANGE, source, others, quorums }
  a.sendEvent('copy', { move: 'm1', epoch: 1, tasks: [task] })
  await until(() => a.posted.length > 0)
  expect([a.store.has('one'), a.store.has('two')]).toEqual([true, true])
})

test("streaming a range drops local rows below the source's purge watermark, unless it is a refill", async () => {
  const [a, b] = [await startStoreWithStubAgent('a'), await startStoreWithStubAgent('b')]
  const segment = { epoch: 1, range: FULL_RANGE, upTo: new Date(1000).toISOString() }
  a.sendEvent('raise', segment)
  await until(async () => JSON.stringify(await exchangeRows('a')).includes('"floor":1000'))
  b.store.write(['deleted', 100, 'there'])
  b.store.write(['new', 1100, 'there'])
  const source = { hostId: 'a', liveness: 'up' }
  const task = { keyspace: 'words@2', range: FULL_RANGE, source, others: [], quorums: [] }
  b.sendEvent('copy', { move: 'm1', epoch: 1, tasks: [{ ...task, refills: true }] })
  await until(() => b.posted.length > 0)
  expect([b.store.has('deleted'), b.store.has('new')]).toEqual([true, true])
  b.sendEvent('copy', { move: 'm2', epoch: 1, tasks: [task] })
  await until(() => b.posted.length > 1)
  expect([b.store.has('deleted'), b.store.has('new')]).toEqual([false, true])
})
