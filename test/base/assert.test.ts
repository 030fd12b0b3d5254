/** Tests the assertion helpers, which stay enabled in production. */
import { describe, expect, test } from '@jest/globals'
import { assert, assertNever, at, Bug, assertDefined } from '../../src/base/assert.ts'

describe('assert', () => {
  test('passes on true, and throws with its message on false', () => {
    expect(() => assert(true, 'never thrown')).not.toThrow()
    expect(() => assert(false, 'water is wet')).toThrow(new Bug('assertion failed: water is wet'))
  })

  test('throws an error whose class and name are Bug', () => {
    try {
      assert(false, 'x')
    } catch (error) {
      expect(error).toBeInstanceOf(Bug)
      expect(error).toHaveProperty('name', 'Bug')
    }
    expect.assertions(2)
  })
})

test('assertNever names the value that no case covered', () => {
  const unexpected: unknown = { kind: 'tea' }
  const isNever = (value: unknown): value is never => value === unexpected
  expect(() => (isNever(unexpected) ? assertNever(unexpected, 'drink') : undefined)).toThrow(
    'unexpected drink: {"kind":"tea"}',
  )
})

describe('at', () => {
  test('returns the element, including falsy values', () => {
    expect(at([7, 8], 1)).toBe(8)
    expect(at([0], 0)).toBe(0)
    expect(at(new Uint8Array([3]), 0)).toBe(3)
    expect(at([null], 0)).toBeNull()
  })

  test.each([[-1], [2], [0.5], [NaN]])('throws for index %p of a two-element list', (index) => {
    expect(() => at([7, 8], index)).toThrow(`index ${index} is out of bounds for length 2`)
  })
})

describe('assertDefined', () => {
  test('returns the value, including falsy values', () => {
    expect(assertDefined('', 'name')).toBe('')
    expect(assertDefined(0, 'count')).toBe(0)
  })

  test.each([[undefined], [null]])('throws for %p and names the missing value', (value) => {
    expect(() => assertDefined(value, 'the row')).toThrow('missing: the row')
  })
})
