/** Tests the table of what each test file costs, the folders' budgets, and the order of the files. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { BUDGETS, findOverruns, getBudgetFolder, readBudgets } from '../../scripts/jest/budgets.mjs'
import CostReporter from '../../scripts/jest/cost-reporter.mjs'
import { COMMITTED_COSTS, MEASURED_COSTS } from '../../scripts/jest/cost-table.mjs'
import { readCosts, updateCosts } from '../../scripts/jest/cost-table.mjs'
import { groupTests, sortLongestFirst } from '../../scripts/jest/sequencer.mjs'
import { readSources } from '../harness/sources.js'

type FileResult = Parameters<CostReporter['onRunComplete']>[1]['testResults'][number]

const THIS_NODE = parseInt(process.versions.node)

let project = ''
beforeEach(() => {
  project = mkdtempSync(join(tmpdir(), 'murmur-costs-'))
})
afterEach(() => rmSync(project, { recursive: true }))

function write(path: string, text = ''): void {
  mkdirSync(dirname(join(project, path)), { recursive: true })
  writeFileSync(join(project, path), text)
}

/** Reports a run of the given files, and returns what the reporter printed. */
function report(files: Readonly<Record<string, Partial<FileResult>>>): string {
  const testResults = Object.entries(files).map(([file, result]) => {
    write(file)
    return { testFilePath: join(project, file), perfStats: { runtime: 0 }, ...result }
  })
  const print = jest.spyOn(process.stderr, 'write').mockReturnValue(true)
  new CostReporter({ rootDir: project }).onRunComplete({}, { testResults })
  const output = print.mock.calls.map(([text]) => String(text)).join('')
  print.mockRestore()
  return output
}

test('a run on another version of Node lists its costliest files first, and saves no costs', () => {
  write(BUDGETS, JSON.stringify({ node: THIS_NODE + 1, folders: {} }))
  const output = report({
    'a.test.ts': { cpuSeconds: 1 },
    'b.test.ts': { cpuSeconds: 30 },
    'c.test.ts': { cpuSeconds: 4 },
  })
  expect(output.match(/\w\.test\.ts/g)).toEqual(['b.test.ts', 'c.test.ts', 'a.test.ts'])
  expect(readCosts(project, MEASURED_COSTS).size).toBe(0)
})

test('a run saves the costs of the files that passed in full, in proportion to their CPU time', () => {
  write(BUDGETS, JSON.stringify({ node: THIS_NODE, folders: {} }))
  report({
    'a.test.ts': { cpuSeconds: 1000, perfStats: { runtime: 2500 } },
    'b.test.ts': { cpuSeconds: 3000 },
    'failed.test.ts': { cpuSeconds: 1, failureMessage: 'failure' },
    'skipped.test.ts': { cpuSeconds: 1, numPendingTests: 1 },
  })
  const costs = readCosts(project, MEASURED_COSTS)
  expect([...costs.keys()]).toEqual(['a.test.ts', 'b.test.ts'])
  const [a, b] = [...costs.values()]
  expect(a?.elapsedSeconds).toBe(2.5)
  expect(Number(b?.cpu) / Number(a?.cpu)).toBeCloseTo(3)
})

test('a folder exceeds its budget by the sum of its files, and one without a budget always does', () => {
  const files = ['grown/a', 'grown/deep/b', 'full/a', 'features/new/a']
  const costs = new Map(
    files.map((file) => [`test/${file}.test.ts`, { cpu: 6, elapsedSeconds: 1 }]),
  )
  const folders = { 'test/grown': 10, 'test/full': 6, 'test/features': 10 }
  expect(findOverruns(costs, { node: THIS_NODE, folders })).toEqual([
    { folder: 'test/grown', cpu: 12, budget: 10 },
    { folder: 'test/features/new', cpu: 6, budget: 0 },
  ])
})

test('the committed costs of every folder are within its budget', () => {
  const costs = readCosts('.', COMMITTED_COSTS)
  expect(costs.size).toBeGreaterThan(0)
  expect(findOverruns(costs, readBudgets('.'))).toEqual([])
})

test('an update of the table replaces the measured files, keeps the others and drops deleted ones', () => {
  const toCosts = (cpu: number, ...files: string[]) =>
    new Map(files.map((file) => [file, { cpu, elapsedSeconds: cpu }]))
  for (const file of ['kept', 'measured', 'deleted']) write(file)
  updateCosts(project, COMMITTED_COSTS, toCosts(1, 'kept', 'measured', 'deleted'))
  rmSync(join(project, 'deleted'))
  updateCosts(project, COMMITTED_COSTS, toCosts(2, 'measured'))
  expect(readCosts(project, COMMITTED_COSTS)).toEqual(
    new Map([...toCosts(1, 'kept'), ...toCosts(2, 'measured')]),
  )
})

test('files without a measurement start first, and then the others from the longest to the shortest', () => {
  const costs = new Map([
    ['short', { cpu: 5, elapsedSeconds: 5 }],
    ['long', { cpu: 1, elapsedSeconds: 60 }],
  ])
  const tests = ['short', 'long', 'new'].map((name) => ({ name, path: join(project, name) }))
  const names = sortLongestFirst(tests, costs, project).map(({ name }) => name)
  expect(names).toEqual(['new', 'long', 'short'])
})

test('the rolling upgrade runs alone, after all other files', () => {
  const upgrade = { path: realpathSync('test/released/rolling-upgrade.slow.test.ts') }
  const others = ['a', 'b'].map((name) => ({ path: join(process.cwd(), name) }))
  expect(groupTests([upgrade, ...others], process.cwd())).toEqual([others, [upgrade]])
  expect(groupTests([upgrade], process.cwd())).toEqual([[upgrade]])
})

test('the folders that have a budget are exactly those that have tests', () => {
  const tests = readSources('test').filter(({ path }) => path.endsWith('.test.ts'))
  expect(new Set(Object.keys(readBudgets('.').folders))).toEqual(
    new Set(tests.map(({ path }) => getBudgetFolder(path))),
  )
})
