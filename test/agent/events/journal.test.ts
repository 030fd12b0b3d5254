/** Tests the event journal: IDs, retention, replay with gap detection, and event formatting. */
import { expect, jest, test } from '@jest/globals'
import { sayingOf } from '../../../src/agent/events/events.js'
import { flat } from '../../../src/agent/events/saying.js'
import { eventText } from '../../../src/agent/events/event-text.js'
import { logOver, type LoggedLine } from '../../../src/agent/events/log.js'
import { Journal } from '../../../src/agent/events/journal.js'
import { identityOf } from '../../../src/gossip/identity.js'

const START = Date.UTC(2026, 10, 23, 12, 0, 0)
const own = { name: 'n1', hostId: '00000000-0000-4000-8000-000000000001' }
const other = identityOf({
  hostId: '00000000-0000-4000-8000-000000000002',
  generation: 7,
  address: '127.0.0.1:7002',
  name: 'n2',
  dc: 'dc1',
  rack: 'rack1',
  tokenCount: 16,
  tokenDigest: 0,
})

function journalOf(count: number, kept = 4): Journal {
  const journal = new Journal(own, () => START, kept)
  for (let i = 1; i <= count; i++) journal.announce({ level: 'info', event: `e${i}`, details: {} })
  return journal
}

function names(journal: Journal, id: string | undefined): readonly string[] {
  return journal.since(id).missed.map(({ event }) => event)
}

test('an event emitted by a listener is delivered and logged after its cause', () => {
  const journal = journalOf(0)
  const [heard, written]: string[][] = [[], []]
  const announce = (event: string): void => {
    journal.announce({ level: 'info', event, details: {} }, (said) => written?.push(said.event))
  }
  journal.subscribe(({ event }) => {
    if (event === 'cause') announce('effect')
  })
  journal.subscribe(({ event }) => heard?.push(event))
  announce('cause')
  announce('later')
  const all = ['cause', 'effect', 'later']
  expect([heard, written]).toEqual([all, all])
})

test('since returns the events after the given ID', () => {
  const journal = journalOf(3)
  expect(names(journal, `${START}-1`)).toEqual(['e2', 'e3'])
  expect(journal.since(`${START}-1`)).toMatchObject({ gap: false, at: `${START}-1` })
})

test('since returns nothing for the latest ID or no ID', () => {
  const journal = journalOf(3)
  expect(journal.since(`${START}-3`)).toEqual({ missed: [], gap: false, at: `${START}-3` })
  expect(journal.since(undefined)).toEqual({ missed: [], gap: false, at: `${START}-3` })
})

test('since reports a gap if missed events were evicted', () => {
  const journal = journalOf(10)
  expect(names(journal, `${START}-3`)).toEqual(['e7', 'e8', 'e9', 'e10'])
  expect(journal.since(`${START}-3`)).toMatchObject({ gap: true, at: `${START}-6` })
  expect(journal.since(`${START}-6`).gap).toBe(false)
})

test.each([`${START - 1}-2`, `${START}-99`, 'junk', ''])(
  'since reports a gap for the unknown ID %j and returns all retained events',
  (id) => {
    const journal = journalOf(2)
    expect(journal.since(id)).toMatchObject({ gap: true, at: `${START}-0` })
    expect(names(journal, id)).toEqual(['e1', 'e2'])
  },
)

test('a listener receives events until it unsubscribes', () => {
  const journal = journalOf(0)
  const heard: string[] = []
  const stop = journal.subscribe(({ event }) => heard.push(event))
  journal.announce({ level: 'info', event: 'a', details: {} })
  stop()
  journal.announce({ level: 'info', event: 'b', details: {} })
  expect(heard).toEqual(['a'])
  expect([...journal.counts]).toEqual([
    ['a', 1],
    ['b', 1],
  ])
})

test("a listener's exception is rethrown later and does not affect other listeners", () => {
  const later: (() => void)[] = []
  const spy = jest.spyOn(globalThis, 'queueMicrotask').mockImplementation((act) => later.push(act))
  const journal = journalOf(0)
  const heard: string[] = []
  journal.subscribe(() => {
    throw new Error('of the program')
  })
  journal.subscribe(({ event }) => heard.push(event))
  expect(journal.announce({ level: 'info', event: 'a', details: {} }).event).toBe('a')
  spy.mockRestore()
  expect(heard).toEqual(['a'])
  expect(later).toHaveLength(1)
  expect(later[0]).toThrow('of the program')
})

test('a member event names the member as node and the reporter as agent', () => {
  const said = journalOf(0).announce(
    sayingOf({
      kind: 'member.down',
      member: other,
      by: [{ name: 'n3', hostId: null, phi: 8.5 }],
    }),
  )
  expect(flat(said)).toEqual({
    time: '2026-11-23T12:00:00.000Z',
    level: 'warn',
    event: 'member.down',
    node: 'n2',
    hostId: other.hostId,
    agent: 'n1',
    address: '127.0.0.1:7002',
    generation: 7,
    by: [{ name: 'n3', hostId: null, phi: 8.5 }],
    id: `${START}-1`,
  })
  expect(eventText(said)).toBe(
    'member.down n2 (00000000) address=127.0.0.1:7002 generation=7 by=n3(phi 8.5)',
  )
})

test('an event about the agent itself names the agent as node', () => {
  const said = journalOf(0).announce(sayingOf({ kind: 'health.changed', score: 2 }))
  expect(flat(said)).toMatchObject({ node: 'n1', hostId: own.hostId, agent: 'n1', score: 2 })
  expect(eventText(said)).toBe('health.changed score=2')
})

test('the log distinguishes the agent from another node with the same name', () => {
  const lines: string[] = []
  const write = ({ message }: LoggedLine): void => void lines.push(message)
  const log = logOver(() => true, write, own)
  for (const about of [own, { ...other, name: own.name }])
    log.event(journalOf(0).announce({ level: 'warn', event: 'member.down', about, details: {} }))
  expect(lines).toEqual(['member.down', 'member.down n1 (00000000)'])
})
