/**
 * Checks the recorded outputs, each of which starts with its command, and the figures that those
 * commands draw. An experiment is a command for the reader to try, and must change a figure on its
 * page.
 */
import { drawAllocators, drawRebalance } from '../course/figures/allocation.ts'
import { drawLinks } from '../course/figures/links.ts'
import { SEED } from '../course/report.ts'
import { renderSequence } from '../course/sequences/render.ts'
import { SEQUENCES } from '../course/sequences/scenarios.ts'
import { solution } from '../course/subjects.ts'
import { drawArchitectures } from './architectures/systems.ts'
import { breach, chapters, fences, type Book, type Breach, type Rule } from './book.ts'
import { perform } from './commands.ts'
import { drawIdeas } from './drawings/ideas.ts'
import { isOneInclude } from './includes.ts'

/** Whether a path is a chapter's check output or figure, which test/book/course.slow.test.ts verifies. */
const isReport = (path: string): boolean => /^(outputs|figures)\/mine-/.test(path)

/**
 * Outputs, their figures, and the drawings as they are now, by path under book/src.
 *
 * @param wanted which outputs, where not all are
 */
export async function recordedNow(
  book: Book,
  wanted = (_path: string): boolean => true,
): Promise<Map<string, string>> {
  const made = new Map<string, string>()
  for (const [path, text] of outputsOf(book).filter(([path]) => wanted(path))) {
    const command = commandOf(text)
    const { text: printed, figure } = await perform(command)
    made.set(path, `$ ${command}\n${printed}`)
    if (figure !== undefined) made.set(`figures/${figure.name}`, figure.svg)
  }
  for (const [name, trace] of SEQUENCES) {
    const path = `figures/sequence-${name}.svg`
    if (wanted(path) && isShown(book, path)) made.set(path, renderSequence(await trace()))
  }
  for (const cause of ['partition', 'packet-loss'] as const) {
    const path = `figures/links-${cause}.svg`
    if (wanted(path) && isShown(book, path))
      made.set(path, drawLinks((await solution(34)).cluster, SEED, cause))
  }
  for (const [name, draw] of Object.entries({
    rebalance: drawRebalance,
    allocators: drawAllocators,
  })) {
    const path = `figures/${name}.svg`
    if (wanted(path) && isShown(book, path)) made.set(path, draw())
  }
  for (const [path, svg] of [...drawArchitectures(), ...drawIdeas()])
    if (wanted(path) && isShown(book, path)) made.set(path, svg)
  return made
}

function outputsOf(book: Book): [path: string, text: string][] {
  return [...book.parts].filter(([path]) => path.startsWith('outputs/'))
}

function commandOf(text: string): string {
  return /^\$ (.+)$/m.exec(text)?.[1] ?? ''
}

export const recordingRule: Rule = {
  name: 'outputs and figures are what their commands make now',
  check: async (book) => {
    const made = await recordedNow(book, (path) => !isReport(path))
    const shown = [...book.parts.keys()].filter((path) => /^(outputs|figures)\//.test(path))
    const unmade = shown.filter((path) => !made.has(path) && !isReport(path))
    return [
      ...[...made].flatMap(([path, text]) => stale(book, path, text)),
      ...unmade.map((path) => `${path}: no command makes it`),
      ...shown.filter((path) => !isShown(book, path)).map((path) => `${path}: no page shows it`),
    ]
  },
}

function stale(book: Book, path: string, made: string): Breach[] {
  const recorded = book.parts.get(path)
  if (recorded === made) return []
  const line = firstDifference(recorded ?? '', made)
  return [`${path}:${line} is not what its command makes: npm run regenerate -- book`]
}

function firstDifference(one: string, other: string): number {
  const a = one.split('\n')
  const b = other.split('\n')
  return a.findIndex((line, i) => line !== b[i]) + 1 || a.length
}

function isShown(book: Book, path: string): boolean {
  return chapters(book).some(([, text]) => text.includes(`{{#include ${path}}}`))
}

const TRIED = /<!-- experiment: (\S+) -->\s*$/

export interface Experiment {
  readonly page: string
  readonly index: number
  readonly figure: string
  readonly command: string
}

export function experimentsOf(page: string, text: string): Experiment[] {
  return fences(text).flatMap(({ kind, body, index }) => {
    const figure = TRIED.exec(text.slice(0, index))?.[1]
    if (kind !== 'console' || figure === undefined) return []
    const commands = [...body.matchAll(/^\$ (.+)$/gm)].map(([, command = '']) => command)
    return commands.map((command) => ({ page, index, figure, command }))
  })
}

export const experimentRule: Rule = {
  name: 'every experiment changes a figure that its page shows',
  check: async (book) => {
    const found: Breach[] = []
    for (const [page, text] of chapters(book)) {
      for (const experiment of experimentsOf(page, text)) {
        const problem = await withoutEffect(book, text, experiment)
        if (problem !== undefined) found.push(breach(page, text, experiment.index, problem))
      }
    }
    return found
  },
}

async function withoutEffect(
  book: Book,
  text: string,
  { figure, command }: Experiment,
): Promise<string | undefined> {
  if (!text.includes(`{{#include figures/${figure}}}`)) return `${figure} is not shown here`
  const made = (await perform(command)).figure
  if (made?.name !== figure) return `${command} does not draw ${figure}`
  return made.svg === book.parts.get(`figures/${figure}`)
    ? `${command} leaves ${figure} as it is`
    : undefined
}

/** Commands that run the reader's code, whose output cannot be recorded. */
const READERS = /^(\$ npm run mine\b.*\n)+$/

export const consoleRule: Rule = {
  name: 'a shown command is recorded or an experiment',
  check: (book) =>
    chapters(book).flatMap(([page, text]) =>
      fences(text).flatMap(({ kind, body, index }): Breach[] => {
        if (kind !== 'console' || isOneInclude(body)) return []
        const tried = TRIED.test(text.slice(0, index)) && /^(\$ .+\n)+$/.test(body)
        return tried || READERS.test(body)
          ? []
          : [breach(page, text, index, 'a command that nobody runs')]
      }),
    ),
}
