/** Compares the feature levels that docs/upgrade.md names with those of the code. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { MAX_FEATURE_LEVEL, PREVIOUS_RELEASE_LEVEL } from '../../src/cluster/record/features.js'

const page = readFileSync('docs/upgrade.md', 'utf8')

function listNumbers(text: string, pattern: RegExp): number[] {
  return [...text.matchAll(pattern)].map(([, number]) => Number(number))
}

test('the upgrade page names the current level, and then the required one, once each', () => {
  const prose = page.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')
  expect(listNumbers(prose, /level\W+(\d+)/gi)).toEqual([MAX_FEATURE_LEVEL, PREVIOUS_RELEASE_LEVEL])
})

test('the table of the upgrade page has a row for every feature level', () => {
  const levels = Array.from({ length: MAX_FEATURE_LEVEL }, (_, index) => index + 1)
  expect(listNumbers(page, /^\| (\d+) \|/gm)).toEqual(levels)
})
