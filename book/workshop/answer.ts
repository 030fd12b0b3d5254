/** One call of a lesson: its name and flags in, its text, measures and figure out. */
import { findClosestName } from '../../src/base/text/closest-name.ts'
import { flagName, describeValidRange } from '../../src/base/settings/settings.ts'
import type { Lesson } from '../../simulations/lessons/lesson.ts'
import { wrapLessonText } from '../../simulations/lessons/lesson.ts'
import { lessons } from '../../simulations/lessons/catalog.ts'

export interface Answer {
  readonly text: string
  readonly figure?: { readonly name: string; readonly svg: string }
  readonly measures?: Readonly<Record<string, number>>
}

/** What the caller did wrong, in one sentence. */
export class WrongCall extends Error {
  override readonly name = 'WrongCall'
}

/** The same lesson tells the same, so it is run once; bounded by the calls of the book. */
const told = new Map<string, ReturnType<Lesson['run']>>()

/** @param call what follows the command: `epidemic --nodes 100 --svg infection.svg` */
export function answer([name, ...flags]: readonly string[]): Answer {
  if (name === undefined || name === '--help') return { text: overview() }
  const lesson = lessons.find((each) => each.name === name)
  if (lesson === undefined) throw new WrongCall(unknownLesson(name))
  if (flags.includes('--help')) return { text: helpOf(lesson) }
  const { svg, json, ...given } = readFlags(flags)
  const telling = tell(lesson, given)
  if (telling.kind === 'refused')
    throw new WrongCall(telling.problems.map(({ says }) => says).join('; '))
  const written = svg === undefined ? '' : `\n${svg} is written.\n`
  return {
    text:
      json === undefined ? `${telling.text}${written}` : `${JSON.stringify(telling.measures)}\n`,
    measures: telling.measures,
    ...(svg === undefined ? {} : { figure: { name: svg, svg: telling.figure } }),
  }
}

/** How the answer is wanted, as text or as a figure, changes nothing in the run. */
function tell(lesson: Lesson, given: Readonly<Record<string, string>>): ReturnType<Lesson['run']> {
  const key = JSON.stringify([lesson.name, given])
  const known = told.get(key)
  if (known !== undefined) return known
  const fresh = lesson.run(given)
  told.set(key, fresh)
  return fresh
}

/** `--fan-out 3` is { fanOut: '3' }; a flag without a value is 'true'. */
function readFlags(flags: readonly string[]): Record<string, string> {
  const given: Record<string, string> = {}
  for (let i = 0; i < flags.length; i++) {
    const flag = flags[i] ?? ''
    if (!/^--[a-z]/.test(flag)) throw new WrongCall(`"${flag}" is no flag: see --help`)
    const key = flag.slice(2).replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
    const value = flags[i + 1]
    const alone = value === undefined || value.startsWith('--')
    given[key] = alone ? 'true' : value
    if (!alone) i++
  }
  return given
}

function unknownLesson(name: string): string {
  const names = lessons.map((each) => each.name)
  const near = findClosestName(name, names)
  const hint = near === undefined ? `give one of ${names.join(', ')}` : `did you mean ${near}?`
  return `there is no lesson ${name}: ${hint}`
}

function overview(): string {
  const rows = lessons.map(({ name, about }) => [`  ${name}`, about])
  const list = rows
    .map(([name = '', about = '']) => `${name.padEnd(14)}${wrapLessonText(about, 14)}\n`)
    .join('')
  return `Usage: node scripts/lesson.mjs LESSON [flags]\n\nLessons:\n${list}\nEach takes --help, --svg FILE (its figure) and\n--json (its measures).\n`
}

function helpOf({ name, about, options }: Lesson): string {
  const rows = Object.entries(options).map(([key, setting]) => [
    `  ${flagName(key)}`,
    `${setting.why} (${describeValidRange(setting)}; default ${String(setting.default)})`,
  ])
  const list = rows.map(([flag = '', why = '']) => `${flag.padEnd(16)}${why}\n`).join('')
  return `${name}: ${about}.\n\n${list}`
}
