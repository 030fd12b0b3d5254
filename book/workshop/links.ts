/**
 * Checks links to pages and headings, and the repository files that the text names. External links
 * are checked for their form only.
 */
import {
  breach,
  chapters,
  resolveFrom,
  withoutCode,
  type Book,
  type Breach,
  type Rule,
} from './book.ts'

const LINK = /(?<!!)\[[^\]]*\]\(([^)\s]+)\)/g
const SOURCE = /\[[^\]]*\]\(([^)\s]+)\)|(?:href|src)="([^"]+)"/g

export const linkRule: Rule = {
  name: 'every link and fragment resolves',
  check: (book) =>
    chapters(book).flatMap(([page, text]) => {
      const prose = withoutCode(text)
      const targets = [...prose.matchAll(SOURCE)]
      return targets.flatMap((match) => {
        const problem = wrong(book, page, match[1] ?? match[2] ?? '')
        return problem === undefined ? [] : [breach(page, text, match.index, problem)]
      })
    }),
}

function wrong(book: Book, page: string, target: string): string | undefined {
  if (/^[a-z]+:/.test(target))
    return /^https:\/\/[^/\s]+\.[^/\s]+/.test(target) ? undefined : `${target} is no complete link`
  const [path = '', fragment] = target.split('#')
  const place = path === '' ? page : resolveFrom(page, path)
  const text = book.pages.get(place)
  if (text === undefined) return book.parts.has(place) ? undefined : `${target} leads nowhere`
  if (fragment === undefined || headings(text).includes(fragment)) return undefined
  return `${target}: no such heading`
}

/** The fragments of a page's headings, as mdBook makes them. */
export function headings(text: string): string[] {
  const seen = new Map<string, number>()
  const code = text.replace(/^```[^\n]*\n[\s\S]*?^```$/gm, '')
  return [...code.matchAll(/^#{1,6} (.+)$/gm)].map(([, heading = '']) => {
    const own = /\{#([^}]+)\}\s*$/.exec(heading)?.[1]
    if (own !== undefined) return own
    const slug = slugOf(heading)
    const count = seen.get(slug) ?? 0
    seen.set(slug, count + 1)
    return count === 0 ? slug : `${slug}-${count}`
  })
}

function slugOf(heading: string): string {
  return heading
    .replace(/[`*]/g, '')
    .trim()
    .toLowerCase()
    .replace(/\s/g, '-')
    .replace(/[^\p{L}\p{N}_-]/gu, '')
}

const NAMED = /`((?:src|simulations|test|book|bench|docs|examples|scripts)\/[\w./-]*[\w/])`/g

export const namedFileRule: Rule = {
  name: 'every file that is named exists',
  check: (book) =>
    chapters(book).flatMap(([page, text]) =>
      [...text.matchAll(NAMED)].flatMap((match) => missing(book, page, text, match)),
    ),
}

function missing(book: Book, page: string, text: string, match: RegExpExecArray): Breach[] {
  const path = match[1] ?? ''
  return book.file(path) === undefined
    ? [breach(page, text, match.index, `${path} is no file of this repository`)]
    : []
}

/** Each statement about another system must link to its source. */
export const sourceRule: Rule = {
  name: 'every chapter on other systems names its sources',
  check: (book) =>
    chapters(book).flatMap(([page, text]) => {
      const section = /^## In production$([\s\S]*?)(?=^## |$(?![\s\S]))/m.exec(text)
      if (section === null) return []
      const [, said = ''] = section
      const items = [...said.matchAll(/^- .*(?:\n {2}.*)*/gm)]
      return [
        ...(hasSource(said)
          ? []
          : [breach(page, text, section.index, 'In production: no source is linked')]),
        ...items.flatMap(([item]) =>
          hasSource(item)
            ? []
            : [breach(page, text, text.indexOf(item), `no source: ${item.slice(2, 50)}`)],
        ),
      ]
    }),
}

function hasSource(text: string): boolean {
  return [...text.matchAll(LINK)].some(([, to = '']) => to.startsWith('https:'))
}
