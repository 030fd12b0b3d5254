/**
 * The book as data. The lint rules read it through this interface, so that tests can also run them
 * on a small in-memory book.
 */
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../../', import.meta.url))

export interface Book {
  /** Markdown under book/src by path, such as `03-gossip.md`. */
  readonly pages: ReadonlyMap<string, string>
  /** The other files under book/src by path, such as `figures/moved.svg`. */
  readonly parts: ReadonlyMap<string, string>
  /** Reads a file of the repository. Returns '' for a folder, and undefined if it is missing. */
  readonly file: (path: string) => string | undefined
}

/** A violation of a rule, formatted as `page:line description`. */
export type Breach = string

export interface Rule {
  readonly name: string
  readonly check: (book: Book) => readonly Breach[] | Promise<readonly Breach[]>
}

export function readBook(): Book {
  const folder = join(root, 'book/src')
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => /\.(md|txt|svg|js)$/.test(path))
    .sort()
  const texts = files.map((path) => [path, readFileSync(join(folder, path), 'utf8')] as const)
  return {
    pages: new Map(texts.filter(([path]) => path.endsWith('.md'))),
    parts: new Map(texts.filter(([path]) => !path.endsWith('.md'))),
    file: readRepository,
  }
}

function readRepository(path: string): string | undefined {
  const full = join(root, path)
  if (!existsSync(full)) return undefined
  return statSync(full).isDirectory() ? '' : readFileSync(full, 'utf8')
}

/** The chapters: every page but the table of contents. */
export function chapters(book: Book): [page: string, text: string][] {
  return [...book.pages].filter(([page]) => page !== 'SUMMARY.md')
}

/** Whether a page is a chapter of Part II or III. */
export function isAfterPartOne(page: string): boolean {
  return parseFloat(page) > 10
}

/** Whether the reader writes code in this chapter: not in the overview, the deployment or the afterword. */
export function hasExercise(page: string): boolean {
  return isAfterPartOne(page) && !/^(11\.2|30\.1|35\.1)-/.test(page)
}

/** Resolves a link on a page to a path relative to book/src. */
export function resolveFrom(page: string, target: string): string {
  return posix.normalize(posix.join(dirname(page), target))
}

export function lineOf(text: string, index: number): number {
  return text.slice(0, index).split('\n').length
}

export function breach(page: string, text: string, index: number, what: string): Breach {
  return `${page}:${lineOf(text, index)} ${what}`
}

export interface Fence {
  /** The info string after the opening backticks. */
  readonly kind: string
  readonly body: string
  readonly index: number
}

/** The fenced blocks of a page. */
export function fences(text: string): Fence[] {
  return [...text.matchAll(/^```([^\n]*)\n([\s\S]*?)^```$/gm)].map((match) => ({
    kind: (match[1] ?? '').trim(),
    body: match[2] ?? '',
    index: match.index,
  }))
}

/** Replaces code with spaces, so that it is not mistaken for prose. Offsets are preserved. */
export function withoutCode(text: string): string {
  const blank = (code: string): string => code.replace(/[^\n]/g, ' ')
  return text.replace(/^```[^\n]*\n[\s\S]*?^```$/gm, blank).replace(/`[^`\n]*`/g, blank)
}
