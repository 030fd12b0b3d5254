/** Prints the book to PDF with a local Chromium, as one HTML document with print styles. */
import type { Browser } from 'playwright-core'
import { mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { findOnPath } from '../mdbook.ts'
import { renderContents, PRINT_CSS, renderTitlePage, type Book } from './chapters.ts'
import { escapeXml } from './markup.ts'

const PAPER_CSS = readFileSync(new URL('paper.css', import.meta.url), 'utf8')
/**
 * Page numbers have a fixed width, so the second pass normally has the same page breaks as the
 * first.
 */
const MAX_PRINT_PASSES = 4

/**
 * @returns a browser from the PATH, or else
 *   Chrome or Edge from its default location
 */
export async function launchChromium(): Promise<Browser | null> {
  const { chromium } = await import('playwright-core')
  const named = ['chromium', 'chromium-browser', 'google-chrome']
    .flatMap((name) => findOnPath(name, process.env['PATH'] ?? '') ?? [])
    .map((executablePath) => ({ executablePath }))
  for (const which of [...named, { channel: 'chrome' }, { channel: 'msedge' }]) {
    const browser = await chromium.launch(which).catch(() => null)
    if (browser !== null) return browser
  }
  return null
}

/**
 * Chromium does not support `target-counter`, so the book is printed repeatedly until the page
 * numbers in its links are correct.
 *
 * @param built mdBook's output folder, which has the fonts
 */
export async function createPdf(book: Book, built: string, browser: Browser): Promise<Buffer> {
  // Not in /tmp, because Ubuntu's Chromium is a snap with a private /tmp.
  using folder = mkdtempDisposableSync(join(built, 'print-'))
  for (const [file, text] of book.figures) writeFileSync(join(folder.path, file), text)
  const fonts = readdirSync(join(built, 'fonts')).find((name) => name.endsWith('.css')) ?? ''
  const html = renderSingleDocument(book, pathToFileURL(join(built, 'fonts', fonts)).href)
  const page = await browser.newPage()
  let pages = new Map<string, number>()
  for (let prints = 0; prints < MAX_PRINT_PASSES; prints++) {
    const text = addPageNumbers(html, pages)
    writeFileSync(join(folder.path, 'book.html'), text)
    await page.goto(pathToFileURL(join(folder.path, 'book.html')).href, { timeout: 0 })
    await page.evaluate('document.fonts.ready')
    const marks = { outline: prints > 0, tagged: prints > 0 }
    const bytes = await page.pdf({ preferCSSPageSize: true, printBackground: true, ...marks })
    pages = readLinkDestinations(bytes)
    if (pages.size === 0) throw new Error('This browser does not say where links of a PDF lead.')
    if (addPageNumbers(html, pages) === text) return bytes
  }
  throw new Error(`The pages of the PDF still move after ${MAX_PRINT_PASSES} prints.`)
}

/** @param fonts the URL of the font style sheet */
function renderSingleDocument(book: Book, fonts: string) {
  const heads = book.chapters.flatMap(({ name, path, number, title }) => {
    const head = JSON.stringify(`${number}  ${title}`.trim())
    const rules = `#${name} { page: ${name} } @page ${name} { @bottom-left { content: ${head} } }`
    return path === null ? [] : [rules]
  })
  // PDF bookmarks follow heading levels, so nest each chapter under its part.
  const bodies = book.chapters.map(({ body, depth }) =>
    body.replace(/<h(\d)/g, (tag, level) => `${tag} aria-level="${Number(level) + depth}"`),
  )
  const list = `<nav class="contents"><h1>Contents</h1>${renderContents(book.chapters)}</nav>`
  return `<!DOCTYPE html><html lang="en"><meta charset="utf-8"><title>${escapeXml(book.title)}</title>
<link rel="stylesheet" href="${fonts}"><style>${PRINT_CSS}${PAPER_CSS}${heads.join('\n')}</style>
${[renderTitlePage(book), list, ...bodies].join('\n').replace(/href="\w+\.xhtml#/g, 'href="#')}</html>`
}

/**
 * @param pages page numbers by element ID
 * @returns the HTML with page numbers in contents and answer links
 */
function addPageNumbers(html: string, pages: ReadonlyMap<string, number>): string {
  return html.replace(/<a [^>]*href="#([^"]+)"[^>]*>.*?(?=<\/a>)/gs, (link, id) =>
    /class="(turn|of-)/.test(link)
      ? `${link}<span class="page">${pages.get(String(id)) ?? 0}</span>`
      : link,
  )
}

/**
 * Relies on Chromium writing PDF objects uncompressed: a page tree, and `/ID [PAGE 0 R /XYZ` for
 * each link target.
 *
 * @param bytes a PDF
 * @returns the 1-based page number of each link target
 */
function readLinkDestinations(bytes: Buffer): Map<string, number> {
  const text = bytes.toString('latin1')
  const nodes = text.matchAll(/(\d+) 0 obj\s*<<\/Type \/Pages\s[^[]*\[([^\]]*)\]/g)
  const tree = new Map([...nodes].map(([, id, kids]) => [id, kids?.match(/\d+(?= 0 R)/g) ?? []]))
  const leaves: (id: string) => string[] = (id) => tree.get(id)?.flatMap(leaves) ?? [id]
  const order = leaves(/\/Type \/Catalog\s+\/Pages (\d+)/.exec(text)?.[1] ?? '')
  const found = [...text.matchAll(/\/(c\d\S*) \[(\d+) 0 R \/XYZ/g)]
  return new Map(found.map(([, id = '', page = '']) => [id, order.indexOf(page) + 1]))
}
