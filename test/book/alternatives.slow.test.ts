/**
 * Chapters 21 and 23.1 each leave a decision to the reader. A solution that decides otherwise than
 * the book must pass their checks, and those of the later chapters that call it.
 */
import { afterAll, expect, test } from '@jest/globals'
import { readFileSync, writeFileSync } from 'node:fs'
import { judge } from '../../book/course/judge.js'
import { SEED } from '../../book/course/report.js'
import { chapters, solution } from '../../book/course/subjects.js'
import * as plan from './alternatives/plan.js'
import * as ring from './alternatives/ring.js'
import { Checkout } from './checkout.js'
import { isLargeClusterCheck } from './large-cluster.js'

/** The chapters whose solution calls the ring or the planner, or whose checks move rows. */
const LATER_CHAPTERS = [22, 24, 25, 26, 27, 28, 29, 31, 32, 32.2]

const allChapters = await chapters()
const listChecks = (...numbers: number[]) =>
  allChapters.filter(({ number }) => numbers.includes(number)).flatMap(({ checks }) => checks)

const checkout = await Checkout.create()
afterAll(() => checkout.remove())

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

test('the later chapters pass on top of the other ring and the other planner', () => {
  // The later solutions import both files, so only a reader's folder can replace them.
  expect(checkout.runMine('take', '32.2').status).toBe(0)
  for (const name of ['ring.ts', 'plan.ts']) {
    const source = readFileSync(`test/book/alternatives/${name}`, 'utf8')
      .replace("'../../../book/course/solution/", "'./")
      .replace("'../../../book/", "'../book/")
    writeFileSync(checkout.path(name), source)
  }
  const titles = listChecks(...LATER_CHAPTERS)
    .filter((check) => !isLargeClusterCheck(check))
    .map(({ promise }) => promise)
  const program = `
    import { judge } from './book/course/judge.ts'
    import { chapters, mine } from './book/course/subjects.ts'
    const titles = ${JSON.stringify(titles)}
    const checks = (await chapters()).flatMap(({ checks }) => checks)
    const selected = checks.filter(({ promise }) => titles.includes(promise))
    const judged = await judge(await mine(), selected, ${SEED})
    console.log(JSON.stringify(judged.map(({ check, verdict }) => [check.promise, verdict.ok || verdict.saw])))`
  const { stdout, stderr } = checkout.runNode(
    '--import',
    'tsx',
    '--input-type=module',
    '-e',
    program,
  )
  expect(stderr).toBe('')
  expect(JSON.parse(stdout)).toEqual(titles.map((title) => [title, true]))
})
