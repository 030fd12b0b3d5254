import { expect, test } from '@jest/globals'
import { MemberLifetime } from '../../src/base/member-lifetime.ts'
import { readSnapshot } from '../../src/features/recording/core/snapshot-reader.ts'
import { writeSnapshot } from '../../src/features/recording/core/snapshot-writer.ts'

function createState() {
  const outer = new MemberLifetime<string>()
  const inner = outer.createNested()
  const map = outer.createMap<number>()
  const set = inner.createSet()
  for (const member of ['a', 'b']) {
    map.set(member, 1)
    set.add(member)
  }
  return { outer, inner, map, set }
}

test("ending a lifetime deletes only that member's entries, also in nested lifetimes", () => {
  const { outer, map, set } = createState()
  outer.end('a')
  expect([[...map.keys()], [...set]]).toEqual([['b'], ['b']])
})

test('ending a nested lifetime keeps the entries of the enclosing one', () => {
  const { inner, map, set } = createState()
  inner.end('a')
  expect([[...map.keys()], [...set]]).toEqual([['a', 'b'], ['b']])
})

test('endWhere also finds members that have an entry only in a nested lifetime', () => {
  const { outer, map, set } = createState()
  set.add('c')
  outer.endWhere((member) => member !== 'b')
  expect([[...map.keys()], [...set]]).toEqual([['b'], ['b']])
})

test('a lifetime restored from a snapshot still cleans up its collections', () => {
  const { outer, map } = createState()
  const classes = { MemberLifetime }
  const result = readSnapshot(writeSnapshot([outer, map], classes), classes)
  const root: unknown[] = result.kind === 'decoded' && Array.isArray(result.root) ? result.root : []
  const [lifetime, restoredMap] = root
  if (lifetime instanceof MemberLifetime) lifetime.end('a')
  expect(restoredMap).toEqual(new Map([['b', 1]]))
})
