/** Checks what the history tells of drawn nights against their injected faults. */
import { expect, test } from '@jest/globals'
import { NightJudge } from '../../../simulations/swarm/history/judge.ts'
import type { Night, NightFaultKind } from '../../../simulations/swarm/history/night.ts'
import { runNight } from '../../../simulations/swarm/history/night-run.ts'
import { tryNight } from '../../../simulations/swarm/history/trial.ts'
import type { Incident } from '../../../src/features/history/core/incident.ts'
import { mergeHistories } from '../../../src/features/history/core/merge.ts'
import { HistoryRecorder } from '../../../src/features/history/core/recorder.ts'
import { sample } from '../../harness/soak.ts'

function createNight(
  faults: [NightFaultKind, string, number, number][],
  more: Partial<Night> = {},
): Night {
  return {
    seed: 1,
    nodes: [1, 2, 3, 4].map((n) => ({ name: `n${n}`, dc: 'east' })),
    faults: faults.map(([kind, names, from, to]) => {
      const spell = { nodes: names.split(' '), from: 1000 * from, to: 1000 * to }
      return { ...spell, kind, spells: [spell], isOneWay: false }
    }),
    ...{ clocks: [], changes: [], noise: [], join: undefined, end: 130_000 },
    ...more,
  }
}

function tell(night: Night, createRecorder?: Parameters<typeof runNight>[1]) {
  const record = runNight(night, createRecorder)
  const { incidents } = mergeHistories(record.histories, { unread: record.unread })
  const judge = new NightJudge(night, record)
  const check = (told = incidents) =>
    [...judge.findUntrue(told), ...judge.findOmitted(told)].map(({ code }) => code)
  return { incidents, check }
}

test('no incident of a drawn night is invented, blames a healthy node or is absent', () => {
  const nights = Array.from({ length: sample(1000, 10) }, (_, i) => tryNight(i + 1, 8))
  expect(nights.filter(({ falsehoods }) => falsehoods.length > 0)).toEqual([])
  const outcomes = nights.flatMap(({ faults }) => faults.map(({ outcome }) => outcome))
  const { right = [], wrong = [] } = Object.groupBy(outcomes, (outcome) => outcome)
  expect(wrong.length).toBeLessThan(right.length / 10)
})

test('a short stall just before a short isolation is not blamed for its down', () => {
  expect(tryNight(199).falsehoods).toEqual([])
})

test('a node that lost only a minority is not called cut off with one that lost all', () => {
  expect(tryNight(498).falsehoods).toEqual([])
})

test('the outage of a node that restarts out of reach is open, and that of one in reach is not', () => {
  const stop = ['stop', 'n2', 30, 40] satisfies Parameters<typeof createNight>[0][number]
  const isolate = (from: number) => tell(createNight([stop, ['isolation', 'n2', from, Infinity]]))
  const unseen = isolate(35)
  expect(unseen.incidents).toContainEqual(expect.objectContaining({ cause: 'stop', end: Infinity }))
  expect(unseen.check()).toEqual([])
  const { incidents, check } = isolate(100)
  expect(check()).toEqual([])
  expect(check(incidents.map((it) => (it.cause === 'stop' ? { ...it, end: 80_000 } : it)))).toEqual(
    ['invented'],
  )
})

test('a host that lost its network lacks its quorum, and the judge objects if its peers are called down', () => {
  const { incidents, check } = tell(createNight([['isolation', 'n4', 30, 100]]))
  const quorums = [{ keyspace: 'shop', level: 'QUORUM', isAllKeys: true, isOnlyThere: true }]
  expect(incidents.filter(({ peers }) => peers.length > 0)).toMatchObject([
    { kind: 'cut-off', nodes: [{ name: 'n4' }], quorums },
  ])
  expect(check()).toEqual([])
  for (const kind of ['down', 'cut-off'] as const)
    expect(
      check(incidents.map((it) => (it.peers.length > 0 ? { ...it, kind, nodes: it.peers } : it))),
    ).toContain('blamed')
})

test('the judge objects if a crash soon after another outage is gone', () => {
  const { incidents, check } = tell(
    createNight([
      ['isolation', 'n3', 30, 60],
      ['crash', 'n2', 66, 72],
    ]),
  )
  expect(check()).toEqual([])
  expect(check(incidents.filter(({ cause }) => cause !== 'crash'))).toEqual(['omitted'])
})

test('the judge objects if an outage lasts too long, invents a lost quorum, or a power cut is gone', () => {
  const { incidents, check } = tell(
    createNight([
      ['crash', 'n2', 30, 40],
      ['power cut', 'n1 n2 n3 n4', 90, 100],
    ]),
  )
  const checkCrash = (change: Partial<Incident>) =>
    check(incidents.map((it) => (it.cause === 'crash' ? { ...it, ...change } : it)))
  const quorum = { keyspace: 'shop', level: 'QUORUM', dc: '', isAllKeys: true, isOnlyThere: false }
  expect(check()).toEqual([])
  expect([
    checkCrash({ end: 70_000 }),
    checkCrash({ end: Infinity }),
    checkCrash({ quorums: [quorum] }),
    check(incidents.filter(({ cause }) => cause !== 'unrecorded')),
  ]).toEqual([['invented'], ['invented'], ['invented'], ['omitted']])
})

test('a corrected clock invents an outage only if the recorder ignores the clocks of its peers', () => {
  const clocks = [
    { node: 'n3', at: 0, offset: -600_000 },
    { node: 'n3', at: 85_000, offset: 0 },
  ]
  const night = createNight(
    [
      ['crash', 'n2', 30, 60],
      ['stop', 'n3', 80, 90],
    ],
    { clocks },
  )
  expect(tell(night).check()).toEqual([])
  const planted = tell(
    night,
    (deps) =>
      new HistoryRecorder({
        ...deps,
        node: Object.assign(deps.node, { listClockOffsets: () => [] }),
      }),
  )
  expect(planted.check()).toContain('invented')
})

test('a change without a majority waits until the partition ends, and is dated then', () => {
  const { incidents, check } = tell(
    createNight([['partition', 'n1 n2', 30, 70]], { changes: [45_000] }),
  )
  const [wait, change] = ['wait', 'ring'].map((kind) => incidents.find((it) => it.kind === kind))
  expect(wait?.start).toBeCloseTo(45_000, -3)
  expect(wait?.end).toBeCloseTo(change?.start ?? 0, -4)
  expect(change?.start).toBeGreaterThan(70_000)
  expect(check()).toEqual([])
})

test('an idle cluster records nothing, and its recorders keep no timer', () => {
  let timers = 0
  const countAfter = (end: number) => {
    timers = 0
    const { histories } = runNight(createNight([], { end }), (deps) => {
      const after: typeof deps.after = (...args) => (timers++, deps.after(...args))
      return new HistoryRecorder({ ...deps, after })
    })
    return { timers, entries: histories.flatMap(({ entries }) => entries).length }
  }
  expect(countAfter(120_000)).toEqual(countAfter(20_000))
})
