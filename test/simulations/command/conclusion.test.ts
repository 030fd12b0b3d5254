/** The conclusion and the trade-offs that `murmur simulate` derives from its measurements. */
import { describe, expect, test } from '@jest/globals'
import {
  describeConclusion,
  describeTradeOffs,
  describeWinner,
} from '../../../simulations/command/conclusion.ts'
import type { Summary } from '../../../simulations/scenarios/measures/summary.ts'

const versusSwim = (murmur: Summary, summary: Summary) => ({
  ours: murmur,
  baseline: { name: 'swim', summary },
})

const numbersIn = (text: string): number[] => (text.match(/\d+(\.\d+)?/g) ?? []).map(Number)

describe('describeConclusion', () => {
  const murmur = { detectionLastMs: 544, agreedMs: 750, falseAlarms: 0 }
  const detection = ['detectionLastMs', 'agreedMs', 'falseAlarms']

  test("cites the scenario's main measure and the false alarms, each beside the baseline", () => {
    const results = versusSwim(murmur, { detectionLastMs: 7850, agreedMs: 9000, falseAlarms: 3 })
    expect(numbersIn(describeConclusion(detection, results))).toEqual([544, 7.85, 0, 3])
    expect(numbersIn(describeConclusion(['wholeMs', 'agreedMs', 'falseAlarms'], results))).toEqual([
      750, 9, 0, 3,
    ])
  })

  test('cites the coverage in place of a time that was never reached', () => {
    const unfinished = { ...murmur, detectionLastMs: null, detectionCoverage: 82 }
    expect(numbersIn(describeConclusion(detection, { ours: unfinished }))).toEqual([82, 0])
    expect(numbersIn(describeConclusion(detection, versusSwim(murmur, unfinished)))).toEqual([
      544, 82, 0, 0,
    ])
  })
})

describe('describeWinner', () => {
  test.each([
    { ours: 100, swim: 400, names: ['murmur', 'swim'], numbers: [4] },
    { ours: 400, swim: 100, names: ['swim', 'murmur'], numbers: [4] },
    { ours: 110, swim: 100, names: ['swim', 'murmur'], numbers: [] },
    { ours: null, swim: 9000, names: ['swim', 'murmur'], numbers: [] },
  ])('names the better one first, given $ours ms and $swim ms', ({ ours, swim, ...expected }) => {
    const text =
      describeWinner(
        ['factLastMs'],
        [
          { name: 'murmur', summary: { factLastMs: ours } },
          { name: 'swim', summary: { factLastMs: swim } },
        ],
      ) ?? ''
    expect({ names: text.toLowerCase().match(/murmur|swim/g), numbers: numbersIn(text) }).toEqual(
      expected,
    )
  })

  test('prefers none of the protocols that tie', () => {
    const contenders = [
      { name: 'murmur', summary: { factLastMs: 300, factMessages: 7 } },
      { name: 'swim', summary: { factLastMs: 900 } },
      { name: 'push', summary: { factLastMs: 300, factMessages: 9 } },
    ]
    const text = describeWinner(['factLastMs'], contenders) ?? ''
    expect(text.match(/murmur|swim|push/g)).toEqual(['murmur', 'push'])
    expect(numbersIn(text)).toEqual([])
  })

  test('names the fastest of all, with its cost', () => {
    const text =
      describeWinner(
        ['factLastMs'],
        [
          { name: 'murmur', summary: { factLastMs: 900 } },
          { name: 'swim', summary: { factLastMs: null } },
          { name: 'rapid', summary: {} },
          { name: 'push', summary: { factLastMs: 300, factMessages: 7, factBytes: 420 } },
        ],
      ) ?? ''
    expect(text.match(/murmur|swim|rapid|push/g)).toEqual(['push', 'murmur'])
    expect(numbersIn(text)).toEqual([7, 420, 3])
  })

  test('quotes the mean traffic of a protocol that is mostly silent', () => {
    const summary = { agreedMs: 300, steadyBytesPerSecond: 0, bytesPerSecond: 12 }
    const contenders = [
      { name: 'murmur', summary: { agreedMs: null } },
      { name: 'push', summary },
    ]
    expect(numbersIn(describeWinner(['agreedMs'], contenders) ?? '')).toEqual([12])
  })
})

describe('describeTradeOffs', () => {
  test.each<{ situation: string; murmur: Summary; swim: Summary; expected: number[][] }>([
    {
      situation: 'more impaired nodes marked down',
      murmur: { troubledCalledDown: 90 },
      swim: { troubledCalledDown: 2 },
      expected: [[90, 2]],
    },
    {
      situation: 'fewer impaired nodes marked down',
      murmur: { troubledCalledDown: 2 },
      swim: { troubledCalledDown: 90 },
      expected: [],
    },
    {
      situation: 'faster detection with more traffic',
      murmur: { detectionLastMs: 500, steadyBytesPerSecond: 291 },
      swim: { detectionLastMs: 900, steadyBytesPerSecond: 179 },
      expected: [[291, 179]],
    },
    {
      situation: 'more traffic without a crash',
      murmur: { steadyBytesPerSecond: 291 },
      swim: { steadyBytesPerSecond: 179 },
      expected: [],
    },
  ])('cites only the costs that occurred, given $situation', ({ murmur, swim, expected }) => {
    expect(describeTradeOffs(versusSwim(murmur, swim)).map(numbersIn)).toEqual(expected)
  })
})
