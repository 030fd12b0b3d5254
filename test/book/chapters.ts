/** Looks up the course's chapters, and runs their checks. */
import type { AnyCheck, Chapter, Subject } from '../../book/course/chapter.ts'
import { judge } from '../../book/course/judge.ts'
import { SEED } from '../../book/course/report.ts'
import { chapters } from '../../book/course/subjects.ts'
import { assertDefined } from '../../src/base/assert.ts'

export const allChapters = await chapters()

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
