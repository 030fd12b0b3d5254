/** Compares the member table's fast scans with plain loops over all entries. */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { MemberTable } from '../../src/gossip/table/members.ts'
import { createMemberTable, createTestIdentity } from './fixture.ts'

/** Several pages, and enough names for their hashes to collide. */
const SIZE = 300
const index = fc.integer({ min: 1, max: SIZE - 1 })
const indexes = fc.uniqueArray(index, { maxLength: 20 })
const ALL_INDEXES = Array.from({ length: SIZE }, (_, each) => each)

test('findByNameOrAddress returns exactly the present members that match', async () => {
  await fc.assert(
    fc.property(indexes, indexes, indexes, (byName, byAddress, down) => {
      const table = createMemberTable(SIZE)
      for (const each of down) table.set(each, 'down', 0, 0)
      const names = new Set(byName.map((each) => table.identity(each).name))
      const addresses = new Set(byAddress.map((each) => table.identity(each).address))
      const expected = ALL_INDEXES.filter(
        (each) => (byName.includes(each) || byAddress.includes(each)) && !down.includes(each),
      )
      expect(table.findByNameOrAddress(names, addresses)).toEqual(
        expected.map((each) => table.identity(each)),
      )
    }),
    { numRuns: 20 },
  )
})

test('listDifferences finds every entry that changed in a copied table or in its source', async () => {
  const change = fc.constantFrom('state', 'version', 'generation', 'drop')
  const edits = fc.uniqueArray(fc.record({ index, change, inCopy: fc.boolean() }), {
    selector: (edit) => edit.index,
  })
  await fc.assert(
    fc.property(edits, (all) => {
      const source = createMemberTable(SIZE)
      const copy = new MemberTable()
      copy.add(source.member(0), 0)
      copy.copyFrom(source)
      for (const edit of all) {
        const table = edit.inCopy ? copy : source
        const identity = createTestIdentity(edit.index, { generation: 2000 })
        if (edit.change === 'version') table.setMetadata(edit.index, [], 1)
        else if (edit.change === 'generation')
          table.replaceGeneration(edit.index, { identity, state: 'alive', incarnation: 0 }, 0)
        else table.set(edit.index, 'left', 0, 0)
        if (edit.change === 'drop') table.drop(edit.index)
      }
      const changed = all.map((edit) => edit.index).sort((a, b) => a - b)
      expect(copy.listDifferences(source)).toEqual(changed)
      expect(source.listDifferences(copy)).toEqual(changed)
    }),
    { numRuns: 20 },
  )
})
