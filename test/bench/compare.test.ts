import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from '@jest/globals'
import { ResultCache } from '../../bench/compare/cache.ts'
import { listGossipSituations } from '../../bench/compare/gossip-situations.ts'
import { summarizeObservations, type Observation } from '../../bench/compare/measure-gossip.ts'
import { listRingSituations } from '../../bench/compare/ring-situations.ts'
import type { MeasureName, RunResult } from '../../bench/compare/situation.ts'
import { chooseExitCode, compareRuns } from '../../bench/compare/verdicts.ts'
import { parseGossipScenario } from '../../simulations/command/gossip-file.ts'
import { parseRingScenario } from '../../simulations/command/ring-file.ts'
import { at } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'

type Values = readonly (number | null)[]

function toRuns(measure: MeasureName, values: Values): RunResult[] {
  return values.map((value) => ({ measures: { [measure]: value } }))
}

function listDifferences(measure: MeasureName, before: Values, after: Values): string[] {
  const comparison = compareRuns(toRuns(measure, before), toRuns(measure, after))
  if (comparison.kind !== 'compared') throw new Error(comparison.error)
  return comparison.measures
    .filter(({ verdict }) => verdict !== 'same')
    .map(({ of, verdict }) => `${of} ${verdict}`)
}

describe('the verdicts of a comparison of builds', () => {
  test.each<[string, MeasureName, Values, Values, string[]]>([
    ['a clear increase is worse', 'changeMs', [2000, 2100], [4000, 4100], ['mean worse']],
    ['a clear decrease is better', 'changeMs', [4000, 4100], [2000, 2100], ['mean better']],
    ['a difference below the smallest step is ignored', 'changeMs', [10, 10], [500, 500], []],
    ['a difference below 15 % is ignored', 'changeMs', [9000, 9000], [10_300, 10_300], []],
    ['a difference within the noise is ignored', 'changeMs', [1000, 3000], [3000, 7000], []],
    ['one new violation is worse', 'violations', [0, 0, 0, 0], [0, 0, 1, 0], ['mean worse']],
    [
      'a regression does not hide in its own variance',
      'healthyMarkedDown',
      [0, 0, 0, 0],
      [40, 90, 300, 20],
      ['mean worse'],
    ],
    [
      'the first unfinished run is worse',
      'changeMs',
      [9, 9, 9, 9],
      [9, 9, 9, null],
      ['unfinished runs worse'],
    ],
    ['one more unfinished run is ignored', 'changeMs', [9, 9, 9, null], [9, 9, null, null], []],
    ['unfinished runs are worse', 'changeMs', [9, 9], [null, null], ['unfinished runs worse']],
  ])('%s', (_, measure, before, after, expected) => {
    expect(listDifferences(measure, before, after)).toEqual(expected)
  })

  test('with four noisy seeds, under 5 % of equal builds differ, and over 90 % of doubled times', () => {
    const random = Random.from(1)
    const draw = (mean: number): number[] => [0, 1, 2, 3].map(() => mean * random.between(0.7, 1.3))
    const measureRate = (factor: number): number =>
      Array.from({ length: 1000 }, () =>
        listDifferences('changeMs', draw(5000), draw(5000 * factor)),
      ).flat().length / 1000
    expect(measureRate(1)).toBeLessThan(0.05)
    expect(measureRate(2)).toBeGreaterThan(0.9)
  })

  test('the exit code is 1 for a worse measure or a failing new build, and 2 if nothing was compared', () => {
    const fast = toRuns('changeMs', [1, 1])
    const slow = toRuns('changeMs', [900, 900])
    const failing = [at(fast, 0), { error: 'unknown field' }]
    const notRunByOld = compareRuns(failing, fast)
    expect(notRunByOld).toEqual({ kind: 'not run', by: 'old', error: 'unknown field' })
    expect(chooseExitCode([compareRuns(slow, fast), notRunByOld])).toBe(0)
    expect(chooseExitCode([compareRuns(slow, fast), compareRuns(fast, slow)])).toBe(1)
    expect(chooseExitCode([compareRuns(fast, fast), compareRuns(fast, failing)])).toBe(1)
    expect(chooseExitCode([notRunByOld])).toBe(2)
    expect(chooseExitCode([])).toBe(2)
  })
})

describe('the measures of a comparison of builds', () => {
  test('times and false alarms are computed from what each observer reported', () => {
    const groups = [{ observers: ['a', 'b', 'c'], members: ['x'] }]
    const expectations = [
      { name: 'detection', since: 100, groups },
      { name: 'healing', since: 200, groups },
    ] as const
    const reports: [number, Observation['kind'], string, string][] = [
      [50, 'member.down', 'a', 'x'],
      [60, 'member.down', 'a', 'slow'],
      [110, 'member.down', 'b', 'x'],
      [130, 'member.down', 'c', 'x'],
      [140, 'member.down', 'c', 'b'],
      [205, 'member.up', 'a', 'x'],
      [207, 'member.up', 'b', 'x'],
      [250, 'member.down', 'b', 'x'],
    ]
    const observations = reports.map(([time, kind, observer, member]) => {
      return { at: time, kind, observer, member }
    })
    expect(summarizeObservations({ expectations, impaired: ['slow'] }, observations)).toEqual({
      detectionMedianMs: 10,
      detectionLastMs: 30,
      healingMedianMs: 7,
      healingLastMs: null,
      healthyMarkedDown: 3,
      impairedMarkedDown: 1,
    })
  })

  test('this build accepts the scenario of every situation', () => {
    for (const { scenario, title } of listGossipSituations())
      expect(parseGossipScenario(scenario, title)).toMatchObject({ kind: 'scenario' })
    for (const { scenario, title } of listRingSituations())
      expect(parseRingScenario(scenario, title)).toMatchObject({ kind: 'ring' })
  })

  test('a cached result is returned only for the same scenario and seed', () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'compare-cache-'))
    const situations = listGossipSituations()
    const situation = at(situations, 0)
    const measures = { updateMedianMs: 3, updateLastMs: null }
    new ResultCache(folder.path).set({ situation, seed: 1 }, measures)
    const cache = new ResultCache(folder.path)
    const renamed = { ...situation, title: 'renamed', seedCount: 99 }
    expect(cache.get({ situation: renamed, seed: 1 })).toEqual(measures)
    expect(cache.get({ situation, seed: 2 })).toBeUndefined()
    expect(cache.get({ situation: at(situations, 1), seed: 1 })).toBeUndefined()
  })
})
