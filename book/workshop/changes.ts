/**
 * Verifies the "Change it" exercises. Each shows a diff and a command. Its answer is followed by
 * `<!-- changed: epidemic: pullAll = 1 -->`, or for a chapter's checks by `<!-- fails: 3: TEXT -->`
 * or `<!-- fails: none -->`. The rule applies the diff to a copy, and runs the lesson or the checks.
 */
import { execFile } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { assertDefined } from '../../src/base/assert.ts'
import { reportOf } from '../course/report.ts'
import { chapters as exercises, shownFor } from '../course/subjects.ts'
import { changeOf, COMMAND, failuresIn, type Change } from '../interactive/change.ts'
import type * as lessons from './answer.ts'
import { breach, chapters, fences, type Book, type Rule } from './book.ts'
import { loadChangedSolution, withBundle, type ChangedFiles } from './changed-bundle.ts'
import { claimsOf, untrue } from './claims.ts'
import { conclusionsOf, refute, SEED_FLAGS } from './conclusions.ts'

export interface Asked extends Change {
  readonly page: string
  readonly index: number
  /** The text from this diff to the next one. */
  readonly behind: string
  /** The content of the file to change; undefined if it is missing. */
  readonly source: string | undefined
}

const FAILS = /<!-- fails: (none|\d+(?:, \d+)*)(?:: (.+))? -->/

export const changeRule: Rule = {
  name: 'every change to a toy can be made, and does what its page says',
  check: async (book) => {
    const all = changesIn(book)
    const at = ({ page, index }: Asked, problem: string): string =>
      breach(page, book.pages.get(page) ?? '', index, problem)
    const found = all.flatMap((change) => unfit(change).map((problem) => at(change, problem)))
    if (found.length > 0) return found
    for (const change of all)
      found.push(...(await tried(change)).map((problem) => at(change, problem)))
    return found
  },
}

/** Returns every diff in the book, in order. */
export function changesIn(book: Book): Asked[] {
  return chapters(book).flatMap(([page, text]) => {
    const shown = fences(text).filter(({ kind }) => kind === 'diff')
    return shown.map(({ body, index }, i) => {
      const change = changeOf(body)
      const behind = text.slice(index, shown[i + 1]?.index)
      return { ...change, page, index, behind, source: book.file(change.path) }
    })
  })
}

function unfit({ path, source, before, behind }: Asked): string[] {
  if (source === undefined) return [`"${path}" names no file`]
  const times = source.split(before).length - 1
  if (times !== 1) return [`what is to be changed stands ${times} times in ${path}`]
  if (!COMMAND.test(behind)) return ['a change without a command']
  const isHeld = claimsOf(behind, 'changed').length > 0 || FAILS.test(behind)
  return isHeld ? [] : ['a change without a figure']
}

async function tried(change: Asked): Promise<string[]> {
  const [, wanted, words = ''] = FAILS.exec(change.behind) ?? []
  if (wanted !== undefined) {
    const failures = failuresIn(await checkChapter(change))
    const failing = failures.map(({ check }) => check).join(', ') || 'none'
    const seen = failures.map(({ saw }) => saw).join('; ')
    if (failing !== wanted) return [`the checks that fail are ${failing}, not ${wanted}`]
    return ` ${seen}`.includes(` ${words}`) ? [] : [`it sees "${seen}", not "${words}"`]
  }
  const conclusions = conclusionsOf(change.behind, 'conclusion after the change')
  const [, lesson = ''] = COMMAND.exec(change.behind) ?? []
  // The changed lesson is loaded into this process, once for all seeds.
  const { answer } = await withBundle(
    'book/workshop/answer.ts',
    apply(change),
    (file) => import(pathToFileURL(file).href) as Promise<typeof lessons>,
  )
  const problems: string[] = []
  for (const flags of conclusions.length > 0 ? SEED_FLAGS : [[]]) {
    const { measures } = answer([...lesson.split(' '), ...flags])
    // The numbers in the text are those of the book's seed.
    const claims = flags.length === 0 ? claimsOf(change.behind, 'changed') : []
    problems.push(
      ...claims.flatMap((claim) => untrue(claim, measures) ?? []),
      ...conclusions.flatMap((conclusion) => refute(conclusion, flags, measures)),
    )
  }
  return problems
}

function apply({ path, source = '', before, after }: Asked): ChangedFiles {
  return { [path]: source.split(before).join(after) }
}

/** Returns the report of the chapter that a change's command names, with the change made. */
async function checkChapter(change: Asked): Promise<string> {
  const [, , number] = COMMAND.exec(change.behind) ?? []
  // A lesson has no checks.
  if (number === undefined) return ''
  const all = await exercises()
  const chapter = assertDefined(
    all.find((each) => String(each.number) === number),
    `chapter ${number}`,
  )
  const subject = await shownFor(chapter, await loadChangedSolution(apply(change)))
  return (await reportOf(chapter, [chapter], subject)).lines.join('\n')
}

/** What the command of a change prints, with the change made. */
export function inTerminal(change: Asked): Promise<string> {
  const [, lesson, chapter = ''] = COMMAND.exec(change.behind) ?? []
  const [entry, call] =
    lesson === undefined
      ? ['book/course/mine.ts', [chapter, '--as', 'solution']]
      : ['book/workshop/lesson.ts', lesson.split(' ')]
  return withBundle(entry, apply(change), (program) => runNode([program, ...call]))
}

function runNode(args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    // A failed check exits with 1 and leaves stderr empty.
    execFile(process.execPath, args, (error, out, complaint) =>
      error === null || (error.code === 1 && complaint === '')
        ? resolve(out)
        : reject(new Error(error.message)),
    )
  })
}
