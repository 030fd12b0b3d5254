/** Finds broken links in the HTML pages that mdBook generated. */
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { join, posix } from 'node:path'

interface Page {
  readonly links: readonly string[]
  readonly ids: ReadonlySet<string>
}

/** @returns every link to a missing file or fragment, formatted as `page: link` */
export function findBrokenLinks(folder: string): string[] {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  const paths = names
    .map((name) => name.replaceAll('\\', '/'))
    .filter((path) => path.endsWith('.html'))
  const pages = new Map(paths.map((path) => [path, parsePage(join(folder, path))]))
  return [...pages].flatMap(([path, { links }]) =>
    links
      .filter((link) => !/^[a-z]+:/.test(link) && !isLinkValid(folder, pages, path, link))
      .map((link) => `${path}: ${link}`),
  )
}

function parsePage(file: string): Page {
  const html = readFileSync(file, 'utf8')
  // Quotation marks in page text are escaped, so this pattern matches only attributes.
  const valuesOf = (names: string): string[] =>
    [...html.matchAll(new RegExp(`\\s(?:${names})="([^"]*)"`, 'g'))].map(([, value = '']) => value)
  return { links: valuesOf('href|src'), ids: new Set(valuesOf('id')) }
}

function isLinkValid(
  folder: string,
  pages: ReadonlyMap<string, Page>,
  from: string,
  link: string,
): boolean {
  const [path = '', fragment = ''] = link.split('#')
  const to = path === '' ? from : posix.join(posix.dirname(from), path)
  if (fragment === '') return existsSync(join(folder, to))
  return pages.get(to)?.ids.has(decodeURIComponent(fragment)) === true
}
