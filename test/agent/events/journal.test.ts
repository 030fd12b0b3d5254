/** Tests the event journal: IDs, retention, replay with gap detection, and event formatting. */
import { expect, jest, test } from '@jest/globals'
import { toEventPayload } from '../../../src/agent/events/events.ts'
import { flattenEvent } from '../../../src/agent/events/event-types.ts'
import { formatEvent } from '../../../src/agent/events/event-text.ts'
import { createLog, type LoggedLine } from '../../../src/agent/events/log.ts'
import { Journal } from '../../../src/agent/events/journal.ts'
import { createIdentity } from '../../../src/gossip/identity.ts'

const START_TIME_MS = Date.UTC(2026, 10, 23, 12, 0, 0)
const localNode = { name: 'n1', hostId: '00000000-0000-4000-8000-000000000001' }
const otherNode = createIdentity({
  hostId: '00000000-0000-4000-8000-000000000002',
  generation: 7,
  address: '127.0.0.1:7002',
  name: 'n2',
  dc: 'dc1',
  rack: 'rack1',
  tokenCount: 16,
  tokenDigest: 0,
})

function createJournal(count: number, capacity = 4): Journal {
  const journal = new Journal(localNode, () => START_TIME_MS, capacity)
  for (let i = 1; i <= count; i++) journal.emit({ level: 'info', event: `e${i}`, details: {} })
  return journal
}

function missedEventNames(journal: Journal, id: string | undefined): readonly string[] {
  return journal.getEventsSince(id).missed.map(({ event }) => event)
}

test('an event emitted by a listener is delivered and logged after its cause', () => {
  const journal = createJournal(0)
  const received: string[] = []
  const written: string[] = []
  const emit = (event: string): void => {
    journal.emit({ level: 'info', event, details: {} }, (emitted) => written.push(emitted.event))
  }
  journal.subscribe(({ event }) => {
    if (event === 'cause') emit('effect')
  })
  journal.subscribe(({ event }) => received.push(event))
  emit('cause')
  emit('later')
  const all = ['cause', 'effect', 'later']
  expect([received, written]).toEqual([all, all])
})

test('getEventsSince returns the events after the given ID', () => {
  const journal = createJournal(3)
  expect(missedEventNames(journal, `${START_TIME_MS}-1`)).toEqual(['e2', 'e3'])
  expect(journal.getEventsSince(`${START_TIME_MS}-1`)).toMatchObject({
    gap: false,
    at: `${START_TIME_MS}-1`,
  })
})

test('getEventsSince returns nothing for the latest ID or no ID', () => {
  const journal = createJournal(3)
  expect(journal.getEventsSince(`${START_TIME_MS}-3`)).toEqual({
    missed: [],
    gap: false,
    at: `${START_TIME_MS}-3`,
  })
  expect(journal.getEventsSince(undefined)).toEqual({
    missed: [],
    gap: false,
    at: `${START_TIME_MS}-3`,
  })
})

test('getEventsSince reports a gap if missed events were evicted', () => {
  const journal = createJournal(10)
  expect(missedEventNames(journal, `${START_TIME_MS}-3`)).toEqual(['e7', 'e8', 'e9', 'e10'])
  expect(journal.getEventsSince(`${START_TIME_MS}-3`)).toMatchObject({
    gap: true,
    at: `${START_TIME_MS}-6`,
  })
  expect(journal.getEventsSince(`${START_TIME_MS}-6`).gap).toBe(false)
})

test.each([`${START_TIME_MS - 1}-2`, `${START_TIME_MS}-99`, 'junk', ''])(
  'getEventsSince reports a gap for the unknown ID %j and returns all retained events',
  (id) => {
    const journal = createJournal(2)
    expect(journal.getEventsSince(id)).toMatchObject({ gap: true, at: `${START_TIME_MS}-0` })
    expect(missedEventNames(journal, id)).toEqual(['e1', 'e2'])
  },
)

test('a listener receives events until it unsubscribes', () => {
  const journal = createJournal(0)
  const received: string[] = []
  const unsubscribe = journal.subscribe(({ event }) => received.push(event))
  journal.emit({ level: 'info', event: 'a', details: {} })
  unsubscribe()
  journal.emit({ level: 'info', event: 'b', details: {} })
  expect(received).toEqual(['a'])
  expect([...journal.counts]).toEqual([
    ['a', 1],
    ['b', 1],
  ])
})

test("a listener's exception is rethrown later and does not affect other listeners", () => {
  const deferredTasks: (() => void)[] = []
  const spy = jest
    .spyOn(globalThis, 'queueMicrotask')
    .mockImplementation((task) => deferredTasks.push(task))
  const journal = createJournal(0)
  const received: string[] = []
  journal.subscribe(() => {
    throw new Error('of the program')
  })
  journal.subscribe(({ event }) => received.push(event))
  expect(journal.emit({ level: 'info', event: 'a', details: {} }).event).toBe('a')
  spy.mockRestore()
  expect(received).toEqual(['a'])
  expect(deferredTasks).toHaveLength(1)
  expect(deferredTasks[0]).toThrow('of the program')
})

test('a member event names the member as node and the reporter as agent', () => {
  const emitted = createJournal(0).emit(
    toEventPayload({
      kind: 'member.down',
      member: otherNode,
      by: [{ name: 'n3', hostId: null, phi: 8.5 }],
    }),
  )
  expect(flattenEvent(emitted)).toEqual({
    time: '2026-11-23T12:00:00.000Z',
    level: 'warn',
    event: 'member.down',
    node: 'n2',
    hostId: otherNode.hostId,
    agent: 'n1',
    address: '127.0.0.1:7002',
    generation: 7,
    by: [{ name: 'n3', hostId: null, phi: 8.5 }],
    id: `${START_TIME_MS}-1`,
  })
  expect(formatEvent(emitted)).toBe(
    'member.down n2 (00000000) address=127.0.0.1:7002 generation=7 by=n3',
  )
})

test('an event about the agent itself names the agent as node', () => {
  const emitted = createJournal(0).emit(toEventPayload({ kind: 'health.changed', score: 2 }))
  expect(flattenEvent(emitted)).toMatchObject({
    node: 'n1',
    hostId: localNode.hostId,
    agent: 'n1',
    score: 2,
  })
  expect(formatEvent(emitted)).toBe('health.changed score=2')
})

test('the log distinguishes the agent from another node with the same name', () => {
  const lines: string[] = []
  const write = ({ message }: LoggedLine): void => void lines.push(message)
  const log = createLog(() => true, write, localNode)
  for (const about of [localNode, { ...otherNode, name: localNode.name }])
    log.event(createJournal(0).emit({ level: 'warn', event: 'member.down', about, details: {} }))
  expect(lines).toEqual(['member.down', 'member.down n1 (00000000)'])
})
