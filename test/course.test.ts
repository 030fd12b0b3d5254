/**
 * Tests each course chapter: the complete solution passes the checks with the output shown in the
 * book, and a planted bug fails the expected check. The soak run also tries every planted bug and
 * each intermediate solution, verifies that the skeleton fails each new check, and runs the checks
 * against the production node.
 */
import { describe, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import type { AnyCheck, Chapter, Subject } from '../book/course/chapter.js'
import { FILES, inEarlierForm } from '../book/course/earlier/form.js'
import { figureOf } from '../book/course/figure.js'
import { Journal } from '../book/course/given/journal.js'
import { judge, type Judged } from '../book/course/judge.js'
import { reportOf, SEED } from '../book/course/report.js'
import { isLacking, unusedIn, withoutParts, withPart } from '../book/course/node-text.js'
import { Log } from '../book/course/solution/doors.js'
import {
  chapters,
  earlier,
  ours,
  planted,
  shownFor,
  skeleton,
  solution,
} from '../book/course/subjects.js'
import { soaking } from './soak.js'

/** Seeds tried in addition to the one used in the book. */
const EXTRA_SEEDS = [8, 9, 10, 11]

/** Chapters whose figures render quickly. The soak run renders all figures. */
const FAST_FIGURE_CHAPTERS = [11.1, 13, 14, 15, 21, 22, 22.1, 23, 23.1, 24, 25, 29, 32.1]

const all = await chapters()

/** Returns a description of each check that fails with any of the seeds. */
async function findFailures(
  subject: Subject,
  checks: readonly AnyCheck[],
  seeds: readonly number[],
): Promise<string[]> {
  const found: string[] = []
  for (const seed of seeds) found.push(...(await findFailuresForSeed(subject, checks, seed)))
  return found
}

async function findFailuresForSeed(
  subject: Subject,
  checks: readonly AnyCheck[],
  seed: number,
): Promise<string[]> {
  const judged = await judge(subject, checks, seed)
  const wrong = judged.filter(({ verdict }) => !verdict.ok)
  return wrong.map(({ check, verdict }) => `${check.promise}: ${verdict.saw} (seed ${seed})`)
}

/** Results for the production node, cached by check description because chapters share checks. */
const productionResults = new Map<string, Promise<string[]>>()

function findProductionFailures(check: AnyCheck): Promise<string[]> {
  const found = productionResults.get(check.promise) ?? findFailuresForSeed(ours, [check], SEED)
  productionResults.set(check.promise, found)
  return found
}

test('the journal restores all saved values after its log is trimmed', async () => {
  const log = new Log()
  const journal = await new Journal(log).read()
  for (let i = 0; i < 3000; i++) await journal.save(`key ${i % 7}`, `text ${i}`)
  expect(log.first).toBeGreaterThan(0)
  expect(log.next - log.first).toBeLessThan(2000)
  const texts = Array.from({ length: 7 }, (_, i) => [`key ${(2993 + i) % 7}`, `text ${2993 + i}`])
  expect([...(await new Journal(log).read()).texts].sort()).toEqual(texts.sort())
})

const STARTER_NODE_SOURCE = readFileSync('book/course/start/node.ts', 'utf8')

/** Returns the source of `mine/node.ts` as the `take` command would leave it after a chapter. */
function addPartsUpTo(text: string, until: number, form: readonly Chapter[] = all): string {
  return form
    .filter(({ number }) => number <= until)
    .reduce(
      (now, chapter) =>
        chapter.part && isLacking(now, chapter, form)
          ? withPart(now, chapter.file, chapter.part)
          : now,
      text,
    )
}

test('a part list in the legacy layout is accepted, and is upgraded when regenerated', () => {
  const form = inEarlierForm(all)
  const old = addPartsUpTo(STARTER_NODE_SOURCE, 35, form)
  expect(old).toContain('    ballot: new Moving(start),')
  expect(unusedIn(old, form, form)).toEqual([])
  const gone = form.filter(({ file }) => FILES.includes(file))
  expect(addPartsUpTo(withoutParts(old, gone), 35)).toBe(addPartsUpTo(STARTER_NODE_SOURCE, 35))
})

test('the part list grows with each chapter and never restores a replaced part', () => {
  const whole = addPartsUpTo(STARTER_NODE_SOURCE, 35)
  expect(whole).toContain('    joining: new Joining(start, moving),')
  expect(whole).not.toContain('new Heartbeat(')
  const unheld = whole.replace('Joining(start, moving)', 'Joining(start, ballot)')
  expect(unusedIn(unheld, all, all).join()).toContain('it is `new Joining(start, moving)`')
  // A reader's handwritten file has no unused imports.
  const own = whole.replace(/^import .*heartbeat\.js'\n/gm, '')
  expect(addPartsUpTo(own, 28)).toBe(own)
  expect(unusedIn(own, all.slice(0, 2), all)).toEqual([])
  const without = own.replace('    lease: new Lease(start, rows),\n', '')
  expect(unusedIn(without, all, all)).toEqual([
    'mine/node.ts does not use mine/lease.ts yet. In its list belongs `lease: new Lease(start, rows)`.',
  ])
})

/** Results for the complete solution, cached by check description. */
const solutionResults = new Map<string, readonly Judged[]>()

/** The suite checks every eighth chapter, and the soak all of them. */
const checkedChapters = soaking ? all : all.filter((_, index) => index % 8 === 0)

describe.each(
  checkedChapters.map((chapter) => [`${chapter.number} ${chapter.title}`, chapter] as const),
)('%s', (_, chapter) => {
  const { number, checks, planted: bugs, part } = chapter
  const now = checks.filter(({ until }) => until === undefined || until <= number)

  test('the complete solution passes and prints the recorded output', async () => {
    const isReplaced = all.some((later) => part && later.part?.instead === part.name)
    const known = isReplaced ? undefined : solutionResults
    const slow = soaking ? [] : checks.filter(({ isSlow }) => isSlow)
    const quick = { ...chapter, checks: checks.filter((check) => !slow.includes(check)) }
    const written = await shownFor(chapter)
    const { lines, failures } = await reportOf(quick, [quick], written, { known })
    const command = `$ npm run mine -- ${number} --as solution`
    const recorded = readFileSync(`book/src/outputs/mine-${number}.txt`, 'utf8').split('\n')
    const isSkipped = (line = ''): boolean => slow.some(({ promise }) => line.includes(promise))
    // A check that a later chapter fixes is followed by an indented continuation line.
    const shown = recorded.filter(
      (line, i) => !isSkipped(line.startsWith(' '.repeat(8)) ? recorded[i - 1] : line),
    )
    expect(shown).toEqual([command, ...lines, ''])
    expect(failures).toBe(0)
  })

  const quick = bugs.filter(({ isSlow }) => isSlow !== true)
  const tried = soaking ? bugs : quick.slice(0, 1)
  test.each(tried.map((bug) => [bug.bug, bug] as const))(
    'detects the planted bug: %s',
    async (_bug, bug) => {
      const [wanted] = checks.filter(({ promise }) => promise.startsWith(bug.breaks))
      const written = await planted(number, bug)
      // Use only the seed that readers run with, since they would not see a failure under any
      // other.
      expect(await findFailuresForSeed(written, wanted ? [wanted] : [], SEED)).not.toEqual([])
    },
  )

  if (soaking || FAST_FIGURE_CHAPTERS.includes(number))
    test('the recorded figure matches a fresh run', async () => {
      const recorded = readFileSync(`book/src/figures/mine-${number}.svg`, 'utf8')
      expect(await figureOf(chapter, await solution(number))).toBe(recorded)
    })

  if (soaking ? number >= 23 : number === 27)
    test('a solution in the legacy layout passes', async () => {
      const applicable = now.filter(({ isSlow }) => soaking || isSlow !== true)
      expect(await findFailures(await earlier(number), applicable, [SEED])).toEqual([])
    })

  if (!soaking) return
  test('the solution up to this chapter passes', async () => {
    expect(await findFailures(await solution(number), now, [SEED, ...EXTRA_SEEDS])).toEqual([])
  })

  test('the skeleton fails each new check', async () => {
    const found = await findFailures(await skeleton(number), now, [SEED])
    expect(found.map((each) => each.split(':')[0])).toEqual(now.map(({ promise }) => promise))
  })

  test('the production node passes the applicable checks', async () => {
    const applicable = checks.filter(({ shipped }) => shipped)
    expect((await Promise.all(applicable.map(findProductionFailures))).flat()).toEqual([])
  })
})
