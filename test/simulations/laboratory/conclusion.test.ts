/** The conclusion and the trade-offs that `murmur simulate` derives from its measurements. */
import { describe, expect, test } from '@jest/globals'
import {
  describeConclusion,
  describeTradeOffs,
} from '../../../simulations/laboratory/conclusion.js'
import type { Summary } from '../../../simulations/measures/summary.js'

const versusSwim = (ours: Summary, summary: Summary) => ({
  ours,
  baseline: { name: 'swim', summary },
})

const numbersIn = (text: string): number[] => (text.match(/\d+(\.\d+)?/g) ?? []).map(Number)

describe('describeConclusion', () => {
  const ours = { detectionLastMs: 544, agreedMs: 750, falseAlarms: 0 }
  const detection = ['detectionLastMs', 'agreedMs', 'falseAlarms']

  test("cites the scenario's main measure and the false alarms, each beside the baseline", () => {
    const results = versusSwim(ours, { detectionLastMs: 7850, agreedMs: 9000, falseAlarms: 3 })
    expect(numbersIn(describeConclusion(detection, results))).toEqual([544, 7.85, 0, 3])
    expect(numbersIn(describeConclusion(['wholeMs', 'agreedMs', 'falseAlarms'], results))).toEqual([
      750, 9, 0, 3,
    ])
  })

  test('falls back to convergence if the main measure has no value', () => {
    const text = describeConclusion(detection, { ours: { ...ours, detectionLastMs: null } })
    expect(numbersIn(text)).toEqual([750, 0])
  })

  test('adds the number of nodes that missed the update', () => {
    const text = describeConclusion(detection, { ours: { ...ours, detectionMissed: 7 } })
    expect(numbersIn(text)).toEqual([544, 0, 7])
  })
})

describe('describeTradeOffs', () => {
  test.each<[string, Summary, Summary, number[][]]>([
    [
      'more impaired nodes marked down',
      { troubledCalledDown: 90 },
      { troubledCalledDown: 2 },
      [[90, 2]],
    ],
    ['fewer impaired nodes marked down', { troubledCalledDown: 2 }, { troubledCalledDown: 90 }, []],
    [
      'faster detection with more traffic',
      { detectionLastMs: 500, steadyBytesPerSecond: 291 },
      { detectionLastMs: 900, steadyBytesPerSecond: 179 },
      [[291, 179]],
    ],
    [
      'more traffic without a crash',
      { steadyBytesPerSecond: 291 },
      { steadyBytesPerSecond: 179 },
      [],
    ],
  ])('cites only the costs that occurred, given %s', (_, ours, swim, expected) => {
    expect(describeTradeOffs(versusSwim(ours, swim)).map(numbersIn)).toEqual(expected)
  })
})
