/** Chapter 13 leaves the design of `append` to the reader. */
import { expect, test } from '@jest/globals'
import * as appends from '../../book/course/appends.ts'
import { judge } from '../../book/course/judge.ts'
import { reportOf, SEED } from '../../book/course/report.ts'
import * as interfaces from '../../book/course/solution/interfaces.ts'
import { solution } from '../../book/course/subjects.ts'
import type { Millis } from '../../src/base/machine.ts'
import * as alternative from './alternatives/interfaces.ts'
import { findFailedChecks, getChapter } from './chapters.ts'

const checks = Object.values(appends)

test('a design with a durable counter and another response to a timeout passes', async () => {
  const subject = await solution(13, new Map([['interfaces', alternative]]))
  expect(await findFailedChecks(subject, checks)).toEqual([])
})

test('a module that knows only `status` passes the chapter, without the checks of `append`', async () => {
  class Operator extends interfaces.Operator {
    override command([command]: readonly string[], now: Millis): void {
      super.command([command === 'status' ? command : 'unknown'], now)
    }
  }
  const subject = await solution(13, new Map([['interfaces', { ...interfaces, Operator }]]))
  const chapter = getChapter(13)
  expect((await reportOf(chapter, [chapter], subject)).failures).toBe(0)
  const judged = await judge(subject, checks, SEED)
  expect(judged.map(({ verdict }) => verdict.isSkipped)).toEqual([true, true, true, true])
})
