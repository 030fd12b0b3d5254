/** The book's Go and Rust solutions of chapters 17 to 20 must pass their chapters' checks. */
import { afterAll, describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { AnyCheck, Chapter, Subject } from '../../book/course/chapter.js'
import { clusterOf } from '../../book/course/given/cluster.js'
import { Part, type Start } from '../../book/course/given/node.js'
import { built, endPrograms, program } from '../../book/course/given/program.js'
import type { ProgramPart } from '../../book/course/given/program.js'
import {
  LANGUAGES,
  layOut,
  standIn,
  type Language,
  type Stand,
} from '../../book/course/languages.js'
import { reportOf, SEED } from '../../book/course/report.js'
import { unseeded } from '../../book/course/seeded.js'
import { LocalHealth } from '../../book/course/solution/health.js'
import { Facts } from '../../book/course/solution/facts.js'
import { Members } from '../../book/course/solution/members.js'
import { Swim } from '../../book/course/solution/swim.js'
import { skeleton, solution } from '../../book/course/subjects.js'
import { assertDefined } from '../../src/base/assert.js'
import { seeds } from '../harness/soak.js'
import { findFailedChecks, getChapter } from './chapters.js'
import { Checkout } from './checkout.js'
import { isLargeClusterCheck } from './large-cluster.js'
import { isInstalled } from './reader.js'

const folder = mkdtempSync(join(tmpdir(), 'murmur-languages-'))
afterAll(() => {
  endPrograms()
  rmSync(folder, { recursive: true, force: true })
})

/**
 * Returns `describe`, or `describe.skip` if the tool is missing or its minor version is too low.
 */
function describeIfInstalled(
  commandLine: string,
  minMinorVersion: number,
): typeof describe | typeof describe.skip {
  return isInstalled(commandLine, minMinorVersion) ? describe : describe.skip
}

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

const compiledParts = new Map<string, ProgramPart>()

/** Skeletons and solutions share one project, so that its library is compiled and linted once. */
function compilePart(language: Language, variant: Stand, file: string): ProgramPart {
  const name = `${file}_${variant}`
  const recipe = { folder: join(folder, language.name), ...language.commands(name) }
  const key = join(recipe.folder, name)
  if (layOut(language, variant, file, recipe.folder, name)) {
    expect(built(recipe)).toBeUndefined()
    compiledParts.set(key, program(recipe))
  }
  return assertDefined(compiledParts.get(key), key)
}

/**
 * For each language: the version command with the minimum minor version, and the linters that must
 * print nothing.
 */
const TOOLS = {
  go: { version: ['go version', 23], linters: ['gofmt -l .', 'go vet ./...'] },
  rust: {
    version: ['cargo --version', 85],
    linters: ['cargo fmt --check', 'cargo clippy --quiet --locked -- -D warnings'],
  },
} as const

function expectSilent(commandLine: string, cwd: string): void {
  const { status, stdout, stderr } = spawnSync(commandLine, { cwd, shell: true, encoding: 'utf8' })
  expect({ call: commandLine, status, output: stdout + stderr }).toEqual({
    call: commandLine,
    status: 0,
    output: '',
  })
}

const PORTED_CHAPTERS = [17, 18, 19, 20].map(getChapter)
/**
 * The later chapters whose checks depend on gossip or on failure detection. The others only repeat
 * course.slow.test.ts, with the ported modules idle or absent.
 */
const DEPENDENT_CHAPTERS = [24, 25, 26, 27, 31, 32, 33, 34, 35].map(getChapter)

/** All languages use one checkout, each with a new `mine/`. */
const checkout = await Checkout.create()
afterAll(() => checkout.remove())

for (const language of LANGUAGES) {
  const { version, linters } = TOOLS[language.name as keyof typeof TOOLS]
  const compileChapters = (variant: Stand, selected: readonly Chapter[]): Partial<Classes> =>
    Object.fromEntries(selected.map(({ file }) => [file, compilePart(language, variant, file)]))

  describeIfInstalled(version[0], version[1])(`the course in ${language.name}`, () => {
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
      test.each(seeds(SEED, 8, 9))('the solution passes with the seed %d', async (seed) => {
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

    test.each(DEPENDENT_CHAPTERS)(
      'chapter $number passes on top of the ported parts',
      async ({ number, checks }) => {
        const applicable = checks.filter((check) => !isLargeClusterCheck(check))
        expect(
          await findFailedChecks(
            await createMixedNode(number, compileChapters('solution', PORTED_CHAPTERS)),
            applicable,
          ),
        ).toEqual([])
      },
    )

    test('the linters find nothing in the skeletons and the solutions', () => {
      compileChapters('skeleton', PORTED_CHAPTERS)
      compileChapters('solution', PORTED_CHAPTERS)
      for (const commandLine of linters) expectSilent(commandLine, join(folder, language.name))
    })

    test("the start, take and draw commands work in a reader's checkout", () => {
      rmSync(checkout.path(), { recursive: true, force: true })
      const runMine = (args: string): string => {
        const { status, stdout, stderr } = checkout.runMine(...args.split(' '))
        return `${stderr}${stdout}status ${status}`
      }
      const { name, place } = language
      expect(runMine(`start 20 --in ${name}`)).toContain(`take 17 --in ${name}\nstatus 2`)
      expect(runMine(`take 17 --in ${name}`)).toContain(
        `mine/${name}/${place('facts')} is the book's`,
      )
      expect(runMine(`start 20 --in ${name}`)).toContain('npm run mine -- 20\nstatus 0')
      expect(runMine('20 --only')).toMatch(/FAIL {2}twenty nodes start[^]*status 1/)
      const partFile = checkout.path(join(name, place('members')))
      writeFileSync(partFile, 'no program')
      expect(runMine('20 --only')).toContain('fix the errors above.\nstatus 1')
      rmSync(checkout.path('members.ts'))
      expect(runMine(`take 20 --in ${name}`)).toContain(`${place('members')} is left as it was`)
      cpSync(join('book/course', name, 'solution', language.source('members')), partFile)
      expect(runMine('20 --only')).toMatch(/^20 .*\n( {2}ok .*\n){4}status 0/)
      writeFileSync(
        checkout.path('health.ts'),
        standIn(getChapter(19), { folder: 'mine', run: 'false' }),
      )
      expect(runMine('draw 19')).toMatch(/^`false` was given .* above\.\nstatus 1$/)
    })
  })
}
