/**
 * The manual has every page and section that a message, the help, an alert rule, a unit or the
 * chart names. Those of the last release count too, because its agents and rules outlive it.
 */
import { expect, test } from '@jest/globals'
import { existsSync, readFileSync } from 'node:fs'
import { listHeadingAnchors } from '../harness/headings.ts'
import { LAST_RELEASE, readFixture } from './fixtures.ts'
import { listManualLinks } from './manual-links.ts'

function isBroken(link: string): boolean {
  const [page = '', anchor] = `docs/${link}`.split('#')
  if (!existsSync(page)) return true
  return anchor !== undefined && !listHeadingAnchors(readFileSync(page, 'utf8')).includes(anchor)
}

test("the last release's links into the manual still lead to a page and a section", () => {
  const links = readFixture(`links-${LAST_RELEASE}.txt`).trim().split('\n')
  expect(links.filter(isBroken)).toEqual([])
})

test("this build's links into the manual lead to a page and a section", () => {
  const links = listManualLinks('.')
  expect(links).toEqual(
    expect.arrayContaining([
      'monitoring.md#alerts',
      'production.md#sizing',
      'kubernetes.md#grow-the-volumes',
    ]),
  )
  expect(links.filter(isBroken)).toEqual([])
})

test.each(['no-such-page.md', 'ring.md#no-such-section'])('%s counts as broken', (link) => {
  expect(isBroken(link)).toBe(true)
})
