/** Checks the rules of README.md that keep tests from dropping out of their tier. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { selectPlatformTests } from '../../scripts/jest/platform-tests.mjs'
import { readSources } from '../harness/sources.js'

const MAX_FILES_OUTSIDE_CI = 8

const sources = readSources('test')
const portable = sources.filter(({ path }) => /(?<!\.slow)\.test\.ts$/.test(path))
const readme = readFileSync('test/README.md', 'utf8')

test(`at most ${MAX_FILES_OUTSIDE_CI} test files stay outside CI, and test/README.md lists them`, () => {
  const outside = sources.map(({ path }) => path).filter((path) => path.endsWith('.soak.ts'))
  const listed = [...readme.matchAll(/^\| `(\S+\.soak\.ts)` \|/gm)].map(
    ([, path]) => `test/${path}`,
  )
  expect(listed.sort()).toEqual(outside.sort())
  expect(outside.length).toBeLessThanOrEqual(MAX_FILES_OUTSIDE_CI)
})

test('no portable test can skip itself on another machine', () => {
  const skipping = portable.filter(({ text }) => /\b(test|describe)\.skip\b/.test(text))
  expect(portable.length).toBeGreaterThan(0)
  expect(skipping.map(({ path }) => path)).toEqual([])
})

test('the oldest Node runs the golden traces, the released interfaces and a real cluster, but no pure computation or simulation', async () => {
  const required = portable
    .map(({ path }) => path)
    .filter((path) => /^test\/(golden|released|end-to-end)\//.test(path))
  expect(required).toContain('test/end-to-end/smoke.test.ts')
  const computations = [
    'test/gossip/phi.test.ts',
    'test/cluster/simulated/stability.medium.test.ts',
    'test/features/kv/core/batch-reads.medium.test.ts',
  ]
  expect(portable.map(({ path }) => path)).toEqual(expect.arrayContaining(computations))
  expect(await selectPlatformTests([...required, ...computations])).toEqual(required)
})
