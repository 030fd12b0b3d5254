/**
 * Checks the instance ID hash index against a Map, with random insertions and deletions of
 * deliberately colliding keys.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { TagIndex } from '../../src/gossip/table/tag-index.ts'
import { sample } from '../harness/soak.ts'

interface Tagged {
  readonly tag: number
  readonly hostTag: number
}

/**
 * Most keys hash to a few of the 16 slots, so that probe sequences merge, wrap around and are split
 * by deletions.
 */
const tag = fc.oneof(
  fc.tuple(fc.integer({ min: 12, max: 18 }), fc.nat(5)).map(([low, high]) => low + high * 2 ** 32),
  fc.tuple(fc.nat(3), fc.nat(9)).map(([low, high]) => 1 + low + high * 16),
  fc.integer({ min: 1, max: 2 ** 48 - 1 }),
)

const step = fc.oneof(
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('add'), tag }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('delete'), tag }) },
)

/** Creates an index backed by a plain array in place of a member table. */
function createIndex(): { index: TagIndex; tags: Tagged[] } {
  const tags: Tagged[] = []
  const source = {
    tag: (position: number) => tags[position]?.tag ?? 0,
    hostTag: (position: number) => tags[position]?.hostTag ?? 0,
  }
  return { index: new TagIndex(source, 'tag'), tags }
}

const createEntry = (tag: number): Tagged => ({ tag, hostTag: 1 })

test('the index agrees with a Map after any insertions and deletions', async () => {
  await fc.assert(
    fc.property(fc.array(step, { size: '+1' }), fc.array(tag), (steps, others) => {
      const { index, tags } = createIndex()
      const map = new Map<number, number>()
      for (const { kind, tag: key } of steps) {
        if (kind === 'delete') {
          index.delete(key)
          map.delete(key)
        } else if (!map.has(key)) {
          map.set(key, tags.push(createEntry(key)) - 1)
          index.add(tags.length - 1)
        }
        expect(index.find(key)).toBe(map.get(key) ?? -1)
      }
      for (const key of [...map.keys(), ...others]) expect(index.find(key)).toBe(map.get(key) ?? -1)
    }),
    { numRuns: sample(300, 40) },
  )
})

test('the index grows to thousands of entries and can be emptied again', () => {
  const { index, tags } = createIndex()
  for (let i = 0; i < 5000; i++) tags.push(createEntry((i + 1) * 0x10001))
  tags.forEach((_, position) => index.add(position))
  expect(tags.every((key, position) => index.find(key.tag) === position)).toBe(true)
  for (const key of tags) index.delete(key.tag)
  expect(tags.some((key) => index.find(key.tag) !== -1)).toBe(false)
})

test('reserving capacity does not change lookups', () => {
  const { index, tags } = createIndex()
  tags.push(createEntry(5), createEntry(21), createEntry(37))
  index.add(0)
  index.add(1)
  index.reserve(1000)
  index.add(2)
  expect(tags.map((key) => index.find(key.tag))).toEqual([0, 1, 2])
})

test('key 0 is never found and cannot be inserted', () => {
  const { index, tags } = createIndex()
  expect(index.find(0)).toBe(-1)
  for (let key = 1; key <= 8; key++) index.add(tags.push(createEntry(key * 16)) - 1)
  expect(index.find(0)).toBe(-1)
  tags.push(createEntry(0))
  expect(() => index.add(8)).toThrow('a tag is positive')
})
