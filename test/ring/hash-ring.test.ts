/** Tests the ring that members derive from their IDs alone. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Random } from '../../src/base/random.ts'
import { hashRing } from '../../src/entry/ring.ts'

const KEYS = Array.from({ length: 2000 }, (_, i) => `user:${i}`)

function listOwners(ids: readonly string[]): (string | undefined)[] {
  const ring = hashRing(ids)
  return KEYS.map((key) => ring.ownerOfKey(key)?.id)
}

test('owners do not depend on the order of IDs, and only the keys of a removed member move', async () => {
  const ids = fc.uniqueArray(fc.string(), { minLength: 2, maxLength: 8 })
  const property = fc.property(ids, fc.nat(), (all, seed) => {
    const owners = listOwners(all)
    expect(listOwners([...Random.from(seed).sample(all, all.length), ...all])).toEqual(owners)
    const after = listOwners(all.slice(1))
    expect(new Set(owners.filter((owner, i) => owner !== after[i]))).toEqual(new Set([all[0]]))
  })
  await fc.assert(property, { seed: 1, numRuns: 20 })
})

test('five members each own about a fifth of the keys', () => {
  const ids = ['n1', 'n2', 'n3', 'n4', 'n5']
  const owners = listOwners(ids)
  for (const id of ids)
    expect(owners.filter((owner) => owner === id).length / KEYS.length).toBeCloseTo(0.2, 1)
})

test('a ring of no members has no owners', () => {
  expect(hashRing([]).ownerOfKey('user:1')).toBeUndefined()
})

test('owners equal those of 0.14.0, which may run beside this version in a deployment', () => {
  expect(listOwners(['a', 'b', 'c']).slice(0, 40).join('')).toBe(
    'acccaabcbbbbababcbcaaccaaccbacbccbaaccba',
  )
})
