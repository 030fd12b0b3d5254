/**
 * Tests "did you mean" suggestions: typos find the intended name, and unrelated input finds
 * nothing.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { findClosestName } from '../../../src/base/text/closest-name.ts'

const names = ['probePeriod', 'edgePeriod', 'edges', 'relays', 'phiThreshold', 'cluster']

describe('the nearest name', () => {
  test.each([
    ['probePeriod', 'probePeriod'],
    ['probeperiod', 'probePeriod'],
    ['proberPeriod', 'probePeriod'],
    ['edge', 'edges'],
    ['egdes', undefined],
    ['relay', 'relays'],
    ['clsuter', 'cluster'],
    ['phiTreshold', 'phiThreshold'],
    ['banana', undefined],
    ['', undefined],
  ])('to %j is %j', (input, expected) => {
    expect(findClosestName(input, names)).toBe(expected)
  })

  test('is undefined if there are no candidates', () => {
    expect(findClosestName('edges', [])).toBeUndefined()
  })

  test('is the first of two that are equally near', () => {
    expect(findClosestName('bat', ['cat', 'hat'])).toBe('cat')
  })
})

test('a name with one letter dropped, doubled or changed is still found', async () => {
  const typo = fc.record({ name: fc.constantFrom(...names), position: fc.nat(), kind: fc.nat(2) })
  await fc.assert(
    fc.property(typo, ({ name, position, kind }) => {
      const at = position % name.length
      const middle = kind === 0 ? '' : kind === 1 ? name.slice(at, at + 1).repeat(2) : '_'
      expect(findClosestName(name.slice(0, at) + middle + name.slice(at + 1), names)).toBe(name)
    }),
  )
})

test('a suggestion differs in length by at most a third of the input, or by one letter', async () => {
  await fc.assert(
    fc.property(fc.string(), (input) => {
      const suggestion = findClosestName(input, names)
      if (suggestion === undefined) return
      const maxDifference = Math.floor(Math.max(input.length, 3) / 3)
      expect(Math.abs(suggestion.length - input.length)).toBeLessThanOrEqual(maxDifference)
    }),
  )
})
