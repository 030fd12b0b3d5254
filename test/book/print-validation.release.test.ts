/**
 * Validates the EPUB of the whole book with epubcheck and the PDF with Poppler
 * (`apt install epubcheck poppler-utils`). If a tool is missing, the suite is skipped and its title
 * names the tool.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findOnPath, findMdbook } from '../../scripts/mdbook.ts'
import { printBook } from '../../scripts/print.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { browserPath } from '../harness/browser.ts'

const path = process.env['PATH'] ?? ''
const tools = {
  mdBook: findMdbook(process.env),
  Chromium: browserPath ?? null,
  epubcheck: findOnPath('epubcheck', path),
  Poppler: findOnPath('pdftotext', path),
}
const [missing] = Object.entries(tools).find(([, found]) => found === null) ?? []
/** Right edge of the text area on A4, in points from the left, plus one point of tolerance. */
const RIGHT_MARGIN_POINTS = 534

const describeIfAvailable = missing === undefined ? describe : describe.skip
describeIfAvailable(
  `the whole book in print${missing === undefined ? '' : `: ${missing} is missing`}`,
  () => {
    let folder = ''
    /** Text of each PDF page with whitespace collapsed, indexed from 1. */
    let pages: string[] = []

    const poppler = (program: string, flags: string[], ...after: string[]): string =>
      execFileSync(program, [...flags, join(folder, 'murmuration.pdf'), ...after], {
        encoding: 'utf8',
        maxBuffer: 2 ** 28,
      })

    beforeAll(async () => {
      folder = mkdtempSync(join(tmpdir(), 'murmur-print-'))
      const build = ['build', '.', '--dest-dir', folder]
      execFileSync(assertDefined(tools.mdBook, 'mdbook'), build, { stdio: 'ignore' })
      await printBook(folder, () => undefined)
      const text = poppler('pdftotext', ['-layout'], '-')
      pages = ['', ...text.split('\f')].map((page) => page.replace(/\s+/g, ' ').trim())
    })

    afterAll(() => rmSync(folder, { recursive: true }))

    test('epubcheck reports no errors or warnings', () => {
      const program = assertDefined(tools.epubcheck, 'epubcheck')
      // On Debian, the epubcheck executable is the jar file itself.
      const isJar = readFileSync(program).toString('latin1', 0, 2) === 'PK'
      const args = [...(isJar ? ['-jar', program] : []), join(folder, 'murmuration.epub')]
      const { stdout, stderr } = spawnSync(isJar ? 'java' : program, args, { encoding: 'utf8' })
      expect(`${stderr}${stdout}`).toContain('0 fatals / 0 errors / 0 warnings')
    })

    test('each chapter starts on the page listed in the table of contents', () => {
      const summary = readFileSync('book/src/SUMMARY.md', 'utf8')
      const titles = [...summary.matchAll(/\[(.*)\]\(/g)].map(([, title = '']) => title)
      const contents = pages.slice(2, 4).join(' ')
      const mismatches = titles.filter((title) => {
        const page = pages[parseInt(contents.split(` ${title} `)[1] ?? '', 10)]
        return page?.replace(/^[\d.]+ /, '').startsWith(title.replace(/ \(ch\. .*/, '')) !== true
      })
      expect(titles.length).toBeGreaterThan(40)
      expect(mismatches).toEqual([])
    })

    test("each question and its answer refer to each other's page number", () => {
      const questions = readdirSync('book/src', { recursive: true, encoding: 'utf8' })
        .filter((name) => name.endsWith('.md'))
        .flatMap(
          (name) => readFileSync(`book/src/${name}`, 'utf8').match(/<summary>(?!The rule<)/g) ?? [],
        )
      const references = pages.flatMap((text, from) =>
        [...text.matchAll(/answer (\d+) ?, page (\d+)/g)].map(([, n, to]) => ({ n, from, to })),
      )
      const mismatches = references.filter(
        ({ n, from, to }) =>
          !new RegExp(`\\b${n}\\. .*back ?, page ${from}\\b`).test(pages[Number(to)] ?? ''),
      )
      expect(references).toHaveLength(questions.length)
      expect(mismatches).toEqual([])
    })

    test('no word extends into the right margin', () => {
      const words = poppler('pdftotext', ['-bbox'], '-').matchAll(/xMax="([\d.]+)"[^>]*>([^<]*)/g)
      const overflowing = [...words].filter(([, x]) => Number(x) > RIGHT_MARGIN_POINTS)
      expect(overflowing.map(([, , word]) => word)).toEqual([])
    })

    test('PDF bookmarks do not repeat their heading text', () => {
      const xml = poppler('pdftohtml', ['-xml', '-stdout', '-i', '-l', '1'])
      const bookmarks = [...xml.matchAll(/<item page="\d+">([^<]*)/g)].map(
        ([, title = '']) => title,
      )
      expect(bookmarks).toContain('18 SWIM failure detection')
      expect(bookmarks.filter((title) => /^(.{3,})\1$/.test(title))).toEqual([])
    })
  },
)
