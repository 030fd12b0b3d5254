/**
 * Tests the checks of each course chapter: the omission of the chapter's idea, each planted bug and
 * each draft fail the expected check, the skeleton fails each new check, and the solution up to that
 * chapter passes them.
 */
import { describe, expect, test } from '@jest/globals'
import { readdirSync, readFileSync } from 'node:fs'
import { judge } from '../../book/course/judge.ts'
import { isReplaced } from '../../book/course/node-text.ts'
import { reportOf, SEED } from '../../book/course/report.ts'
import { drafted, planted, skeleton, solution } from '../../book/course/subjects.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { sample } from '../harness/soak.ts'
import { allChapters, findFailedChecks, WITHOUT_NODE } from './chapters.ts'
import { isLargeClusterCheck } from './large-cluster.ts'

/** Seeds that the soak tries in addition to the one used in the book. */
const EXTRA_SEEDS = sample([8, 9, 10, 11], [])

/** Returns the sections of a chapter's page by heading, each on one line. */
function readSections(number: number): Map<string, string> {
  const page = readdirSync('book/src').find((name) => name.startsWith(`${number}-`))
  const sections = readFileSync(`book/src/${String(page)}`, 'utf8').split(/^##+ /m)
  return new Map(sections.map((text) => [text.split('\n')[0] ?? '', text.replace(/\s+/g, ' ')]))
}

describe.each(
  allChapters.map((chapter) => [`${chapter.number} ${chapter.title}`, chapter] as const),
)('%s', (_, chapter) => {
  const { number, checks, omission, planted: bugs, drafts = [] } = chapter
  const usesNode = !WITHOUT_NODE.includes(number)
  const currentChecks = checks.filter(
    (check) => (check.until ?? number) <= number && !isLargeClusterCheck(check),
  )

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
})
