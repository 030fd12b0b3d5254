/** Tests which events and fields enter the history. */
import { expect, test } from '@jest/globals'
import { at } from '../../../src/base/assert.ts'
import { CORRECTION_EVENT } from '../../../src/features/history/core/correction.ts'
import { HistoryRecorder } from '../../../src/features/history/core/recorder.ts'
import { TOPICS, type RecordedEntry } from '../../../src/features/history/core/entry.ts'
import { PHI_CRASH_PROOF } from '../../../src/gossip/accusation.ts'
import type { Evidence } from '../../../src/gossip/view.ts'
import type { Node, NodeEvent } from '../../../src/node/node.ts'

const OWN_GENERATION = 100

/** @param peerClocks those of the peers, minus the monotonic clock */
function setUp(evidence: readonly Partial<Evidence>[] = [], peerClocks: number[] = []) {
  const time = { now: 0, wall: 10_000 }
  const identityOf = () => ({ name: 'n1', generation: OWN_GENERATION })
  const node = {
    ...{ self: 'id1', running: true, knowsCluster: true, previousRunSeenAt: 0 },
    ...{ identityOf, evidence: () => evidence, listClockOffsets: () => peerClocks },
  }
  const entries: RecordedEntry[] = []
  const recorder = new HistoryRecorder({
    node: node as unknown as Node,
    readClocks: () => time,
    after: () => () => undefined,
    add: (_, entry) => entries.push(entry),
  })
  const tell = (kind: string, name: string, generation = OWN_GENERATION - 1): void => {
    const member = { hostId: name, name, generation, role: 'storing' }
    recorder.handleNodeEvent({ kind, member } as NodeEvent)
  }
  return { recorder, entries, time, tell }
}

test('a starting agent records who is absent or started after it, but not who was already up', () => {
  const { entries, tell } = setUp()
  tell('member.up', 'earlier')
  tell('member.left', 'departed')
  tell('member.down', 'absent')
  tell('member.up', 'later', OWN_GENERATION + 1)
  expect(entries).toMatchObject([
    { event: 'member.down', name: 'absent', detail: 'unmet' },
    { event: 'member.up', name: 'later' },
  ])
})

test.each([
  { phis: [9], cause: 'silence' },
  { phis: [PHI_CRASH_PROOF], cause: 'crash' },
  { phis: [PHI_CRASH_PROOF, 9], cause: 'silence' },
])('a down after suspicions with $phis has the cause $cause', ({ phis, cause }) => {
  const suspicions = phis.flatMap((phi) => [{ kind: 'refuted' }, { kind: 'suspect', phi }])
  const { entries, tell } = setUp([...suspicions, { kind: 'down' }])
  tell('member.up', 'n2')
  tell('member.down', 'n2')
  expect(entries).toMatchObject([{ event: 'member.down', detail: cause }])
})

test('a refuted suspicion is recorded with its length', () => {
  const { entries, tell } = setUp([
    { kind: 'suspect', time: 8500 },
    { kind: 'refuted', time: 10_000 },
  ])
  tell('member.refuted', 'n2')
  expect(entries).toMatchObject([{ event: 'member.refuted', millis: 1500 }])
})

test('a step of the wall clock is recorded once, before the next entry', () => {
  const { recorder, entries, time } = setUp()
  time.wall -= 5000
  for (const millis of [1, 2]) recorder.handleNodeEvent({ kind: 'node.stalled', millis })
  expect(entries).toMatchObject([
    { event: 'clock.stepped', millis: -5000 },
    { millis: 1 },
    { millis: 2 },
  ])
})

test('a failed write is recorded without its key', () => {
  const { recorder, entries } = setUp()
  recorder.handleNodeEvent({ kind: 'store.failed', key: 'secret' })
  expect(entries).toMatchObject([{ event: 'store.failed' }])
  expect(JSON.stringify(entries)).not.toContain('secret')
})

test.each([
  { peers: [70_000, 70_010], time: 70_000 },
  { peers: [70_000, 10_000], time: 10_000 },
  { peers: [70_000], time: 10_000 },
  { peers: [10_900, 10_900], time: 10_000 },
])("beside peers' clocks that show $peers, an entry has the time $time", ({ peers, time }) => {
  const { recorder, entries } = setUp([], peers)
  recorder.handleNodeEvent({ kind: 'node.stalled', millis: 1 })
  expect(recorder.flush()).toBe(time)
  expect(entries).toMatchObject([{ time }])
})

test.each([
  { events: [], millis: [] },
  { events: ['agent.ready', 'agent.stopping'], millis: [] },
  { events: ['agent.stopping', 'agent.ready', 'clock.stepped'], millis: [9000] },
])('after $events, the previous run lacks its stop: $millis', ({ events, millis }) => {
  const { recorder, entries } = setUp()
  const earlier = events.map((event, i) => recorder.createEntry(1000 * i, event))
  recorder.handleNodeEvent({ kind: 'gossip.started' } as NodeEvent)
  recorder.recordPreviousRun([...earlier, ...entries])
  const marks = entries.filter(({ event }) => event === 'agent.unstopped')
  expect(marks.map((mark) => mark.millis)).toEqual(millis)
})

test.each([
  { past: '0.14.0', lead: 60_000, marks: TOPICS.length },
  { past: '0.14.0', lead: 900, marks: 0 },
  { past: 'this build', lead: 60_000, marks: 0 },
  { past: 'nothing', lead: 60_000, marks: 0 },
])('after $past, clocks that lead by $lead ms mark $marks topics', ({ past, lead, marks }) => {
  const earlier = setUp()
  if (past !== 'nothing') earlier.recorder.handleNodeEvent({ kind: 'gossip.started' } as NodeEvent)
  const { recorder, entries } = setUp([], [10_000 + lead, 10_000 + lead])
  recorder.recordPreviousRun(
    earlier.entries.map(({ tags: _, ...old }, i) =>
      past === '0.14.0' ? old : at(earlier.entries, i),
    ),
  )
  recorder.flush()
  const isMark = ({ event }: RecordedEntry) => event === CORRECTION_EVENT
  expect(entries.filter(isMark)).toHaveLength(marks)
  expect(entries.findLastIndex(isMark)).toBe(marks - 1)
})
