/**
 * `npm test [-- FILTER... JEST_FLAG...]`: installs what is missing, and runs one or all tiers of
 * tests, which test/README.md describes. Prints failures, then their names, each on a line that starts
 * with `FAILED`, and last one line with the totals.
 *
 * By default it runs the quick tier, and with `--all` every tier. jest/tiers.ts has the other
 * selections, such as `--slow` and `--release`. A filter is a folder under test/ or a pattern for
 * paths; with a filter, the static checks do not run.
 */
import { buildArgv, runCLI } from 'jest'
import { readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { listFailures } from './jest/failures.ts'
import { SELECTIONS, type Selection } from './jest/tiers.ts'
import { captureTool, root, type ToolResult } from './run.ts'

interface Totals {
  passed: number
  failed: number
  skipped: number
}

interface Tier {
  selection: Selection
  staticChecks: Record<string, () => Promise<ToolResult>>
  allowsSkips: boolean
  extraWorkers: number
}

/** The linter also type-checks every file, each under its nearest tsconfig.json. */
const LINT_FLAGS = ['--type-aware', '--type-check', '--report-unused-disable-directives']
/**
 * Tests with real sockets and processes often wait, so more workers than cores are faster. The quick
 * tier has no extra ones, because it mostly computes, and each worker compiles the same code again.
 */
const EXTRA_WORKERS = 2
const REPORTERS = ['reporter.ts', 'cost-reporter.ts']

const QUICK: Tier = {
  selection: SELECTIONS.quick,
  staticChecks: { types: () => captureTool('tsc', ['-p', 'tsconfig.json']) },
  allowsSkips: false,
  extraWorkers: 0,
}

const SLOW: Tier = {
  selection: SELECTIONS.slow,
  staticChecks: {
    lint: () => captureTool('oxlint', LINT_FLAGS),
    format: () => captureTool('oxfmt', ['--check']),
    'unused code': () => captureTool('knip', []),
  },
  // A test whose system package is missing skips itself. CI installs them all.
  allowsSkips: process.env['CI'] !== 'true',
  extraWorkers: EXTRA_WORKERS,
}

const RELEASE: Tier = { ...SLOW, selection: SELECTIONS.release, staticChecks: {} }

const PLATFORM: Tier = {
  selection: SELECTIONS.platform,
  staticChecks: {},
  allowsSkips: false,
  extraWorkers: EXTRA_WORKERS,
}

const TIERS_BY_FLAG = new Map<string, Tier[]>([
  ['--all', [QUICK, SLOW, RELEASE]],
  ['--quick', [QUICK]],
  ['--slow', [SLOW]],
  ['--release', [RELEASE]],
  ['--platform', [PLATFORM]],
])

const { tiers, filters, jestFlags } = parseArguments(process.argv.slice(2))
const unmatched = filters.filter((filter) => listTestFiles([filter]).length === 0)
if (unmatched.length > 0) {
  console.error(`No test file matches ${unmatched.join(' or ')}.`)
  process.exit(2)
}
const selections = []
for (const tier of tiers) {
  const files = listTestFiles(filters).filter(tier.selection)
  if (files.length > 0) selections.push({ tier, files })
}
if (selections.length === 0) {
  console.error(`Only another tier has such tests. Run: npm run test:all -- ${filters.join(' ')}`)
  process.exit(2)
}

const totals: Totals = { passed: 0, failed: 0, skipped: 0 }
const failureNames: string[] = []
for (const { tier, files } of selections)
  await Promise.all([runTests(tier, files), filters.length === 0 && runStaticChecks(tier)])

if (totals.passed + totals.failed + totals.skipped === 0) {
  failureNames.push('no test was run')
  totals.failed++
}

const skips = totals.skipped > 0 ? `, ${totals.skipped} skipped` : ''
const summary = [
  ...failureNames.map((name) => `FAILED ${name}`),
  `${totals.passed} passed, ${totals.failed} failed${skips}`,
]
// Exits explicitly, because Jest runs a single file in this process, where it may leave a handle.
process.stdout.write(`${summary.join('\n')}\n`, () => process.exit(totals.failed === 0 ? 0 : 1))

/** @param all the command line: filters first, and then flags for Jest */
function parseArguments(all: readonly string[]) {
  const [tiers = [QUICK], ...others] = all.flatMap((each) => {
    const selected = TIERS_BY_FLAG.get(each)
    return selected === undefined ? [] : [selected]
  })
  if (others.length > 0) {
    console.error(`Give only one of ${[...TIERS_BY_FLAG.keys()].join(', ')}.`)
    process.exit(2)
  }
  const rest = all.filter((each) => !TIERS_BY_FLAG.has(each))
  const firstFlag = rest.findIndex((each) => each.startsWith('-'))
  const filters = firstFlag < 0 ? rest : rest.slice(0, firstFlag)
  return { tiers, filters, jestFlags: rest.slice(filters.length) }
}

/**
 * @param filters one that names a folder selects only that folder
 * @returns the matching test files of all tiers
 */
function listTestFiles(filters: readonly string[]): string[] {
  const all = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path}`)
    .filter((path) => path.endsWith('.test.ts'))
  if (filters.length === 0) return all
  const matches = filters.flatMap((filter) => {
    const inFolder = all.filter((path) => path.startsWith(`test/${filter}/`))
    return inFolder.length > 0 ? inFolder : all.filter((path) => new RegExp(filter, 'i').test(path))
  })
  return [...new Set(matches)]
}

async function runTests(tier: Tier, files: readonly string[]) {
  const argv = await buildArgv([...jestFlags, '--runTestsByPath', ...files])
  argv.reporters ??= REPORTERS.map((name) => join(root, 'scripts/jest', name))
  argv.maxWorkers ??= availableParallelism() + tier.extraWorkers
  const { results } = await runCLI(argv, [root])

  const failures = listFailures(results.testResults)
  if (failures.length === 0 && !results.success) failures.push('Jest, outside any test file')
  totals.passed += results.numPassedTests
  totals.failed += failures.length
  failureNames.push(...failures)
  // Jest counts the tests that a name pattern excludes as skipped.
  if (argv.testNamePattern !== undefined) return
  for (const { testFilePath, numPendingTests } of results.testResults) {
    if (numPendingTests === 0) continue
    const skipped = `${relative(root, testFilePath)}: ${numPendingTests} skipped`
    if (tier.allowsSkips) console.error(`SKIP ${skipped}`)
    else failureNames.push(skipped)
  }
  totals[tier.allowsSkips ? 'skipped' : 'failed'] += results.numPendingTests
}

async function runStaticChecks(tier: Tier) {
  for (const [name, check] of Object.entries(tier.staticChecks)) {
    const { ok, output } = await check()
    if (!ok) {
      console.error(`FAIL ${name}\n${output}`)
      failureNames.push(name)
    }
    totals[ok ? 'passed' : 'failed']++
  }
}
