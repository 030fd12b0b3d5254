/** Tests the incidents in written histories. `nights.medium.test.ts` checks drawn ones against their faults. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { EntryParser, formatEntry, parseEntry } from '../../../src/features/history/core/entry.ts'
import { mergeHistories, type MergedHistory } from '../../../src/features/history/core/merge.ts'
import { selectNodeHistory } from '../../../src/features/history/core/node-history.ts'
import { about, merge, observe } from './sightings.ts'

const RING = { hostId: '', name: '' }

/** The verdicts as 0.14.0 records them, without their lengths. */
const lose = (agents: number[], node: number, from: number, to: number, detail = 'silence') =>
  agents.flatMap((agent) => [
    observe(agent, from, 'member.down', { ...about(node), detail }),
    ...(to === Infinity ? [] : [observe(agent, to, 'member.up', about(node))]),
  ])

const isolate = (from: number, to: number) => [
  ...lose([1, 2, 3], 4, from, to),
  ...[1, 2, 3].flatMap((node) => lose([4], node, from + 6000, to)),
]

const summarize = ({ incidents }: MergedHistory) =>
  incidents.map(({ kind, cause, nodes }) => [kind, cause, nodes.map(({ name }) => name).join()])

test('the verdicts of a host that was cut off belong to its own incident, and stay among the items', () => {
  const merged = merge(isolate(10_000, 30_000))
  expect(summarize(merged)).toEqual([['cut-off', '', 'n4']])
  const { items } = selectNodeHistory(merged, { subjects: ['n1'], mentions: [] })
  expect(items.filter(({ event }) => event === 'member.down')).toMatchObject([
    { observers: ['n4'] },
  ])
})

test('a crash soon after a down that another agent saw is an incident and an item of its own', () => {
  const merged = merge([
    ...lose([3], 2, 10_000, 13_000),
    ...lose([1], 2, 19_000, 24_000, 'crash'),
    observe(2, 24_000, 'agent.ready', about(2)),
    observe(2, 13_000, 'member.refuted'),
  ])
  expect(summarize(merged)).toEqual([
    ['unreachable', '', 'n2'],
    ['down', 'crash', 'n2'],
  ])
  expect(merged.items.filter(({ event }) => event === 'member.down')).toHaveLength(2)
})

test('nodes are not called a datacenter while that of another member is unknown', () => {
  const histories = [1, 2].map((n) => {
    return { ...about(n), dc: 'east', entries: [observe(n, 1000, 'agent.ready', about(n))] }
  })
  const tell = (dc: string) =>
    mergeHistories(histories, { unread: [{ ...about(3), dc }] }).incidents[0]?.text
  expect(tell('west')).toContain('east')
  expect(tell('')).not.toContain('east')
})

test('a node is not called cut off if its history is absent, has a gap then, or ends too early', () => {
  const verdicts = lose([1, 2, 4], 3, 10_000, 30_000)
  expect(summarize(merge(verdicts, [3]))).toEqual([['cut-off', '', 'n3']])
  const histories = [1, 2, 3, 4].map((agent) => {
    const entries = verdicts.filter((entry) => entry.agent === agent)
    return { ...about(agent), entries, gaps: [{ from: 0, to: 20_000 }] }
  })
  const unended = merge(lose([1, 2, 4], 3, 10_000, Infinity), [3], { readUntil: 20_000 })
  for (const merged of [merge(verdicts), mergeHistories(histories), unended])
    expect(summarize(merged)).toEqual([['unreachable', '', 'n3']])
  expect(unended.incidents).toMatchObject([{ end: 20_000, endsLater: true }])
})

test('a node that first starts during a partition takes no majority from either side', () => {
  const entries = [4, 5].flatMap((node) => lose([1, 2, 3], node, 10_000, 30_000))
  const start = observe(6, 20_000, 'agent.ready', about(6))
  const { incidents } = mergeHistories([
    ...[1, 2, 3, 4, 5].map((n) => ({
      ...about(n),
      entries: entries.filter((it) => it.agent === n),
    })),
    { ...about(6), entries: [start], gaps: [{ from: -Infinity, to: 20_000 }] },
  ])
  expect(incidents.map(({ kind }) => kind)).toEqual(['cut-off', 'event'])
})

test('a stop that is not recorded has the bounds that are known, and a first start has none', () => {
  const starts = [1, 2].flatMap((agent) =>
    [1000, 900_000].map((time) => observe(agent, time + agent, 'agent.ready', about(agent))),
  )
  expect(merge(starts).incidents).toMatchObject([
    { kind: 'event', cause: 'agent.ready' },
    { kind: 'down', cause: 'unrecorded', startsAfter: 1001, start: 900_001, end: 900_002 },
  ])
})

test('the stages of a movement are one change, which a member that catches up does not date', () => {
  const epoch = (agent: number, time: number, number: number, ...tags: string[]) =>
    observe(agent, time, 'ring.changed', { ...RING, detail: `epoch ${number}`, tags })
  const stages = ['starts', 'continues', 'completes']
  const live = stages.map((stage, i) => epoch(1, 1000 * (i + 1), i + 2, 'live', stage, 'policy'))
  const late = stages.map((stage, i) => epoch(3, 90_000, i + 2, 'late', stage))
  const change = { kind: 'ring', cause: 'policy', start: 1000, end: 3000 }
  expect(merge([...live, ...late]).incidents).toMatchObject([change])
  expect(merge(late).incidents).toEqual([])
})

test('a member of 0.14.0 does not date the changes that it applies on its return', () => {
  const change = (agent: number, time: number) =>
    observe(agent, time, 'ring.changed', { ...RING, detail: 'epoch 2' })
  const start = observe(3, 89_000, 'agent.ready')
  const listChanges = ({ incidents }: MergedHistory) =>
    incidents.filter(({ kind }) => kind === 'ring')
  expect(listChanges(merge([start, change(3, 90_000)], [1]))).toMatchObject([
    { isTimeUncertain: true },
  ])
  expect(listChanges(merge([start, change(3, 90_000), change(1, 89_990)]))).toMatchObject([
    { isTimeUncertain: false },
  ])
})

test('stalls that caused no down are counted, and their finding is no incident', () => {
  const { incidents, besides } = merge([
    ...[10_000, 20_000].map((time) => observe(3, time, 'node.stalled', { millis: time / 20 })),
    observe(3, 20_001, 'finding.started', { detail: 'node.stalled' }),
    observe(3, 60_000, 'node.stalled', { millis: 9000 }),
    ...lose([1, 2], 3, 54_000, 60_001),
  ])
  expect(incidents).toMatchObject([{ kind: 'down', cause: 'stall', start: 51_000, millis: 9000 }])
  expect(besides).toMatchObject([{ node: { name: 'n3' }, stalls: 2, longestStall: 1000 }])
})

test('a lost quorum belongs to the outage that its agent saw', () => {
  const lost = observe(4, 17_000, 'quorum.lost', { ...about(4), detail: 'LOCAL_QUORUM shop' })
  expect(merge([...isolate(10_000, 30_000), lost]).incidents).toMatchObject([
    { quorums: [{ keyspace: 'shop', level: 'LOCAL_QUORUM', isOnlyThere: true }] },
  ])
})

test('repeats are one incident, and a wait that two agents record is one', () => {
  const flaps = [0, 40_000, 80_000].flatMap((time) => isolate(time, time + 20_000))
  expect(merge(flaps).incidents).toMatchObject([{ count: 3, start: 0, end: 100_000 }])
  const wait = { ...RING, millis: 5000, tags: ['id=7', 'policy'] }
  const waits = [1, 2].map((agent) => observe(agent, 9000 + agent, 'change.waits', wait))
  expect(merge(waits).incidents).toMatchObject([
    { kind: 'wait', cause: 'policy', start: 4001, end: Infinity },
  ])
})

test('tags are stored as strings after the mentions, which 0.14.0 accepts', () => {
  const entry = {
    ...about(1),
    time: 1,
    event: 'e',
    detail: '',
    millis: 0,
    mentions: ['n2'],
    tags: ['live'],
  }
  const line = formatEntry(entry).trim()
  expect(parseEntry(line)).toEqual(entry)
  expect((JSON.parse(line) as unknown[]).slice(6)).toEqual(['n2', expect.any(String)])
})

test('first starts that follow each other closely are one incident, until the latest', () => {
  const starts = [20, 40, 60, 150].map((s, i) => observe(i, 1000 * s, 'agent.ready', about(i)))
  expect(merge(starts).incidents).toMatchObject([
    { kind: 'event', start: 20_000, end: 60_000 },
    { kind: 'event', start: 150_000, end: 150_000 },
  ])
})

test('the first starts of other nodes hide no finding or suspicion of one that runs', () => {
  const { incidents, besides } = merge([
    ...Array.from({ length: 14 }, (_, i) =>
      observe(i + 1, 90_000 + i * 20_000, 'agent.ready', about(i + 1)),
    ),
    observe(1, 200_000, 'finding.started', { ...about(1), detail: 'disk.full' }),
    observe(2, 240_000, 'member.refuted', { ...about(1), millis: 900 }),
    observe(1, 300_000, 'finding.ended', { ...about(1), detail: 'disk.full' }),
  ])
  expect(incidents).toMatchObject([{ kind: 'event' }, { kind: 'finding', cause: 'disk.full' }])
  expect(besides).toMatchObject([{ node: { name: 'n1' }, suspicions: 1 }])
})

test('any entries, also contradictory ones, give incidents that do not end before they start', async () => {
  const node = fc.integer({ min: 1, max: 4 })
  const entry = fc
    .record({
      agent: node,
      subject: node,
      time: fc.nat(200_000),
      millis: fc.integer({ min: -9000, max: 90_000 }),
      detail: fc.constantFrom('silence', 'crash', 'stop', 'unmet'),
      event: fc.constantFrom(
        ...[
          'member.down',
          'member.up',
          'member.left',
          'link.broken',
          'link.healed',
          'node.stalled',
        ],
        ...['agent.ready', 'agent.stopping', 'agent.unstopped', 'change.waits', 'change.proceeds'],
      ),
    })
    .map(({ agent, subject, time, event, ...more }) =>
      observe(agent, time, event, { ...about(subject), ...more }),
    )
  await fc.assert(
    fc.property(fc.array(entry, { maxLength: 60, size: 'max' }), (entries) => {
      const wrong = merge(entries).incidents.filter(
        ({ start, end }) => !(Number.isFinite(start) && start <= end),
      )
      expect(wrong).toEqual([])
    }),
    { seed: 1 },
  )
})

test('the parser that shares its work reads what `parseEntry` reads, also of torn lines', async () => {
  const text = fc.constantFrom('', 'a', '1', ',1]', '",2')
  const fields = { event: text, hostId: text, name: text, detail: text }
  const numbers = { time: fc.nat(99), millis: fc.integer({ min: -9, max: 9 }) }
  const entry = fc.record({ ...fields, ...numbers, mentions: fc.array(text, { maxLength: 1 }) })
  const line = fc
    .tuple(entry, fc.constantFrom(0, 1, 2, 3), fc.constantFrom('', ']'))
    .map(([each, torn, end]) => formatEntry(each).slice(1, torn === 0 ? undefined : -torn) + end)
  const parser = new EntryParser()
  await fc.assert(
    fc.property(fc.array(line, { maxLength: 200, size: 'max' }), (lines) => {
      expect([...parser.parse(lines.join('\n'), 0)]).toEqual(
        lines.flatMap((it) => parseEntry(it) ?? []),
      )
    }),
    { seed: 1, numRuns: 20 },
  )
})
