/** Checks what `npm run mine -- up` shows of a ring change. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { firstRing, wordOf, type Ring } from '../../book/course/given/agreed.ts'
import { nextRing } from '../../book/course/solution/plan.ts'
import { describeEvent, drawRing } from '../../book/course/terminal.ts'
import { assertDefined } from '../../src/base/assert.ts'

test('chapter 24 shows the ring that is drawn after n4 has left and joined again', () => {
  const apply = (ring: Ring, to: 'in' | 'out', number: number): Ring =>
    assertDefined(nextRing(ring, new Map([['n4', { to, number }]])), 'a ring')
  const ring = apply(apply(firstRing(['n1', 'n2', 'n3', 'n4']), 'out', 1), 'in', 2)
  const page = readFileSync('book/src/24-concurrent-changes.md', 'utf8')
  expect(page).toContain(`text\n${drawRing(ring, String)}\n\`\`\``)
})

test('the picture of a ring lists every member, even if they outnumber its lines', () => {
  const names = Array.from({ length: 20 }, (_, i) => `n${i + 1}`)
  expect(new Set(drawRing(firstRing(names), String).match(/n\d+/g))).toEqual(new Set(names))
})

test("a request is described only if it has the book's encoding", () => {
  const describe = (value: string) => describeEvent({ kind: 'fact', of: 'n4', key: 'wish', value })
  expect(describe(wordOf({ to: 'in', number: 1 }))).toContain('n4')
  expect(describe('in:1')).toBeUndefined()
  expect(describe('["in",1]')).toBeUndefined()
})
