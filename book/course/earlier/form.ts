/**
 * Supports a `mine/` folder in the legacy layout, in which `Moving` extends `Joining`, which extends
 * `Ballot`. It is checked as it is, and `take` continues it with the files of this folder.
 */
import type { Chapter, ChapterPart } from '../chapter.js'
import { WAIT_CHECKS } from '../chapters/24.js'
import { Ballot } from './ballot.js'
import { Joining } from './joining.js'
import { Moving } from './moving.js'

/**
 * These files are incompatible with those of the same names in `solution/`. A reader may have
 * older versions of some, so the methods and types that they share keep their names.
 */
export const FILES: readonly string[] =
  'ballot joining rows streaming moving repair lease recovery changes upgrade'.split(' ')

/** Each module replaces the previous one. */
const PARTS: Readonly<Record<string, ChapterPart>> = {
  ballot: {
    name: 'ballot',
    line: 'ballot: new Ballot(start)',
    make: (_, start) => new Ballot(start),
  },
  joining: {
    name: 'ballot',
    line: 'ballot: new Joining(start)',
    make: (_, start) => new Joining(start),
  },
  moving: {
    name: 'ballot',
    line: 'ballot: new Moving(start)',
    make: (_, start) => new Moving(start),
  },
}

/** @param ballot the text of `mine/ballot.ts` */
export function isEarlier(ballot: string): boolean {
  return ballot.includes('class Ballot') && !/given\/agreed\.js|propose\(next: Ring/.test(ballot)
}

export function inEarlierForm(all: readonly Chapter[]): Chapter[] {
  return withoutWaitChecks(all).map((chapter) => {
    const part = PARTS[chapter.file]
    return part === undefined ? chapter : { ...chapter, part }
  })
}

/**
 * Whether `mine/joining.ts` comes from an edition in which chapter 24 had no wait.
 * @param joining the text of that file
 */
export function predatesWait(joining: string): boolean {
  return joining.includes('class Joining') && !joining.includes('stableRounds')
}

export function withoutWaitChecks(all: readonly Chapter[]): Chapter[] {
  const waits = new Set<unknown>(WAIT_CHECKS)
  return all.map((chapter) => ({
    ...chapter,
    checks: chapter.checks.filter((check) => !waits.has(check)),
  }))
}
