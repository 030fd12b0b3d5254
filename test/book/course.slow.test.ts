/**
 * Tests each course chapter: the complete solution passes the checks with the output shown in the
 * book, the omission of the chapter's idea, each planted bug and each draft fail the expected check,
 * and the skeleton fails each new check. The checks also run against each intermediate solution and
 * the production node.
 */
import { describe, expect, test } from '@jest/globals'
import { readdirSync, readFileSync } from 'node:fs'
import type { AnyCheck, Subject } from '../../book/course/chapter.ts'
import { figureOf } from '../../book/course/figure.ts'
import { Journal } from '../../book/course/given/journal.ts'
import { judge, type Judged } from '../../book/course/judge.ts'
import { reportOf, SEED } from '../../book/course/report.ts'
import { isLacking, isReplaced, unusedIn, withPart } from '../../book/course/node-text.ts'
import { Log } from '../../book/course/solution/interfaces.ts'
import { drafted, ours, planted } from '../../book/course/subjects.ts'
import { shownFor, skeleton, solution } from '../../book/course/subjects.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { sample } from '../harness/soak.ts'
import { allChapters, findFailedChecks } from './chapters.ts'
import { isLargeClusterCheck } from './large-cluster.ts'

/** Seeds that the soak tries in addition to the one used in the book. */
const EXTRA_SEEDS = sample([8, 9, 10, 11], [])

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

/** Returns the sections of a chapter's page by heading, each on one line. */
function readSections(number: number): Map<string, string> {
  const page = readdirSync('book/src').find((name) => name.startsWith(`${number}-`))
  const sections = readFileSync(`book/src/${String(page)}`, 'utf8').split(/^##+ /m)
  return new Map(sections.map((text) => [text.split('\n')[0] ?? '', text.replace(/\s+/g, ' ')]))
}

/** The chapters whose checks do not run the node, so that its other modules make no difference. */
const WITHOUT_NODE = [11, 11.1, 14, 15, 16, 21, 22, 22.1, 23.1, 30, 32.1]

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
  const { number, checks, omission, planted: bugs, drafts = [] } = chapter
  const usesNode = !WITHOUT_NODE.includes(number)
  const currentChecks = checks.filter(
    (check) => (check.until ?? number) <= number && !isLargeClusterCheck(check),
  )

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

  test(`a solution without the idea fails, and is sent to the text: ${omission.idea}`, async () => {
    const [check, ...others] = currentChecks.filter(({ promise }) =>
      promise.startsWith(omission.breaks),
    )
    expect(others).toEqual([])
    const narrowed = { ...chapter, checks: [assertDefined(check, omission.breaks)] }
    const { lines } = await reportOf(narrowed, [narrowed], await planted(number, omission))
    const [, result, question, pointer] = lines
    // An exception would fail any check, whether or not that needs the idea.
    expect(result).toMatch(/^ {2}FAIL (?!.*: it threw ")/)
    expect(question?.trim()).toBe(check?.question)
    expect(pointer).toContain(omission.section)
    expect([...readSections(number).keys()]).toContain(omission.section)
  })

  test.each(bugs.map((bug) => [bug.bug, bug] as const))(
    'detects the planted bug: %s',
    async (_bug, bug) => {
      const [expectedCheck] = checks.filter(({ promise }) => promise.startsWith(bug.breaks))
      const subject = await planted(number, bug)
      // Use only the seed that readers run with, since they would not see a failure under any
      // other.
      expect(
        await findFailedChecks(subject, expectedCheck ? [expectedCheck] : [], SEED),
      ).not.toEqual([])
    },
  )

  for (const [index, { bug, breaks, section, sees }] of drafts.entries())
    test(`draft ${index + 1} fails as its section says: ${bug}`, async () => {
      const selected = checks.filter(({ promise }) => promise.startsWith(breaks))
      const failures = await findFailedChecks(await drafted(chapter, index), selected)
      expect(failures).toEqual([expect.stringMatching(sees)])
      expect(readSections(number).get(section)).toMatch(sees)
      // Once the last draft that breaks a check is repaired, that check passes.
      const later = drafts.slice(index + 1)
      if (later.length > 0 && later.every((each) => each.breaks !== breaks))
        expect(await findFailedChecks(await drafted(chapter, index + 1), selected)).toEqual([])
    })

  test('the recorded figure matches a fresh run', async () => {
    const recorded = readFileSync(`book/src/figures/mine-${number}.svg`, 'utf8')
    expect(await figureOf(chapter, await solution(number))).toBe(recorded)
  })

  // The recorded output of a replaced module comes from this same node, as does the last chapter's.
  const isRecorded = !usesNode || isReplaced(chapter, allChapters) || chapter === allChapters.at(-1)
  for (const seed of isRecorded ? EXTRA_SEEDS : [SEED, ...EXTRA_SEEDS])
    test(`the solution up to this chapter passes with the seed ${seed}`, async () => {
      expect(await findFailedChecks(await solution(number), currentChecks, seed)).toEqual([])
    })

  test('the skeleton fails each new check', async () => {
    const judged = await judge(await skeleton(number), currentChecks, SEED)
    expect(judged.map(({ check, verdict }) => [check.promise, verdict.ok])).toEqual(
      currentChecks.map(({ promise }) => [promise, false]),
    )
  })

  test('the production node passes the applicable checks', async () => {
    const applicable = checks.filter(({ shipped }) => shipped)
    expect((await Promise.all(applicable.map(findProductionFailures))).flat()).toEqual([])
  })
})
