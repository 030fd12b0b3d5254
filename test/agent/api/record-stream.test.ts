/**
 * Tests the stream of ring records after a cluster recovery, which reuses epoch numbers. Event IDs
 * get one leading zero per recovery.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { createServer, type Server } from 'node:http'
import { assertDefined } from '../../../src/base/assert.js'
import { parseWatchPosition, RecordStream } from '../../../src/agent/api/record-stream.js'
import { Journal } from '../../../src/agent/events/journal.js'
import { streamText } from '../../../src/client/response-stream.js'
import { recoverRing } from '../../../src/cluster/changes/recovery.js'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.js'
import { networkTopologyStrategy } from '../../../src/ring/replication.js'
import { applyChanges, bootstrapRing, hostIdFor, withKeyspace } from '../../cluster/fixture.js'
import { createTestScope } from '../test-scope.js'

function withNewKeyspace(record: EncodedRecord, name: string): EncodedRecord {
  return applyChanges(record, [
    { kind: 'create', name, replication: networkTopologyStrategy({ dc1: 1 }) },
  ])
}

// Three of five nodes reached epoch 5 and were lost. The other two were at epoch 3, and recovery
// gives them a new epoch 4.
const second = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'))
const third = withNewKeyspace(second, 'a')
const recovery = recoverRing(third, ['n1', 'n2'].map(hostIdFor))
const fourth = assertDefined(
  recovery.kind === 'recovered' ? recovery.encoded : undefined,
  'a recovered record',
)
const lostHistory = [
  second,
  third,
  withNewKeyspace(third, 'b'),
  withNewKeyspace(withNewKeyspace(third, 'b'), 'c'),
]

let history: readonly EncodedRecord[] = []
let recalls = false
const journal = new Journal({ name: 'n1', hostId: hostIdFor('n1') }, () => 0)
const stream = new RecordStream(createTestScope(), journal, () => ({
  history,
  isFetchingHistory: recalls,
}))
let server: Server
let url = ''

beforeAll(async () => {
  server = createServer(({ headers, url: path = '' }, response) => {
    const last = headers['last-event-id']
    const from = new URL(path, 'http://n1').searchParams.get('from')
    const wanted = from === null ? undefined : Number(from)
    const oldest = stream.serve(
      response,
      typeof last === 'string' ? parseWatchPosition(last) : wanted,
    )
    if (oldest !== undefined) response.writeHead(410).end()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  url = `http://127.0.0.1:${typeof address === 'object' ? address?.port : 0}/`
})

afterAll(() => {
  stream.close()
  server.close().closeAllConnections()
})

/** Returns the event IDs in the first chunk of the stream, or ['trimmed'] on 410. */
async function fetchEventIds(query: string, last?: string): Promise<readonly string[]> {
  const headers: Record<string, string> = last === undefined ? {} : { 'last-event-id': last }
  const answer = await fetch(url + query, { headers })
  if (answer.status === 410) return ['trimmed']
  for await (const text of streamText(answer, 5000))
    return (text.match(/^id: \d+$/gm) ?? []).map((line) => line.slice(4))
  return []
}

test('a watcher that saw lost epochs receives the records that reuse their numbers', async () => {
  history = lostHistory
  expect(await fetchEventIds('?from=2')).toEqual(['1', '2', '3', '4', '5'])
  history = [second, third, fourth]
  expect(await fetchEventIds('', '5')).toEqual(['3', '04'])
  expect(await fetchEventIds('', '3')).toEqual(['3', '04'])
  // These watchers have already seen the recovery, or start from the current history.
  expect(await fetchEventIds('', '04')).toEqual(['04'])
  expect(await fetchEventIds('?from=4')).toEqual(['3', '04'])
  expect(await fetchEventIds('?from=5')).toEqual(['04'])
  expect(await fetchEventIds('')).toEqual(['3', '04'])
})

test('an agent unaware of a recovery sends no old records to a watcher that saw it', async () => {
  history = lostHistory
  expect(await fetchEventIds('', '04')).toEqual(['04'])
})

test('if the history starts at the recovery, a watcher receives all records since then', async () => {
  history = [fourth]
  expect(await fetchEventIds('', '3')).toEqual(['3', '04'])
  expect(await fetchEventIds('', '5')).toEqual(['3', '04'])
  expect(await fetchEventIds('', '2')).toEqual(['trimmed'])
  expect(await fetchEventIds('?from=5')).toEqual(['04'])
})

test('a watcher waits while the agent fetches history, and misses no record after the recovery', async () => {
  const [fifth, sixth] = [
    withNewKeyspace(fourth, 'd'),
    withNewKeyspace(withNewKeyspace(fourth, 'd'), 'e'),
  ]
  recalls = true
  history = [fifth]
  expect(await fetchEventIds('', '2')).toEqual(['2'])
  const answer = await fetch(url, { headers: { 'last-event-id': '5' } })
  const ids: string[] = []
  for await (const text of streamText(answer, 5000)) {
    ids.push(...(text.match(/^id: \d+$/gm) ?? []).map((line) => line.slice(4)))
    if (ids.includes('06')) break
    history = [fifth, sixth]
    journal.emit({ level: 'info', event: 'ring.changed', details: {} })
    recalls = false
    history = [second, third, fourth, fifth, sixth]
    journal.emit({ level: 'info', event: 'ring.recalled', details: {} })
  }
  expect(ids).toEqual(['4', '04', '05', '06'])
})

test('a watcher of an epoch that is still being fetched starts there, not at the recovery', async () => {
  const fifth = withNewKeyspace(fourth, 'd')
  recalls = true
  history = [withNewKeyspace(fifth, 'e')]
  const answer = await fetch(`${url}?from=5`)
  const ids: string[] = []
  for await (const text of streamText(answer, 5000)) {
    ids.push(...(text.match(/^id: \d+$/gm) ?? []).map((line) => line.slice(4)))
    if (ids.includes('06')) break
    recalls = false
    history = [second, third, fourth, fifth, ...history]
    journal.emit({ level: 'info', event: 'ring.recalled', details: {} })
  }
  expect(ids).toEqual(['4', '05', '06'])
})

test('an event ID encodes the recovery generation and still parses as the epoch number', () => {
  expect(['-1', '0', '00', '12', '012', '0010'].map(parseWatchPosition)).toEqual([
    { epoch: -1, generation: 0 },
    { epoch: 0, generation: 0 },
    { epoch: 0, generation: 1 },
    { epoch: 12, generation: 0 },
    { epoch: 12, generation: 1 },
    { epoch: 10, generation: 2 },
  ])
  expect(['x', '1.5', '1e99'].map(parseWatchPosition)).toEqual([undefined, undefined, undefined])
  expect(Number('012') + 1).toBe(13)
})
