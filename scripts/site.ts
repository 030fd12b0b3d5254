/**
 * `npm run site` builds dist/site: the manual with search, the book in `book/` and the library
 * reference in `api/`. The manual's pages are those of docs/SUMMARY.md, with the book's theme.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, globSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, posix, resolve } from 'node:path'
import { buildBook, hasWarnings } from './book.ts'
import { MDBOOK_MISSING_MESSAGE, ensureMdbook } from './mdbook.ts'
import { root } from './run.ts'

/** A relative Markdown link: its path, then its fragment. */
const RELATIVE_LINK = /\]\((?![a-z]+:)([^)#\s]+)(#[^)\s]*)?\)/g
const THEME = ['book/theme/murmuration.css', 'book/theme/accessible.js']
const BOOK_START = 'book/src/introduction.md'
/** A generated page, because mdBook's table of contents can link only to its own chapters. */
const COMPANIONS = `# Book and library reference

- [The book](book/index.html) explains from first principles how cluster managers work.
- [The library reference](api/index.html) documents every export of \`murmuration-cluster\`.
`

/**
 * Builds the manual into `output`. The site mirrors the repository's layout, so that the pages'
 * relative links work both as Markdown and as HTML.
 *
 * @param program mdBook
 * @throws {Error} if mdBook fails or warns
 */
export function buildManual(program: string, output: string) {
  const staging = mkdtempSync(join(tmpdir(), 'murmur-site-'))
  try {
    const summary = readFileSync(join(root, 'docs/SUMMARY.md'), 'utf8').replace(
      RELATIVE_LINK,
      (_, path: string) => `](${posix.join('docs', path)})`,
    )
    const chapters = [...summary.matchAll(RELATIVE_LINK)].map(([, path = '']) => path)
    const linked = stagePages(chapters, join(staging, 'src'))
    const more = linked.map((page) => `- [${readTitle(page)}](${page})\n`).join('')
    const contents = `${summary}\n# More\n\n- [Book and library reference](companions.md)\n${more}`
    writeFile(join(staging, 'src/SUMMARY.md'), contents)
    writeFile(join(staging, 'src/companions.md'), COMPANIONS)
    writeFile(join(staging, 'book.toml'), formatConfiguration(linked))
    for (const path of THEME) cpSync(join(root, path), join(staging, posix.basename(path)))

    const args = ['build', staging, '--dest-dir', resolve(output)]
    const { status, stderr } = spawnSync(program, args, { encoding: 'utf8' })
    if (status !== 0 || hasWarnings(stderr)) throw new Error(`mdBook reported:\n${stderr}`)
  } finally {
    rmSync(staging, { recursive: true })
  }
}

/**
 * Copies the chapters, and every file that they link to directly or indirectly, into `folder`.
 *
 * @param chapters paths in the repository
 * @returns the linked Markdown pages that are not chapters
 */
function stagePages(chapters: readonly string[], folder: string): string[] {
  // Iterating over a Set also visits the entries that are added meanwhile.
  const pages = new Set(chapters)

  /**
   * Stages a link's target.
   *
   * @returns its path on the site
   */
  function stageTarget(path: string): string {
    if (path === BOOK_START) return 'book/index.html'
    if (path.startsWith('book/src/')) return path.replace('/src/', '/').replace(/md$/, 'html')
    if (path.endsWith('.md')) {
      pages.add(path)
      return path.replace(/README\.md$/, 'index.html')
    }
    // Browsers display source files only if these are served as text.
    const published = /\.(svg|png)$/.test(path) ? path : `${path}.txt`
    cpSync(join(root, path), join(folder, published))
    return published
  }

  for (const page of pages) {
    const directory = posix.dirname(page)
    const text = readFileSync(join(root, page), 'utf8').replace(
      RELATIVE_LINK,
      (_, path: string, fragment = '') =>
        `](${posix.relative(directory, stageTarget(posix.join(directory, path)))}${fragment})`,
    )
    writeFile(join(folder, page), text)
  }
  return [...pages].slice(chapters.length).sort()
}

/** @param unsearched pages that would crowd the manual out of the results */
function formatConfiguration(unsearched: readonly string[]) {
  const [css = '', script = ''] = THEME.map((path) => posix.basename(path))
  const excluded = [...unsearched, 'CHANGELOG.md', 'docs/older-releases.md'].map(
    (page) => `"${page}" = { enable = false }`,
  )
  return `[book]
title = "Murmuration"
language = "en"

[output.html]
default-theme = "light"
preferred-dark-theme = "navy"
additional-css = ["${css}"]
additional-js = ["${script}"]
smart-punctuation = false
no-section-label = true
print = { enable = false }

[output.html.search]
limit-results = 20
boost-title = 4

[output.html.search.chapter]
${excluded.join('\n')}
`
}

/** Alone, the book links to the manual's pages as plain text. On the site, it links to the pages. */
export function linkBookToManual(site: string) {
  for (const page of globSync(join(site, 'book/**/*.html'))) {
    const html = readFileSync(page, 'utf8').replace(
      /href="((?:\.\.\/)*)source\/(docs\/[\w./-]+)\.txt"/g,
      (link, up: string, path: string) =>
        existsSync(join(site, `${path}.html`)) ? `href="${up}../${path}.html"` : link,
    )
    writeFileSync(page, html)
  }
}

function readTitle(page: string) {
  return /^# (.+)$/m.exec(readFileSync(join(root, page), 'utf8'))?.[1] ?? page
}

function writeFile(path: string, text: string) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

async function buildSite() {
  const program = ensureMdbook(process.env)
  if (program === null) throw new Error(MDBOOK_MISSING_MESSAGE)
  const site = join(root, 'dist/site')
  buildManual(program, site)

  if ((await buildBook()) !== 'built') throw new Error('The book could not be built.')
  cpSync(join(root, 'dist/book'), join(site, 'book'), { recursive: true })
  linkBookToManual(site)

  const typedoc = join(root, 'node_modules/typedoc/bin/typedoc')
  const args = [typedoc, '--out', join(site, 'api'), '--readme', 'none']
  const { status } = spawnSync(process.execPath, args, { cwd: root, stdio: 'inherit' })
  if (status !== 0) throw new Error('The library reference could not be built.')
  console.log('The site is in dist/site: open dist/site/index.html.')
}

if (process.argv[1] === import.meta.filename) await buildSite()
