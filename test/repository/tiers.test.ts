/** Checks the rules of README.md that keep tests from dropping out of their tier. */
import { expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { SELECTIONS } from '../../scripts/jest/tiers.ts'
import { readSources } from '../harness/sources.ts'

const MAX_FILES_OUTSIDE_CI = 8

const sources = readSources('test')
const portable = sources.filter(({ path }) => /(?<!\.slow|\.release)\.test\.ts$/.test(path))
const testFiles = sources.map(({ path }) => path).filter((path) => path.endsWith('.test.ts'))
const readme = readFileSync('test/README.md', 'utf8')

function listFiles(...tiers: readonly (keyof typeof SELECTIONS)[]): string[] {
  return tiers.flatMap((tier) => testFiles.filter(SELECTIONS[tier])).sort()
}

test('every test file is in exactly one tier', () => {
  expect(listFiles('quick', 'slow', 'release')).toEqual(testFiles.toSorted())
})

test('a landing runs the swarms, the judge, real clusters, the released builds, the package and the course', () => {
  const required = [
    ...testFiles.filter((path) => /^test\/(released|end-to-end|linearizability)\//.test(path)),
    ...['seeds', 'outages', 'recorded-runs'].map(
      (name) => `test/simulations/swarm/${name}.slow.test.ts`,
    ),
    'test/deploy/packed.slow.test.ts',
    'test/book/course.slow.test.ts',
  ]
  expect(listFiles('quick', 'slow')).toEqual(expect.arrayContaining(required))
})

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

test('the platform files include the golden traces, the released interfaces and a real cluster, but no pure computation or simulation', () => {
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
  expect([...required, ...computations].filter(SELECTIONS.platform)).toEqual(required)
})
