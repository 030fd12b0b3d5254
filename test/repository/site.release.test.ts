/** The manual builds into a site without broken links. */
import { expect, test } from '@jest/globals'
import { existsSync, mkdtempDisposableSync } from 'node:fs'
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
    using site = mkdtempDisposableSync(join(tmpdir(), 'murmur-manual-'))
    buildManual(assertDefined(mdbook, 'mdBook'), site.path)
    // `npm run site` adds the book and the library reference, which take too long to build here.
    const isBookChapter = (link: string): boolean =>
      existsSync(link.replace(/^.*\bbook\/(.+)\.html(#.+)?$/, 'book/src/$1.md'))
    const broken = findBrokenLinks(site.path).filter((link) => !isBookChapter(link))
    expect(broken.sort()).toEqual([
      'companions.html: api/index.html',
      'companions.html: book/index.html',
      'index.html: book/index.html',
    ])
  },
)
