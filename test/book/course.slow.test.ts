/**
 * Tests each course chapter: the complete solution passes the checks with the output and the figure
 * shown in the book, and the production node passes those that apply to it.
 * course-checks.release.test.ts tests the checks themselves.
 */
import { describe, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import type { AnyCheck, Subject } from '../../book/course/chapter.ts'
import { figureOf } from '../../book/course/figure.ts'
import { Journal } from '../../book/course/given/journal.ts'
import type { Judged } from '../../book/course/judge.ts'
import { reportOf } from '../../book/course/report.ts'
import { isLacking, isReplaced, unusedIn, withPart } from '../../book/course/node-text.ts'
import { Log } from '../../book/course/solution/interfaces.ts'
import { ours, shownFor, solution } from '../../book/course/subjects.ts'
import { allChapters, findFailedChecks, WITHOUT_NODE } from './chapters.ts'

/** Results for the production node, cached by check description because chapters share checks. */
const productionResults = new Map<string, Promise<string[]>>()

function findProductionFailures(check: AnyCheck): Promise<string[]> {
  const failures = productionResults.get(check.promise) ?? findFailedChecks(ours, [check])
  productionResults.set(check.promise, failures)
  return failures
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
function addPartsUpTo(text: string, lastChapter: number): string {
  return allChapters
    .filter(({ number }) => number <= lastChapter)
    .reduce(
      (source, chapter) =>
        chapter.part && isLacking(source, chapter, allChapters)
          ? withPart(source, chapter.file, chapter.part)
          : source,
      text,
    )
}

test('the part list grows with each chapter and never restores a replaced part', () => {
  const complete = addPartsUpTo(STARTER_NODE_SOURCE, 35)
  expect(complete).toContain('    joining: new Joining(start, moving),')
  expect(complete).not.toContain('new Heartbeat(')
  const misconnected = complete.replace('Joining(start, moving)', 'Joining(start, ballot)')
  expect(unusedIn(misconnected, allChapters, allChapters).join()).toContain(
    'it is `new Joining(start, moving)`',
  )
  // A reader's handwritten file has no unused imports.
  const handwritten = complete.replace(/^import .*heartbeat\.ts'\n/gm, '')
  expect(addPartsUpTo(handwritten, 28)).toBe(handwritten)
  expect(unusedIn(handwritten, allChapters.slice(0, 2), allChapters)).toEqual([])
  const withoutLease = handwritten.replace('    lease: new Lease(start, rows),\n', '')
  expect(unusedIn(withoutLease, allChapters, allChapters)).toEqual([
    'mine/node.ts does not use mine/lease.ts yet. In its list belongs `lease: new Lease(start, rows)`.',
  ])
})

function forbidNode(subject: Subject): Subject {
  const cluster: Subject['cluster'] = (count, seed, options) => {
    expect(options?.parts).toBeDefined()
    return subject.cluster(count, seed, options)
  }
  return { ...subject, cluster }
}

/** Results for the complete solution, cached by check description. */
const solutionResults = new Map<string, readonly Judged[]>()

describe.each(
  allChapters.map((chapter) => [`${chapter.number} ${chapter.title}`, chapter] as const),
)('%s', (_, chapter) => {
  const { number, checks } = chapter
  const usesNode = !WITHOUT_NODE.includes(number)

  test('the complete solution passes and prints the recorded output', async () => {
    const known = isReplaced(chapter, allChapters) ? undefined : solutionResults
    const shown = await shownFor(chapter)
    const subject = usesNode ? shown : forbidNode(shown)
    const { lines, failures } = await reportOf(chapter, [chapter], subject, { known })
    const command = `$ npm run mine -- ${number} --as solution`
    const recorded = readFileSync(`book/src/outputs/mine-${number}.txt`, 'utf8').split('\n')
    expect(recorded).toEqual([command, ...lines, ''])
    expect(failures).toBe(0)
  })

  test('the recorded figure matches a fresh run', async () => {
    const recorded = readFileSync(`book/src/figures/mine-${number}.svg`, 'utf8')
    expect(await figureOf(chapter, await solution(number))).toBe(recorded)
  })

  test('the production node passes the applicable checks', async () => {
    const applicable = checks.filter(({ shipped }) => shipped)
    expect((await Promise.all(applicable.map(findProductionFailures))).flat()).toEqual([])
  })
})
