/** Checks the tests that stand in for the swarm where its scenarios do not reach. */
import { beforeAll, describe, expect, test } from '@jest/globals'
import { DIRECTLY_TESTED_FUNCTIONS } from './coverage-rules.ts'
import { runDirectedTests, traceFunctions, type TestResults } from './directed-tests.ts'
import { directedBugs } from './planted-directed.ts'
import { plantBehindSwitches } from './switches.ts'

// Their own files show that the same tests pass without the bugs.
describe('with the planted bugs', () => {
  let results: TestResults
  beforeAll(async () => {
    results = await runDirectedTests(
      directedBugs.map(({ foundBy }) => foundBy),
      plantBehindSwitches(directedBugs, 'test/simulations/swarm/directed-bug.ts'),
    )
  })

  test.each(directedBugs)('a directed test detects: $bug', ({ foundBy: [, title] }) => {
    const passed = results.passed.filter((name) => name.includes(title))
    const failed = results.failed.filter((name) => name.includes(title))
    expect({ passed, failed }).toEqual({ passed: [], failed: [expect.any(String)] })
  })

  test('no test runs with two bugs', () => {
    const countBugs = (name: string): number =>
      directedBugs.filter(({ foundBy: [, title] }) => name.includes(title)).length
    expect(results.failed.filter((name) => countBugs(name) > 1)).toEqual([])
  })
})

test('each deciding function that no seed reaches is run by its directed test', async () => {
  const files = Object.entries(DIRECTLY_TESTED_FUNCTIONS)
  const claims = files.flatMap(([path, tests]) =>
    Object.entries(tests).map(([name, directed]) => ({ id: `${path}: ${name}`, directed })),
  )
  const { passed, calls } = await runDirectedTests(
    claims.map(({ directed }) => directed),
    new Map(files.map(([path, tests]) => [path, traceFunctions(path, Object.keys(tests))])),
  )
  const unproven = claims.filter(
    ({ id, directed: [, title] }) =>
      !calls.some(([name, by = '']) => name === id && by.includes(title) && passed.includes(by)),
  )
  expect(unproven).toEqual([])
})
