/**
 * Each invariant that an exercise states has a planted violation. course-checks.release.test.ts
 * demands that a check detects it.
 */
import { expect, test } from '@jest/globals'
import { readdirSync, readFileSync } from 'node:fs'
import { allChapters } from './chapters.ts'

/** Returns the names in the list under "What you will build". */
function listStatedInvariants(number: number): string[] {
  const page = readdirSync('book/src').find((name) => name.startsWith(`${number}-`))
  const text = readFileSync(`book/src/${String(page)}`, 'utf8')
  const section = /^## What you will build$[^]*?^## /m.exec(text)?.[0] ?? ''
  return section.match(/(?<=^- \*\*).+?(?=\.\*\*)/gm) ?? []
}

test.each(allChapters)(
  'chapter $number plants a violation of each invariant that it states',
  ({ number, omission, planted, drafts = [] }) => {
    const violated = [omission, ...planted, ...drafts].flatMap(({ violates }) => violates ?? [])
    expect(violated).not.toEqual([])
    expect(new Set(violated)).toEqual(new Set(listStatedInvariants(number)))
  },
)
