/**
 * `npm test [-- FILTER... JEST_FLAG...]`: installs what is missing, and runs one or all tiers of
 * tests, which test/README.md describes. Prints failures, then their names, each on a line that starts
 * with `FAILED`, and last one line with the totals.
 *
 * By default it runs the quick tier, and with `--all` every tier. jest/tiers.mjs has the other
 * selections, such as `--slow` and `--release`. A filter is a folder under test/ or a pattern for
 * paths; with a filter, the static checks do not run.
 */
import './node-version.mjs'
import { readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { install } from './install.mjs'
import { listFailures } from './jest/failures.mjs'
import { SELECTIONS } from './jest/tiers.mjs'
import { captureTool, root } from './run.mjs'

/**
 * @typedef {{ passed: number, failed: number, skipped: number }} Totals
 * @typedef {import('./run.mjs').ToolResult} ToolResult
 * @typedef {{
 *   selection: import('./jest/tiers.mjs').Selection,
 *   staticChecks: Record<string, () => Promise<ToolResult>>,
 *   allowsSkips: boolean,
 *   extraWorkers: number
 * }} Tier
 */

/** The linter also type-checks every file, each under its nearest tsconfig.json. */
const LINT_FLAGS = ['--type-aware', '--type-check', '--report-unused-disable-directives']
/**
 * Tests with real sockets and processes often wait, so more workers than cores are faster. The quick
 * tier has no extra ones, because it mostly computes, and each worker compiles the same code again.
 */
const EXTRA_WORKERS = 2
const REPORTERS = ['reporter.mjs', 'cost-reporter.mjs']

/** @type {Tier} */
const QUICK = {
  selection: SELECTIONS.quick,
  staticChecks: { types: () => captureTool('tsc', ['-p', 'tsconfig.json']) },
  allowsSkips: false,
  extraWorkers: 0,
}

/** @type {Tier} */
const SLOW = {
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

/** @type {Tier} */
const RELEASE = { ...SLOW, selection: SELECTIONS.release, staticChecks: {} }

/** @type {Tier} */
const PLATFORM = {
  selection: SELECTIONS.platform,
  staticChecks: {},
  allowsSkips: false,
  extraWorkers: EXTRA_WORKERS,
}

/** @type {Map<string, Tier[]>} */
const TIERS_BY_FLAG = new Map([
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
install()
const selections = []
for (const tier of tiers) {
  const files = listTestFiles(filters).filter(tier.selection)
  if (files.length > 0) selections.push({ tier, files })
}
if (selections.length === 0) {
  console.error(`Only another tier has such tests. Run: npm run test:all -- ${filters.join(' ')}`)
  process.exit(2)
}

/** @type {Totals} */
const totals = { passed: 0, failed: 0, skipped: 0 }
/** @type {string[]} */
const failureNames = []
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

/** @param {readonly string[]} all the command line: filters first, and then flags for Jest */
function parseArguments(all) {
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
 * @param {readonly string[]} filters one that names a folder selects only that folder
 * @returns {string[]} the matching test files of all tiers
 */
function listTestFiles(filters) {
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

/**
 * @param {Tier} tier
 * @param {readonly string[]} files
 */
async function runTests(tier, files) {
  // Imported late, because Jest may only just have been installed.
  const { buildArgv, runCLI } = await import('jest')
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

/** @param {Tier} tier */
async function runStaticChecks(tier) {
  for (const [name, check] of Object.entries(tier.staticChecks)) {
    const { ok, output } = await check()
    if (!ok) {
      console.error(`FAIL ${name}\n${output}`)
      failureNames.push(name)
    }
    totals[ok ? 'passed' : 'failed']++
  }
}
