/**
 * Tests serialization of object graphs: round trips are exact, and malformed input is reported
 * without throwing.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Bug } from '../../../src/base/assert.ts'
import { Random } from '../../../src/base/random.ts'
import { readSnapshot } from '../../../src/features/recording/core/snapshot-reader.ts'
import {
  writeSnapshot,
  type SnapshotClasses,
} from '../../../src/features/recording/core/snapshot-writer.ts'
import { snapshotLeaves } from './arbitrary.ts'

class Inner {
  private readonly list = new Float64Array([1.5, -0, NaN])
  private secret = 7

  reveal(): number {
    return this.secret + this.list.length
  }
}

class Outer {
  readonly inner = new Inner()
  readonly again = this.inner
  readonly byInner = new Map<Inner, Outer>([[this.inner, this]])

  get twice(): number {
    return this.inner.reveal() * 2
  }
}

const classes: SnapshotClasses = { Inner, Outer, Random }

function roundTrip(value: unknown): unknown {
  const decoded = readSnapshot(writeSnapshot(value, classes), classes)
  if (decoded.kind === 'unreadable') throw new Error('unreadable')
  return decoded.root
}

function roundTripOuter(value: unknown): Outer {
  const copy = roundTrip(value)
  if (!(copy instanceof Outer)) throw new Error('another class')
  return copy
}

describe('a snapshot', () => {
  test('of any plain value round-trips and re-encodes to the same bytes', async () => {
    const values = fc.anything({
      values: snapshotLeaves,
      withMap: true,
      withSet: true,
      withSparseArray: true,
    })
    await fc.assert(
      fc.property(values, (value) => {
        const bytes = writeSnapshot(value)
        const decoded = readSnapshot(bytes)
        expect(decoded).toEqual({ kind: 'decoded', root: value })
        expect(decoded.kind === 'decoded' && writeSnapshot(decoded.root)).toEqual(bytes)
      }),
    )
  })

  test.each([0, -0, NaN, Infinity, -Infinity, 2 ** 53, -(2 ** 53), 0.1, -1, 5e-324])(
    'preserves the number %p exactly',
    (value) => {
      expect(Object.is(roundTrip(value), value)).toBe(true)
    },
  )

  test('preserves lone surrogates and special keys such as __proto__', () => {
    const unusual: unknown = JSON.parse('{"__proto__":{"a":1},"constructor":"\\ud800"}')
    const copy = roundTrip(unusual)
    expect(JSON.stringify(copy)).toBe('{"__proto__":{"a":1},"constructor":"\\ud800"}')
  })

  test('keeps classes with their private fields, shared references and cycles', () => {
    const copy = roundTripOuter(new Outer())
    expect(copy.inner).toBeInstanceOf(Inner)
    expect(copy.again).toBe(copy.inner)
    expect(copy.byInner.get(copy.inner)).toBe(copy)
    expect(copy.twice).toBe(20)
  })

  test('keeps the order of maps and sets, and holes', () => {
    const map = new Map([
      ['z', 1],
      ['a', 2],
    ])
    const list: unknown[] = [new Set(['b', 'a']), map]
    list[5] = undefined
    const copy = roundTrip(list)
    expect(copy).toStrictEqual(list)
    const order = (value: unknown): unknown =>
      Array.isArray(value) && value[1] instanceof Map ? [Object.keys(value), [...value[1]]] : []
    expect(order(copy)).toEqual([['0', '1', '5'], [...map]])
  })

  test('of a random generator continues the same sequence', () => {
    const random = Random.from(7).fork('a purpose')
    random.bits()
    const copy = roundTrip(random)
    const draws = (from: unknown): number[] =>
      from instanceof Random ? [from.bits(), from.int(1000), from.fork('b').bits()] : []
    expect(draws(copy)).toEqual(draws(random))
    expect(draws(random)).toHaveLength(3)
  })

  test('of a typed array view contains only the viewed bytes', () => {
    const slab = new Uint8Array([1, 2, 3, 4])
    expect(roundTrip(slab.subarray(1, 3))).toStrictEqual(new Uint8Array([2, 3]))
  })

  test.each<[string, unknown]>([
    ['a function', { then: (): number => 1 }],
    ['a symbol', [Symbol('a')]],
    ['a foreign class', new Date(0)],
    ['a subclass of a map', new (class Named extends Map<string, number> {})()],
    ['a symbol as a key', { [Symbol('a')]: 1 }],
    ['a computed property', Object.defineProperty({}, 'a', { get: (): number => 1 })],
    ['a bigint', 1n],
  ])('of %s throws a Bug', (_, value) => {
    expect(() => writeSnapshot(value, classes)).toThrow(Bug)
  })

  test('of a value that is nested too deeply throws', () => {
    let chain: unknown = null
    for (let i = 0; i < 600; i++) chain = [chain]
    expect(() => writeSnapshot(chain)).toThrow('deep')
  })
})

describe('an invalid snapshot', () => {
  const bytes = writeSnapshot([new Outer(), 'text', { a: new Uint32Array(3) }], classes)

  test('is unreadable if truncated at any offset', () => {
    for (let length = 0; length < bytes.length; length++) {
      expect(readSnapshot(bytes.slice(0, length), classes)).toEqual({ kind: 'unreadable' })
    }
  })

  test('never makes the reader throw', async () => {
    const position = fc.nat(bytes.length - 1)
    await fc.assert(
      fc.property(position, fc.nat(255), (at, byte) => {
        const changed = Uint8Array.from(bytes)
        changed[at] = byte
        expect(['decoded', 'unreadable']).toContain(readSnapshot(changed, classes).kind)
      }),
    )
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (garbage) => {
        expect(['decoded', 'unreadable']).toContain(readSnapshot(garbage, classes).kind)
      }),
    )
  })

  test('is unreadable if it uses an unregistered class', () => {
    expect(readSnapshot(bytes, { Inner })).toEqual({ kind: 'unreadable' })
  })
})
