/** Checks that SUMMARY.md lists every page exactly once, under the page's heading. */
import { chapters, type Book, type Breach, type Rule } from './book.ts'

/** A star after the title marks a chapter of the main path. */
const ENTRY = /^\s*(?:- )?\[([^\]]+?)(?: ★)?\]\(([^)]*)\)\s*$/gm

export const summaryRule: Rule = {
  name: 'SUMMARY.md and the pages match',
  check: (book) => {
    const summary = book.pages.get('SUMMARY.md') ?? ''
    const entries = [...summary.matchAll(ENTRY)].map(([, title = '', page = '']) => ({
      title,
      page,
    }))
    const listed = entries.map(({ page }) => page)
    const twice = listed.filter((page, i) => listed.indexOf(page) !== i)
    return [
      ...twice.map((page) => `SUMMARY.md lists ${page} twice`),
      ...listed
        .filter((page) => !book.pages.has(page))
        .map((page) => `SUMMARY.md: no page ${page}`),
      ...unlisted(book, listed),
      ...entries.flatMap(({ title, page }) => titleBreach(book, title, page)),
    ]
  },
}

function unlisted(book: Book, listed: readonly string[]): Breach[] {
  return chapters(book)
    .filter(([page]) => !listed.includes(page))
    .map(([page]) => `${page} is not in SUMMARY.md`)
}

function titleBreach(book: Book, title: string, page: string): Breach[] {
  const text = book.pages.get(page)
  if (text === undefined) return []
  const heading = /^# (.+)$/m.exec(text)?.[1] ?? ''
  // A list that began with the numbers would make chapter 22.1 look like a section of chapter 22.
  const expected = heading.replace(/^([\d.]+) (.*)/, '$2 (ch. $1)')
  return expected === title ? [] : [`${page} is called "${expected}", and "${title}" in SUMMARY.md`]
}
