/**
 * `npm test`: installs and builds what is missing, then runs the tests, the type check, the linter,
 * the format check and the search for unused code. The last line is the total.
 *
 * The checks are the same with and without `CI`, with one difference: a test that lacks a system
 * package is skipped by name outside CI, and fails in CI.
 *
 * Tests with real processes mostly wait, so they run three files at a time, while tests in virtual
 * time use the remaining CPU. A static check is not repeated if its inputs have not changed.
 * `npm test -- gossip` runs only test/gossip, `npm test -- probe` only the files with that word in
 * their path. Flags for jest may follow.
 */
import './node-version.mjs'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { build, hashFiles, once } from './build.mjs'
import { install } from './install.mjs'
import { root, runTool } from './run.mjs'

/**
 * @typedef {{ name: string, ok: boolean }} Check
 * @typedef {{ passed: number, failed: number, skipped: readonly string[] }} Count
 *
 * The part of jest's result that is read here.
 * @typedef {{ status: string, fullName: string }} Assertion
 * @typedef {{
 *   numPassedTests: number,
 *   numFailedTests: number,
 *   numRuntimeErrorTestSuites: number,
 *   testResults: readonly { assertionResults: readonly Assertion[] }[]
 * }} Result
 */

/** Tests that start processes, open sockets or wait for the disk. */
const REAL_IO_TESTS = /^test[/](agent|cli|examples|(book|bundle|deploy|released[/]data)[.]test)/

/** The static checks are rerun if any of these change. Includes the tools' configuration. */
const STATIC_CHECK_INPUTS = [
  ...['src', 'test', 'simulations', 'examples', 'bench', 'book', 'scripts', 'package-lock.json'],
  ...['tsconfig.json', 'tsconfig.core.json', '.oxlintrc.json'],
  ...['jest.config.js', 'knip.config.js', '.prettierrc', '.prettierignore', 'docs'],
]

const SEQUENCER_PATH = join(root, 'scripts/jest/order.mjs')

const inCi = process.env['CI'] === 'true'
const cliArgs = process.argv.slice(2)
const isFullRun = cliArgs.every((each) => each.startsWith('-'))
const flagsAt = cliArgs.findIndex((each) => each.startsWith('-'))
/** Path filters come first on the command line, and flags for jest after them. */
const pathFilters = flagsAt < 0 ? cliArgs : cliArgs.slice(0, flagsAt)
const flags = cliArgs.slice(pathFilters.length)

install()
/** @type {Check[]} */
const checks = []
const files = selectTestFiles()
// A filtered run builds only what its tests need; see scripts/jest/runner.mjs.
if (isFullRun) {
  // If bundling fails, jest reports the error later.
  const bundle = bundleOnce().catch(() => undefined)
  checks.push({ name: 'build', ok: await build({ library: true }) })
  process.env['DIST_IS_BUILT'] = 'all'
  await bundle
}
const sourcesHash = hashFiles(STATIC_CHECK_INPUTS.map((name) => join(root, name)))

const virtualTimeRun = runJest(
  files.filter((path) => !REAL_IO_TESTS.test(path)),
  { yielding: true },
  '--maxWorkers=100%',
)
const realIoRun = runJest(
  files.filter((path) => REAL_IO_TESTS.test(path)),
  {},
  '--maxWorkers=3',
)
// Run the static checks alongside the tests; afterwards they would take minutes on a single core.
const checked = isFullRun ? checkSources() : undefined
const counts = [await virtualTimeRun, await realIoRun]
await checked

const skipped = counts.flatMap((count) => count.skipped)
const skippedFailures = inCi ? skipped.length : 0
const tests = counts.reduce((sum, { passed }) => sum + passed, 0)
const passed = tests + checks.filter(({ ok }) => ok).length
const failedChecks = checks.filter(({ ok }) => !ok).map(({ name }) => name)
if (tests === 0) failedChecks.push('no test was run')
const failed = counts.reduce(
  (sum, count) => sum + count.failed,
  skippedFailures + failedChecks.length,
)

for (const name of skipped) console.log(`Skipped: ${name}`)
if (skippedFailures > 0)
  console.log('Skipped tests fail in CI. Install the packages that they need.')
if (failedChecks.length > 0) console.log(`Failed: ${failedChecks.join(', ')}.`)
console.log(`${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1

/**
 * Makes one bundle for both jest runs, which would otherwise each bundle mostly the same sources.
 */
async function bundleOnce() {
  // Imported late, because it needs a package that may only just have been installed.
  const { bundleTests, removeBundle } = await import('./jest/bundle.mjs')
  const { folder } = await bundleTests(files)
  process.env['TESTS_BUNDLE'] = folder
  process.once('exit', () => removeBundle(folder))
}

/**
 * @returns {string[]} the test files that match the filters; a single filter that names a folder
 *   selects only that folder
 */
function selectTestFiles() {
  const all = readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path.replaceAll('\\', '/')}`)
    .filter((path) => path.endsWith('.test.ts'))
  const [only = '', ...more] = pathFilters
  const inFolder = all.filter((path) => path.startsWith(`test/${only}/`))
  if (pathFilters.length === 0) return all
  if (more.length === 0 && inFolder.length > 0) return inFolder
  return all.filter((path) =>
    pathFilters.some((part) => new RegExp(part, 'i').test(join(root, path))),
  )
}

/** The linter also type-checks every file, each under its nearest tsconfig.json. */
async function checkSources() {
  const lintFlags = ['--type-aware', '--type-check', '--report-unused-disable-directives']
  await runCheck(
    'types and lint',
    async () => (await runTool('oxlint', lintFlags, { yielding: true })).ok,
  )
  await runCheck('prettier', isFormatted)
  await runCheck('knip', async () => (await runTool('knip', [], { yielding: true })).ok)
}

/**
 * Checks Prettier formatting. oxfmt takes a second instead of a minute and differs only on some
 * union types and the order of package.json, so Prettier rechecks only the files that oxfmt
 * reports.
 */
async function isFormatted() {
  const args = ['node_modules/oxfmt/bin/oxfmt', '--config=.prettierrc', '--list-different', '.']
  const listed = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
  if (listed.status === 0) return true
  process.stderr.write(listed.stderr)
  if (listed.status !== 1) return false
  const files = listed.stdout.trim().split('\n')
  return (await runTool('prettier', ['--check', ...files], { yielding: true })).ok
}

/**
 * @param {string} name
 * @param {() => Promise<boolean>} work must depend only on `STATIC_CHECK_INPUTS`, because a success is cached
 */
async function runCheck(name, work) {
  checks.push({ name, ok: await once(name.replaceAll('/', '-'), sourcesHash, work) })
}

/**
 * @param {readonly string[]} files
 * @param {{ yielding?: boolean }} options
 * @param {readonly string[]} more flags
 * @returns {Promise<Count>}
 */
async function runJest(files, options, ...more) {
  if (files.length === 0) return { passed: 0, failed: 0, skipped: [] }
  const folder = mkdtempSync(join(tmpdir(), 'murmur-test-'))
  const report = join(folder, 'jest.json')
  const args = ['--json', `--outputFile=${report}`, `--testSequencer=${SEQUENCER_PATH}`]
  args.push(...more, ...flags, '--runTestsByPath', ...files)
  try {
    const { ok } = await runTool('jest', args, options)
    return countResults(/** @type {Result} */ (JSON.parse(readFileSync(report, 'utf8'))), ok)
  } catch {
    return { passed: 0, failed: 1, skipped: [] }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/**
 * A suite that could not run counts as one failure, and so does a jest that failed for any other
 * reason.
 *
 * @param {Result} result
 * @param {boolean} ok whether jest ended well
 * @returns {Count}
 */
function countResults(result, ok) {
  const failed = result.numFailedTests + result.numRuntimeErrorTestSuites
  const all = result.testResults.flatMap(({ assertionResults }) => assertionResults)
  const skipped = all.filter(({ status }) => status === 'pending').map(({ fullName }) => fullName)
  return { passed: result.numPassedTests, failed: failed === 0 && !ok ? 1 : failed, skipped }
}
