/**
 * Chapters 21 and 23.1 each leave a decision to the reader. A solution that decides otherwise than
 * the book must pass their checks, and those of the later chapters that call it. So must a solution
 * of chapter 24 that tests for convergence in another way.
 */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { judge } from '../../book/course/judge.ts'
import { SEED } from '../../book/course/report.ts'
import { solution } from '../../book/course/subjects.ts'
import { loadChangedSolution } from '../../book/workshop/changed-bundle.ts'
import * as plan from './alternatives/plan.ts'
import * as ring from './alternatives/ring.ts'
import { allChapters, findFailedChecks } from './chapters.ts'
import { isLargeClusterCheck } from './large-cluster.ts'

/** The chapters whose solution calls the ring or the planner, or whose checks move rows. */
const LATER_CHAPTERS = [22, 24, 25, 26, 27, 28, 29, 31, 32, 32.2]

const listChecks = (...numbers: number[]) =>
  allChapters.filter(({ number }) => numbers.includes(number)).flatMap(({ checks }) => checks)

test.each([
  { number: 21, file: 'ring', exports: ring, consequence: ', 0 % of the keys have three' },
  { number: 23.1, file: 'plan', exports: plan, consequence: ' 25 % of the keys move' },
])(
  'chapter $number accepts the other decision, and reports the consequence that its text states',
  async ({ number, file, exports, consequence }) => {
    const subject = await solution(number, new Map([[file, exports]]))
    const verdicts = (await judge(subject, listChecks(number), SEED)).map(({ verdict }) => verdict)
    expect(verdicts.filter(({ ok }) => !ok)).toEqual([])
    expect(verdicts.map(({ saw }) => saw).join('\n')).toContain(consequence)
    expect(readFileSync(`book/src/outputs/mine-${number}.txt`, 'utf8')).not.toContain(consequence)
  },
)

test('the later chapters pass on top of the other ring, planner and wait', async () => {
  // The later solutions import both files, so they are replaced in a copy of the solution.
  const files = await loadChangedSolution({
    'book/course/solution/ring.ts': readFileSync('test/book/alternatives/ring.ts', 'utf8'),
    'book/course/solution/plan.ts': readFileSync('test/book/alternatives/plan.ts', 'utf8'),
    'book/course/solution/joining.ts': readFileSync('test/book/alternatives/joining.ts', 'utf8'),
  })
  expect((files.get('ring') as typeof ring).tokenOf('key')).toBe(ring.tokenOf('key'))
  const checks = listChecks(...LATER_CHAPTERS).filter((check) => !isLargeClusterCheck(check))
  expect(await findFailedChecks(await solution(32.2, files), checks)).toEqual([])
})
