/** Tests the table of what each test file costs, and the order of the files. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import CostReporter from '../../scripts/jest/cost-reporter.ts'
import { COMMITTED_COSTS, MEASURED_COSTS } from '../../scripts/jest/cost-table.ts'
import { readCosts, updateCosts } from '../../scripts/jest/cost-table.ts'
import { planStages, sortLongestFirst } from '../../scripts/jest/sequencer.ts'

type FileResult = Parameters<CostReporter['onRunComplete']>[1]['testResults'][number]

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

test('a run lists the files with the most CPU time first', () => {
  const output = report({
    'a.test.ts': { cpuSeconds: 1 },
    'b.test.ts': { cpuSeconds: 30 },
    'c.test.ts': { cpuSeconds: 4 },
  })
  expect(output.match(/\w\.test\.ts/g)).toEqual(['b.test.ts', 'c.test.ts', 'a.test.ts'])
})

test('a run saves the elapsed time of the files that passed in full', () => {
  report({
    'a.test.ts': { cpuSeconds: 1000, perfStats: { runtime: 2500 } },
    'failed.test.ts': { cpuSeconds: 1, failureMessage: 'failure' },
    'skipped.test.ts': { cpuSeconds: 1, numPendingTests: 1 },
  })
  expect(readCosts(project, MEASURED_COSTS)).toEqual(new Map([['a.test.ts', 2.5]]))
})

test('an update of the table replaces the measured files, keeps the others and drops deleted ones', () => {
  const toCosts = (seconds: number, ...files: string[]) =>
    new Map(files.map((file) => [file, seconds]))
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
    ['short', 5],
    ['long', 60],
  ])
  const tests = ['short', 'long', 'new'].map((name) => ({ name, path: join(project, name) }))
  const names = sortLongestFirst(tests, costs, project).map(({ name }) => name)
  expect(names).toEqual(['new', 'long', 'short'])
})

test('the rolling upgrade runs alone, after all other files', () => {
  const upgrade = { path: realpathSync('test/released/rolling-upgrade.slow.test.ts') }
  const others = ['a', 'b'].map((name) => ({ path: join(process.cwd(), name) }))
  expect(planStages([upgrade, ...others], process.cwd())).toEqual([[others], [[upgrade]]])
  expect(planStages([upgrade], process.cwd())).toEqual([[[upgrade]]])
})

test('the longest simulations run beside the other files, in workers of their own', () => {
  const simulations = ['seeds', 'recorded-runs'].map((name) => ({
    path: realpathSync(`test/simulations/swarm/${name}.slow.test.ts`),
  }))
  const others = ['a', 'b'].map((name) => ({ path: join(process.cwd(), name) }))
  expect(planStages([...simulations, ...others], process.cwd())).toEqual([[others, simulations]])
  expect(planStages(simulations, process.cwd())).toEqual([[simulations]])
})
