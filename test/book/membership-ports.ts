/** The tests of chapters 17 to 20, which the book has both in Go and in Rust. */
import { describe, expect, test } from '@jest/globals'
import type { AnyCheck, Chapter, Subject } from '../../book/course/chapter.ts'
import { clusterOf } from '../../book/course/given/cluster.ts'
import type { Part, Start } from '../../book/course/given/node.ts'
import { program } from '../../book/course/given/program.ts'
import type { ProgramPart } from '../../book/course/given/program.ts'
import type { Stand } from '../../book/course/languages.ts'
import { falseAlarms, price } from '../../book/course/liveness.ts'
import { reportOf } from '../../book/course/report.ts'
import { unseeded } from '../../book/course/seeded.ts'
import { LocalHealth } from '../../book/course/solution/health.ts'
import { Facts } from '../../book/course/solution/facts.ts'
import { Members } from '../../book/course/solution/members.ts'
import { Swim } from '../../book/course/solution/swim.ts'
import { skeleton, solution } from '../../book/course/subjects.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { findFailedChecks, getChapter } from './chapters.ts'
import type { Project } from './project.ts'

/** Returns the checks of a chapter whose titles begin with these words. */
function selectChecks(number: number, ...titles: readonly string[]): AnyCheck[] {
  const { checks } = getChapter(number)
  return titles.map((title) =>
    assertDefined(
      checks.find(({ promise }) => promise.startsWith(title)),
      title,
    ),
  )
}

interface Classes {
  readonly facts: ProgramPart
  readonly swim: ProgramPart
  readonly health: ProgramPart
  readonly members: ProgramPart
}

const TYPESCRIPT = { facts: Facts, swim: Swim, health: LocalHealth, members: Members } as Classes

/**
 * Builds the book's solution up to a chapter, substituting the given classes for chapters 17 to 20.
 */
async function createMixedNode(upTo: number, overrides: Partial<Classes>): Promise<Subject> {
  const book = await solution(upTo)
  const current = { ...TYPESCRIPT, ...overrides }
  const swim = (start: Start): Part =>
    upTo < 19 ? new current.swim(start) : new current.health(start, new current.swim(start))
  const facts = (start: Start): Part =>
    upTo < 20
      ? new current.facts(start)
      : new current.members(start, (own) => new current.facts(own))
  return {
    cluster: clusterOf((start) => ({
      ...book.partsOf(start),
      facts: facts(start),
      ...(upTo < 18 ? {} : { swim: swim(start) }),
    })),
    file: (name) => (name === 'health' ? { LocalHealth: current.health } : book.file(name)),
  }
}

/** Chapter 19 only forwards SWIM's messages, so it need not repeat the costly checks of those. */
function omitMessageChecks(chapter: Chapter): Chapter {
  const checks = chapter.checks.filter((check) => check !== price && check !== falseAlarms)
  return chapter.number === 19 ? { ...chapter, checks } : chapter
}

const PORTED_CHAPTERS = [17, 18, 19, 20].map(getChapter).map(omitMessageChecks)
/** The checks of later chapters that use a port in a way that those of chapters 17 to 20 do not. */
const LATER_CHECKS = [
  { use: 'JSON as a value', number: 24, title: 'a request survives the restart' },
  { use: 'a fact that is published at the start', number: 33, title: 'the feature level rises' },
]

export function testMembershipPorts(project: Project, seeds: readonly number[]): void {
  /** The tests share the process of each program. */
  const parts = new Map<string, ProgramPart>()

  function compilePart(file: string, variant: Stand): ProgramPart {
    const key = `${file} ${variant}`
    const part = parts.get(key) ?? program(project.compile(file, variant))
    parts.set(key, part)
    return part
  }

  const compileChapters = (variant: Stand, selected: readonly Chapter[]): Partial<Classes> =>
    Object.fromEntries(selected.map(({ file }) => [file, compilePart(file, variant)]))

  test('the ported LocalHealth part can pause the clock of a TypeScript inner part', async () => {
    const subject = await createMixedNode(19, compileChapters('solution', [getChapter(19)]))
    const checks = selectChecks(19, 'after 8 s of isolation')
    expect(await findFailedChecks(subject, checks)).toEqual([])
  })

  test('the ported Members part can wrap the TypeScript Facts part', async () => {
    const subject = await createMixedNode(20, compileChapters('solution', [getChapter(20)]))
    const checks = selectChecks(20, 'twenty nodes start', 'after a rolling restart')
    expect(await findFailedChecks(subject, checks)).toEqual([])
  })

  test('ported parts work inside TypeScript outer parts', async () => {
    const subject = await createMixedNode(
      20,
      compileChapters('solution', [getChapter(17), getChapter(18)]),
    )
    const checks = [
      ...selectChecks(19, 'after 8 s of isolation', 'two of three nodes crash'),
      ...selectChecks(20, 'twenty nodes start', 'after a rolling restart'),
    ]
    expect(await findFailedChecks(subject, checks)).toEqual([])
  })

  describe.each(PORTED_CHAPTERS)('chapter $number', (current) => {
    test.each(seeds)('the solution passes with the seed %d', async (seed) => {
      const subject = await createMixedNode(
        current.number,
        compileChapters('solution', PORTED_CHAPTERS),
      )
      expect(unseeded(subject)).toBeUndefined()
      expect(await findFailedChecks(subject, current.checks, seed)).toEqual([])
    })

    test('the skeleton fails with the same report as the TypeScript skeleton', async () => {
      const report = await reportOf(
        current,
        [current],
        await createMixedNode(current.number, compileChapters('skeleton', [current])),
      )
      expect(report.failures).toBe(current.checks.length)
      expect(report).toEqual(await reportOf(current, [current], await skeleton(current.number)))
    })
  })

  test.each(LATER_CHECKS)(
    'the ported parts gossip $use, as chapter $number needs',
    async ({ number, title }) => {
      const subject = await createMixedNode(number, compileChapters('solution', PORTED_CHAPTERS))
      expect(await findFailedChecks(subject, selectChecks(number, title))).toEqual([])
    },
  )
}
