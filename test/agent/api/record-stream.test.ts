/**
 * Tests the stream of ring records after a cluster recovery, which reuses epoch numbers. Event IDs
 * get one leading zero per recovery.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { createServer, type Server } from 'node:http'
import { assertDefined } from '../../../src/base/assert.ts'
import { parseWatchPosition, RecordStream } from '../../../src/agent/api/record-stream.ts'
import { Journal } from '../../../src/agent/events/journal.ts'
import { streamText } from '../../../src/client/response-stream.ts'
import { recoverRing } from '../../../src/cluster/changes/recovery/recovery.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { applyChanges, bootstrapRing, hostIdFor, withKeyspace } from '../../cluster/fixture.ts'
import { createTestScope } from '../test-scope.ts'
import { TEST_TIMEOUT_MS } from '../../harness/until.ts'

function withNewKeyspace(record: EncodedRecord, name: string): EncodedRecord {
  return applyChanges(record, [
    { kind: 'create', name, replication: networkTopologyStrategy({ dc1: 1 }) },
  ])
}

// Three of five nodes reached epoch 5 and were lost. The other two were at epoch 3, and recovery
// gives them a new epoch 4.
const epoch2 = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4', 'n5'))
const epoch3 = withNewKeyspace(epoch2, 'a')
const recovery = recoverRing(epoch3, ['n1', 'n2'].map(hostIdFor))
const recoveredEpoch4 = assertDefined(
  recovery.kind === 'recovered' ? recovery.encoded : undefined,
  'a recovered record',
)
const lostHistory = [
  epoch2,
  epoch3,
  withNewKeyspace(epoch3, 'b'),
  withNewKeyspace(withNewKeyspace(epoch3, 'b'), 'c'),
]

let history: readonly EncodedRecord[] = []
let isFetchingHistory = false
let journal: Journal
let stream: RecordStream
let server: Server
let url = ''

beforeEach(async () => {
  history = []
  isFetchingHistory = false
  journal = new Journal({ name: 'n1', hostId: hostIdFor('n1') }, () => 0)
  stream = new RecordStream(createTestScope(), journal, () => ({ history, isFetchingHistory }))
  server = createServer(({ headers, url: path = '' }, response) => {
    const lastEventId = headers['last-event-id']
    const from = new URL(path, 'http://n1').searchParams.get('from')
    const fromEpoch = from === null ? undefined : Number(from)
    const oldest = stream.serve(
      response,
      typeof lastEventId === 'string' ? parseWatchPosition(lastEventId) : fromEpoch,
    )
    if (oldest !== undefined) response.writeHead(410).end()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  url = `http://127.0.0.1:${typeof address === 'object' ? address?.port : 0}/`
})

afterEach(() => {
  stream.close()
  server.close().closeAllConnections()
})

/** Returns the event IDs in the first chunk of the stream, or ['trimmed'] on 410. */
async function fetchEventIds(query: string, lastEventId?: string): Promise<readonly string[]> {
  const headers: Record<string, string> =
    lastEventId === undefined ? {} : { 'last-event-id': lastEventId }
  const response = await fetch(url + query, { headers })
  if (response.status === 410) return ['trimmed']
  for await (const text of streamText(response, TEST_TIMEOUT_MS))
    return (text.match(/^id: \d+$/gm) ?? []).map((line) => line.slice(4))
  return []
}

test('a watcher that saw lost epochs receives the records that reuse their numbers', async () => {
  history = lostHistory
  expect(await fetchEventIds('?from=2')).toEqual(['1', '2', '3', '4', '5'])
  history = [epoch2, epoch3, recoveredEpoch4]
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
  history = [recoveredEpoch4]
  expect(await fetchEventIds('', '3')).toEqual(['3', '04'])
  expect(await fetchEventIds('', '5')).toEqual(['3', '04'])
  expect(await fetchEventIds('', '2')).toEqual(['trimmed'])
  expect(await fetchEventIds('?from=5')).toEqual(['04'])
})

test('a watcher waits while the agent fetches history, and misses no record after the recovery', async () => {
  const epoch5 = withNewKeyspace(recoveredEpoch4, 'd')
  const epoch6 = withNewKeyspace(withNewKeyspace(recoveredEpoch4, 'd'), 'e')
  isFetchingHistory = true
  history = [epoch5]
  expect(await fetchEventIds('', '2')).toEqual(['2'])
  const response = await fetch(url, { headers: { 'last-event-id': '5' } })
  const ids: string[] = []
  for await (const text of streamText(response, TEST_TIMEOUT_MS)) {
    ids.push(...(text.match(/^id: \d+$/gm) ?? []).map((line) => line.slice(4)))
    if (ids.includes('06')) break
    history = [epoch5, epoch6]
    journal.emit({ level: 'info', event: 'ring.changed', details: {} })
    isFetchingHistory = false
    history = [epoch2, epoch3, recoveredEpoch4, epoch5, epoch6]
    journal.emit({ level: 'info', event: 'ring.recalled', details: {} })
  }
  expect(ids).toEqual(['4', '04', '05', '06'])
})

test('a watcher of an epoch that is still being fetched starts there, not at the recovery', async () => {
  const epoch5 = withNewKeyspace(recoveredEpoch4, 'd')
  isFetchingHistory = true
  history = [withNewKeyspace(epoch5, 'e')]
  const response = await fetch(`${url}?from=5`)
  const ids: string[] = []
  for await (const text of streamText(response, TEST_TIMEOUT_MS)) {
    ids.push(...(text.match(/^id: \d+$/gm) ?? []).map((line) => line.slice(4)))
    if (ids.includes('06')) break
    isFetchingHistory = false
    history = [epoch2, epoch3, recoveredEpoch4, epoch5, ...history]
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
