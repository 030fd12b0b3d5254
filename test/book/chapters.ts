/** Looks up the course's chapters, and runs their checks. */
import type { AnyCheck, Chapter, Subject } from '../../book/course/chapter.ts'
import { judge } from '../../book/course/judge.ts'
import { SEED } from '../../book/course/report.ts'
import { chapters } from '../../book/course/subjects.ts'
import { assertDefined } from '../../src/base/assert.ts'

export const allChapters = await chapters()

/** The chapters whose checks do not run the node, so that its other modules make no difference. */
export const WITHOUT_NODE = [11, 11.1, 14, 15, 16, 21, 22, 22.1, 23.1, 30, 32.1]

export function getChapter(number: number): Chapter {
  return assertDefined(
    allChapters.find((each) => each.number === number),
    `chapter ${number}`,
  )
}

/** Returns a description of each check that fails. */
export async function findFailedChecks(
  subject: Subject,
  checks: readonly AnyCheck[],
  seed = SEED,
): Promise<string[]> {
  const failed = (await judge(subject, checks, seed)).filter(({ verdict }) => !verdict.ok)
  return failed.map(({ check, verdict }) => `${check.promise}: ${verdict.saw} (seed ${seed})`)
}
