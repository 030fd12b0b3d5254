/** Compares the feature levels that docs/upgrade.md names with those of the code. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'

const page = readFileSync('docs/upgrade.md', 'utf8')

function listNumbers(text: string, pattern: RegExp): number[] {
  return [...text.matchAll(pattern)].map(([, number]) => Number(number))
}

test("the upgrade page names the current level, and then the previous release's, once each", () => {
  const prose = page.replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')
  expect(listNumbers(prose, /level\W+(\d+)/gi)).toEqual([MAX_FEATURE_LEVEL, BASE_FEATURE_LEVEL])
})
