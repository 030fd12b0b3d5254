/** Chapter 34 tabulates what a node reports under each fault. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { observeFault } from '../../book/course/chapters/34.ts'
import { SEED } from '../../book/course/report.ts'
import type { Cause } from '../../book/course/solution/doctor.ts'
import { solution } from '../../book/course/subjects.ts'
import { at } from '../../src/base/assert.ts'

const CAUSES: readonly Cause[] = [
  'exited',
  'host-down',
  'crash-loop',
  'pauses',
  'clock-drift',
  'inbound-blocked',
]

test('the table of chapter 34 matches the reports of n3 in fresh runs', async () => {
  const { cluster } = await solution(34)
  const rows = CAUSES.map((cause) => {
    const { answer, starts, clock, late } = at(observeFault(cluster, SEED, cause), 2)
    const numbers = [starts, Number(clock.toFixed(2)), Math.round(late)]
    return `| \`${cause}\` | \`${answer}\` | ${numbers.join(' | ')} |`
  })
  const page = readFileSync('book/src/34-diagnosis.md', 'utf8')
  expect(page.match(/^\| `[a-z-]+` \| `.*/gm)).toEqual(rows)
})
