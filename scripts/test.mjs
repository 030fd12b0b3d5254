/**
 * `npm test [-- FILTER... JEST_FLAG...]`: installs what is missing, and runs one or both tiers of
 * tests, which test/README.md describes. Prints failures, and then one line with the totals.
 *
 * By default it runs the quick tier. `--slow` selects the slow tier, and `--all` both. A filter is
 * a folder under test/ or a pattern for paths; with a filter, the static checks do not run.
 */
import './node-version.mjs'
import { readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join, relative } from 'node:path'
import { install } from './install.mjs'
import { captureTool, root } from './run.mjs'

/**
 * @typedef {{ passed: number, failed: number, skipped: number }} Totals
 * @typedef {import('./run.mjs').ToolResult} ToolResult
 * @typedef {{
 *   includes: (path: string) => boolean,
 *   staticChecks: Record<string, () => Promise<ToolResult>>,
 *   allowsSkips: boolean,
 *   extraWorkers: number
 * }} Tier
 */

const LINT_FLAGS = ['--type-aware', '--type-check', '--report-unused-disable-directives']

/** @type {Tier} */
const QUICK = {
  includes: (path) => path.endsWith('.test.ts') && !SLOW.includes(path),
  // The linter also type-checks every file, each under its nearest tsconfig.json.
  staticChecks: { 'types and lint': () => captureTool('oxlint', LINT_FLAGS) },
  allowsSkips: false,
  extraWorkers: 1,
}

/** @type {Tier} */
const SLOW = {
  includes: (path) => path.endsWith('.slow.test.ts'),
  staticChecks: { format: checkFormat, 'unused code': () => captureTool('knip', []) },
  // A test whose system package is missing skips itself. CI installs them all.
  allowsSkips: process.env['CI'] !== 'true',
  extraWorkers: 2,
}

const { tiers, filters, jestFlags } = parseArguments(process.argv.slice(2))
const selections = tiers
  .map((tier) => ({ tier, files: listTestFiles(filters).filter(tier.includes) }))
  .filter(({ files }) => files.length > 0)
if (selections.length === 0) {
  const hasOtherTier = listTestFiles(filters).length > 0
  console.error(
    hasOtherTier
      ? `Only the other tier has such tests. Run: npm run test:all -- ${filters.join(' ')}`
      : `No test file matches ${filters.join(' or ')}.`,
  )
  process.exit(2)
}

install()
/** @type {Totals} */
const totals = { passed: 0, failed: 0, skipped: 0 }
for (const { tier, files } of selections)
  await Promise.all([runTests(tier, files), filters.length === 0 && runStaticChecks(tier)])

if (totals.passed + totals.failed + totals.skipped === 0) {
  console.error('FAIL no test was run')
  totals.failed++
}

const skips = totals.skipped > 0 ? `, ${totals.skipped} skipped` : ''
// Exits explicitly, because Jest runs a single file in this process, where it may leave a handle.
process.stdout.write(`${totals.passed} passed, ${totals.failed} failed${skips}\n`, () =>
  process.exit(totals.failed === 0 ? 0 : 1),
)

/** @param {readonly string[]} all the command line: filters first, and then flags for Jest */
function parseArguments(all) {
  const tiers = all.includes('--all') ? [QUICK, SLOW] : all.includes('--slow') ? [SLOW] : [QUICK]
  const rest = all.filter((each) => each !== '--all' && each !== '--slow')
  const firstFlag = rest.findIndex((each) => each.startsWith('-'))
  const filters = firstFlag < 0 ? rest : rest.slice(0, firstFlag)
  return { tiers, filters, jestFlags: rest.slice(filters.length) }
}

/**
 * @param {readonly string[]} filters one that names a folder selects only that folder
 * @returns {string[]} the matching test files of both tiers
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
  argv.reporters ??= [join(root, 'scripts/jest/reporter.mjs')]
  // Tests with real processes mostly wait, so more workers than cores are faster.
  argv.maxWorkers ??= availableParallelism() + tier.extraWorkers
  const { results } = await runCLI(argv, [root])

  const failed = results.numFailedTests + results.numRuntimeErrorTestSuites
  totals.passed += results.numPassedTests
  totals.failed += failed === 0 && !results.success ? 1 : failed
  // Jest counts the tests that a name pattern excludes as skipped.
  if (argv.testNamePattern !== undefined) return
  for (const { testFilePath, numPendingTests } of results.testResults)
    if (numPendingTests > 0)
      console.error(`SKIP ${relative(root, testFilePath)}: ${numPendingTests} skipped`)
  totals[tier.allowsSkips ? 'skipped' : 'failed'] += results.numPendingTests
}

/** @param {Tier} tier */
async function runStaticChecks(tier) {
  for (const [name, check] of Object.entries(tier.staticChecks)) {
    const { ok, output } = await check()
    if (!ok) console.error(`FAIL ${name}\n${output}`)
    totals[ok ? 'passed' : 'failed']++
  }
}

/**
 * Checks Prettier formatting. oxfmt takes a second instead of a minute and differs only on some
 * union types and the order of package.json, so Prettier rechecks only the files that oxfmt
 * reports.
 */
async function checkFormat() {
  const listed = await captureTool('oxfmt', ['--config=.prettierrc', '--list-different', '.'])
  if (listed.ok || listed.stdout === '') return listed
  return captureTool('prettier', [
    '--check',
    '--ignore-unknown',
    ...listed.stdout.trim().split('\n'),
  ])
}
