/** The manual builds into a site without broken links. */
import { expect, test } from '@jest/globals'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findMdbook } from '../../scripts/mdbook.ts'
import { buildManual } from '../../scripts/site.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { findBrokenLinks } from '../book/broken-links.ts'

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
        existsSync(link.replace(/^.*\bbook\/(.+)\.html(#.+)?$/, 'book/src/$1.md'))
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
