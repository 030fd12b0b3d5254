/** Tests the items of several agents' histories, and the outages in one of them. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { estimateOffset } from '../../../src/features/history/agent/history-replies.ts'
import { findPastOutages } from '../../../src/features/history/core/outages.ts'
import { merge, observe, type Sighting } from './sightings.ts'

const mergeTimeline = (sightings: readonly Sighting[]) =>
  merge(sightings).items.map((item) => ({ ...item, agents: item.observers.length }))

const seenByOthers = (time: number, event: string, more?: Partial<Sighting>) =>
  [1, 2, 4, 5, 6].map((agent) => observe(agent, time + agent, event, more))

const summarize = (observations: readonly Sighting[]) =>
  mergeTimeline(observations).map(({ event, agents, own }) => [
    event,
    agents,
    ...own.map((each) => each.event),
  ])

test('a pause and a later restart take four lines, each with its cause', () => {
  expect(
    summarize([
      ...seenByOthers(103_000, 'member.down', { detail: 'silence' }),
      observe(3, 110_000, 'node.stalled', { millis: 9900 }),
      ...seenByOthers(110_010, 'member.up'),
      observe(3, 115_000, 'agent.stopping'),
      ...seenByOthers(115_010, 'member.down', { detail: 'stop' }),
      observe(3, 117_000, 'agent.ready'),
      ...seenByOthers(117_010, 'member.up'),
    ]),
  ).toEqual([
    ['member.down', 5, 'node.stalled'],
    ['member.up', 5],
    ['member.down', 5, 'agent.stopping'],
    ['member.up', 5, 'agent.ready'],
  ])
})

test('downs that different agents recorded an hour apart are two lines', () => {
  const downs = [observe(1, 0, 'member.down'), observe(2, 3_600_000, 'member.down')]
  expect(mergeTimeline(downs)).toHaveLength(2)
})

test('a ring change that a member applies a day later is one line', () => {
  const changes = [observe(1, 0, 'ring.changed'), observe(2, 86_400_000, 'ring.changed')]
  expect(summarize(changes)).toEqual([['ring.changed', 2]])
})

test('a down is one line with the usual cause, although the agents differ on that', () => {
  const downs = ['crash', 'silence', 'silence'].map((detail, agent) =>
    observe(agent, agent, 'member.down', { detail }),
  )
  expect(mergeTimeline(downs)).toMatchObject([{ agents: 3, detail: 'silence' }])
})

test('a stall explains no verdict from before it, and none on another node', () => {
  expect(
    summarize([
      ...seenByOthers(90_000, 'member.down'),
      ...seenByOthers(105_000, 'member.down', { hostId: 'id7' }),
      observe(3, 110_000, 'node.stalled', { millis: 9900 }),
    ]),
  ).toEqual([
    ['member.down', 5],
    ['member.down', 5],
    ['node.stalled', 1],
  ])
})

test('each of several quick restarts stands beside its own verdict', () => {
  const restarts = [10_000, 11_000, 12_000].flatMap((time) => [
    observe(3, time, 'agent.ready'),
    ...seenByOthers(time + 10, 'member.up'),
  ])
  expect(summarize(restarts)).toEqual(
    Array.from({ length: 3 }, () => ['member.up', 5, 'agent.ready']),
  )
})

test('an up belongs to the start that it shows, also if its observer has a slower clock', () => {
  const { items } = merge([
    observe(3, 1000, 'agent.ready'),
    observe(3, 62_000, 'agent.ready'),
    observe(1, 61_995, 'member.up'),
  ])
  expect(items).toMatchObject([{ first: 1000 }, { event: 'member.up', own: [{ first: 62_000 }] }])
})

test('a start or a stop explains no verdict on a later or an earlier outage', () => {
  expect(
    summarize([
      observe(3, 1000, 'agent.ready'),
      ...seenByOthers(5000, 'member.down'),
      ...seenByOthers(9000, 'member.up'),
      observe(3, 9500, 'agent.stopping'),
      observe(3, 9800, 'agent.ready'),
      ...seenByOthers(9810, 'member.up'),
      ...seenByOthers(20_000, 'member.down'),
    ]),
  ).toEqual([
    ['agent.ready', 1],
    ['member.down', 5],
    ['member.up', 5],
    ['agent.stopping', 1],
    ['member.up', 5, 'agent.ready'],
    ['member.down', 5],
  ])
})

test('each outage of a flapping node is one line, whichever agents have missed it', async () => {
  const witnesses = fc.uniqueArray(fc.integer({ min: 4, max: 11 }))
  await fc.assert(
    fc.property(fc.array(witnesses, { minLength: 1, maxLength: 8 }), (outages) => {
      // One agent has seen them all, after the others.
      const observations = outages.flatMap((agents, i) =>
        [...agents, 1].map((agent, order) => observe(agent, 5000 * i + 10 * order, 'member.down')),
      )
      expect(mergeTimeline(observations).map(({ first, agents }) => [first, agents])).toEqual(
        outages.map((agents, i) => [5000 * i, agents.length + 1]),
      )
    }),
    { seed: 1 },
  )
})

test("an agent whose clock was set does not date a line that others' clocks can", () => {
  const doubtful = observe(9, 1000, 'member.down', { isTimeUncertain: true })
  expect(mergeTimeline([doubtful])).toMatchObject([{ isTimeUncertain: true }])
  expect(mergeTimeline([doubtful, ...seenByOthers(5000, 'member.down')])).toMatchObject([
    { first: 5001, last: 5006, agents: 6, isTimeUncertain: false },
  ])
})

test.each([
  { reading: 1040, offset: 0 },
  { reading: 61_090, offset: 60_000 },
  { reading: -58_910, offset: -60_000 },
])('a reading of $reading during a call means an offset of $offset', ({ reading, offset }) => {
  expect(estimateOffset(reading, 1000, 1100, 20)).toBe(offset)
})

test("an outage has no end if the agent's own stop hid it, and the present one is not past", () => {
  expect(
    findPastOutages([
      observe(1, 1000, 'member.down', { detail: 'crash' }),
      observe(1, 2000, 'member.up'),
      observe(1, 3000, 'member.down', { detail: 'silence' }),
      observe(1, 9000, 'agent.ready'),
      observe(1, 10_000, 'member.down', { detail: 'stop' }),
    ]),
  ).toEqual([
    { from: 1000, to: 2000, cause: 'crash' },
    { from: 3000, to: null, cause: 'silence' },
  ])
})

test("an agent's own stall is an outage if its peers could notice it", () => {
  const stalls = [300, 4000].map((millis) => observe(3, 9000, 'node.stalled', { millis }))
  expect(findPastOutages(stalls)).toEqual([{ from: 5000, to: 9000, cause: 'stall' }])
})
