/**
 * Tests the operational transformation of the rooms example: concurrent edits converge in any
 * order.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import * as text from '../../examples/rooms/text.js'

const { applyChange, computeChange, isChange, transform, transformAll, transformCaret } = text

/** Matches half of a UTF-16 surrogate pair. */
const LONE_SURROGATE = /[\uD800-\uDFFF]/u

const anyText = fc.string({ maxLength: 12, unit: fc.constantFrom('a', 'b', 'c', '\n', '🐦') })

/** Generates a random edit of the text, made of retain, delete and insert steps. */
function anyChange(base: string): fc.Arbitrary<text.Change> {
  const step = fc.oneof(anyText, fc.integer({ min: -4, max: 4 }))
  return fc.array(step, { maxLength: 6 }).map((steps) => {
    let remaining = base.length
    return steps.filter((each) => {
      if (typeof each === 'string') return each !== ''
      remaining -= Math.abs(each)
      return remaining >= 0 && each !== 0
    })
  })
}

const twoChanges = anyText.chain((base) =>
  fc.tuple(fc.constant(base), anyChange(base), anyChange(base)),
)

describe('two concurrent edits', () => {
  test('converge in either order', async () => {
    await fc.assert(
      fc.property(twoChanges, ([base, a, b]) => {
        const [afterB, afterA] = transform(a, b)
        expect(applyChange(applyChange(base, b), afterB)).toBe(
          applyChange(applyChange(base, a), afterA),
        )
      }),
    )
  })

  test('preserve all inserted text', async () => {
    await fc.assert(
      fc.property(twoChanges, ([base, a, b]) => {
        const listInsertions = (change: text.Change): string[] =>
          change.filter((step) => typeof step === 'string')
        const [afterB] = transform(a, b)
        expect(listInsertions(afterB).join('')).toBe(listInsertions(a).join(''))
        expect(applyChange(applyChange(base, b), afterB).length).toBeGreaterThanOrEqual(
          listInsertions(a).join('').length + listInsertions(b).join('').length,
        )
      }),
    )
  })

  test("put the first edit's insertion first if both are at the same position", () => {
    const [first, second] = transform([1, 'x'], [1, 'y'])
    expect(applyChange(applyChange('ab', [1, 'y']), first)).toBe('axyb')
    expect(applyChange(applyChange('ab', [1, 'x']), second)).toBe('axyb')
  })
})

test('an edit transformed against a sequence of edits converges', async () => {
  const editAndSequence = anyText.chain((base) => {
    const withNextEdit = (change: text.Change) =>
      fc.tuple(fc.constant(change), anyChange(applyChange(base, change)))
    return fc.tuple(fc.constant(base), anyChange(base), anyChange(base).chain(withNextEdit))
  })
  await fc.assert(
    fc.property(editAndSequence, ([base, change, others]) => {
      const [transformed, transformedOthers] = transformAll(change, others)
      const applyAll = (from: string, changes: readonly text.Change[]): string =>
        changes.reduce(applyChange, from)
      expect(applyChange(applyAll(base, others), transformed)).toBe(
        applyAll(applyChange(base, change), transformedOthers),
      )
    }),
  )
})

test('a computed diff reproduces the new text and splits no surrogate pair', async () => {
  await fc.assert(
    fc.property(anyText, anyText, (before, after) => {
      const change = computeChange(before, after)
      expect(applyChange(before, change)).toBe(after)
      expect(change.every((step) => typeof step !== 'string' || !LONE_SURROGATE.test(step))).toBe(
        true,
      )
    }),
  )
  expect(computeChange('hello', 'help o')).toEqual([3, 'p ', -1])
  expect(computeChange('same', 'same')).toEqual([])
})

test('the caret keeps its position relative to the text across an edit', () => {
  expect(transformCaret(2, ['xx'])).toBe(4)
  expect(transformCaret(2, [2, 'x'])).toBe(2)
  expect(transformCaret(2, [3, 'x'])).toBe(2)
  expect(transformCaret(3, [1, -4])).toBe(1)
  expect(transformCaret(5, [1, -2])).toBe(3)
})

test('malformed edits from the network are rejected', () => {
  expect([[], [1, 'a', -1]].every(isChange)).toBe(true)
  expect([null, 'a', [0], [1.5], [null], [[1]]].some(isChange)).toBe(false)
  expect(() => applyChange('ab', [3])).toThrow(RangeError)
})
