/** Chapter 19 claims that no fixed timeout passes its checks, and tabulates timeouts and thresholds. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import type { Subject } from '../../book/course/chapter.ts'
import { chapter, withTimeout } from '../../book/course/chapters/19.ts'
import { judge } from '../../book/course/judge.ts'
import { measurePauses, runPauses } from '../../book/course/pauses.ts'
import { SEED } from '../../book/course/report.ts'
import { planted } from '../../book/course/subjects.ts'

const createSubject = (timeout: (learned: number) => number): Promise<Subject> =>
  planted(19, { ...chapter.omission, plant: withTimeout(timeout) })

// A timeout above 11 s exceeds the check's limit on the detection time by itself.
test.each([0, 2, 4, 6, 7, 8, 9, 10, 11])(
  'a fixed timeout of %d s fails the check with a pausing and a steady member',
  async (seconds) => {
    const checks = chapter.checks.filter(({ promise }) =>
      promise.startsWith(chapter.omission.breaks),
    )
    const judged = await judge(await createSubject(() => seconds * 1000), checks, SEED)
    expect(judged.map(({ verdict }) => verdict.ok)).toEqual([false])
  },
)

/** Returns the row of a table in the chapter, from a fresh run. */
async function measureRow(label: string, timeout: (learned: number) => number): Promise<string> {
  const { cluster } = await createSubject(timeout)
  const { falsePositives, detectionTime } = measurePauses(runPauses(cluster, SEED))
  return `| ${label} | ${falsePositives} | ${(detectionTime / 1000).toFixed(1)} s |`
}

test("the chapter's tables of timeouts and thresholds match fresh runs", async () => {
  const rows = await Promise.all([
    ...[5, 8, 10, 12].map((seconds) => measureRow(`${seconds} s`, () => seconds * 1000)),
    ...[2, 4, 8, 16].map((phi) => measureRow(String(phi), (learned) => (learned * phi) / 8)),
  ])
  const page = readFileSync('book/src/19-local-health.md', 'utf8')
  expect(page.match(/^\| \d+( s)? \| \d+ \| [\d.]+ s \|$/gm)).toEqual(rows)
})
