/** The manual stays within its size budgets, and builds into a site without broken links. */
import { expect, test } from '@jest/globals'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findMdbook } from '../../scripts/mdbook.mjs'
import { buildManual } from '../../scripts/site.mjs'
import { assertDefined } from '../../src/base/assert.js'
import { findBrokenLinks } from '../book/broken-links.js'

const MAX_MANUAL_WORDS = 55_000
const MAX_RELEASE_NOTES_BYTES = 10_000

test('the manual has at most 55,000 words', () => {
  const pages = readdirSync('docs').filter((name) => name.endsWith('.md'))
  const text = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md']
    .concat(pages.map((name) => `docs/${name}`))
    .map((path) => readFileSync(path, 'utf8'))
    .join('\n')
  expect(text.split(/\s+/).length).toBeLessThanOrEqual(MAX_MANUAL_WORDS)
})

test('each release takes at most 10 KB of the changelog', () => {
  for (const section of readFileSync('CHANGELOG.md', 'utf8').split(/^## /m))
    expect(Buffer.byteLength(section)).toBeLessThanOrEqual(MAX_RELEASE_NOTES_BYTES)
})

const mdbook = findMdbook(process.env)
const testWithMdbook = mdbook === null ? test.skip : test

testWithMdbook(
  'every link of the built manual leads to a page, heading or file (needs mdBook)',
  () => {
    const site = mkdtempSync(join(tmpdir(), 'murmur-manual-'))
    try {
      buildManual(assertDefined(mdbook, 'mdBook'), site)
      // `npm run site` adds the book and the library reference, which take too long to build here.
      const isBookChapter = (link: string): boolean =>
        existsSync(link.replace(/^.*\bbook\/(.+)\.html$/, 'book/src/$1.md'))
      const broken = findBrokenLinks(site).filter((link) => !isBookChapter(link))
      expect(broken.sort()).toEqual([
        'companions.html: api/index.html',
        'companions.html: book/index.html',
        'index.html: book/index.html',
      ])
    } finally {
      rmSync(site, { recursive: true })
    }
  },
)
