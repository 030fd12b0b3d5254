/**
 * `npm run bench`: measures every performance claim. Results are saved to bench/results.json row by
 * row, and the report is generated from that file.
 *
 *   npm run bench                       everything (about three hours)
 *   npm run bench -- codec swim         selected parts: codec, swim, ring, ring-balance, data,
 *                                       requests, idle-locks, outage, takeover, encryption
 *   npm run bench -- crash outage       failure detection time (20 minutes)
 *   npm run bench -- traffic --max-runs 2 rows whose name contains a word, with fewer runs
 *   npm run bench -- report             only regenerates the report
 */
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { promisify } from 'node:util'
import { benchAgents } from './serf-comparison.js'
import { isRecord, findMissingPrerequisites } from './lab.js'
import { checkEtcdPrerequisites } from './requests/etcd.js'
import { benchMachineOutage } from './outage.js'
import { writeReport } from './report-file.js'
import { benchEncryption } from './encryption-cost.js'
import { renderBenchmarkReport, type PartName, type Results } from './report.js'

const RESULTS_PATH = 'bench/results.json'

// Every Node process would parse this certificate file at startup, which more than doubles the
// startup time.
delete process.env['NODE_EXTRA_CA_CERTS']

const args = process.argv.slice(2)
// `--most` is the deprecated name of the flag.
const maxRunsIndex = args.findIndex((arg) => arg === '--max-runs' || arg === '--most')
const maxRuns = maxRunsIndex < 0 ? Infinity : Number(args.splice(maxRunsIndex, 2)[1])
const results = readResults()
const isSelected = (part: string): boolean => args.length === 0 || args.includes(part)

if (args.join() !== 'report') {
  execFileSync('node', ['scripts/build.mjs'], { stdio: 'inherit' })
  process.env['DIST_IS_BUILT'] = 'all'
}
/** The clusters of this part stay idle while the other parts are measured. */
const finishIdleLocks = isSelected('idle-locks') ? await startPart('idle-locks') : undefined
if (isSelected('codec')) await runPart('codec')
if (isSelected('swim')) await runPart('swim')
if (isSelected('ring')) await runPart('ring')
if (isSelected('ring-balance')) await runPart('ring-balance')
if (isSelected('data')) await runPart('data')
if (isSelected('requests')) await runPart('requests')
if (isSelected('outage')) await runOutage()
if (isSelected('takeover')) await runPart('takeover')
if (isSelected('encryption')) await runEncryption()
if (args.includes('report')) writeResults()
const PARTS = [
  ...['codec', 'swim', 'ring', 'ring-balance', 'data', 'requests', 'idle-locks', 'outage'],
  ...['takeover', 'encryption', 'report'],
]
const rowFilters = args.filter((word) => !PARTS.includes(word))
if (args.length === 0 || rowFilters.length > 0) await runSerfComparison(rowFilters)
await finishIdleLocks?.()

async function runPart(part: PartName): Promise<void> {
  const end = await startPart(part)
  await end?.()
}

/**
 * Starts one part in a child process, bundled like the agent.
 *
 * @returns a function that closes the child's stdin and saves its result, or undefined if a
 *   prerequisite is missing
 */
async function startPart(part: PartName): Promise<(() => Promise<void>) | undefined> {
  const missingTools = ['requests', 'idle-locks'].includes(part)
    ? await checkEtcdPrerequisites()
    : undefined
  if (missingTools !== undefined) {
    log(missingTools)
    process.exitCode = 1
    return undefined
  }
  const built = `dist/bench/${part}.mjs`
  const bundle = ['--bundle', '--packages=external', '--platform=node', '--format=esm']
  const version = '--define:MURMUR_VERSION="bench"'
  execFileSync('npx', [
    'esbuild',
    `bench/${part}.ts`,
    ...bundle,
    version,
    '--log-level=error',
    `--outfile=${built}`,
  ])
  const running = promisify(execFile)('node', ['--no-deprecation', built, '--json'])
  // The idle part may fail while other parts run. Its error is thrown when its result is awaited.
  void running.catch(() => undefined)
  // Wait for its clusters to start before measuring anything else.
  if (part === 'idle-locks' && running.child.stderr !== null)
    await once(running.child.stderr, 'data')
  return async () => {
    running.child.stdin?.end()
    const line = (await running).stdout.trim()
    log(`${part}: ${line}`)
    results.parts[part] = { at: today(), figures: asRecord(JSON.parse(line)) }
    writeResults()
  }
}

async function runOutage(): Promise<void> {
  const figures = await benchMachineOutage(Math.min(maxRuns, 3))
  log(`outage: ${JSON.stringify(figures)}`)
  results.parts.outage = { at: today(), figures }
  writeResults()
}

async function runEncryption(): Promise<void> {
  if (await reportMissingLab()) return
  const figures = await benchEncryption(Math.min(maxRuns, 3))
  log(`encryption: ${JSON.stringify(figures)}`)
  results.parts.encryption = { at: today(), figures }
  writeResults()
}

async function runSerfComparison(only: readonly string[]): Promise<void> {
  if (await reportMissingLab()) return
  for await (const figures of benchAgents(only, maxRuns, log)) {
    results.rows[figures.name] = { ...figures, at: today() }
    writeResults()
  }
}

/**
 * Prints the lab's missing prerequisites and sets the exit code. Returns true if any is missing.
 */
async function reportMissingLab(): Promise<boolean> {
  const missingTools = await findMissingPrerequisites()
  if (missingTools.length === 0) return false
  log(`The comparison with serf needs:\n${missingTools.map((lack) => `  ${lack}`).join('\n')}`)
  process.exitCode = 1
  return true
}

function writeResults(): void {
  if (args.join() !== 'report')
    results.machine = `${cpus().length} x ${cpus()[0]?.model ?? 'unknown processor'}, Node ${process.version}`
  writeFileSync(RESULTS_PATH, `${JSON.stringify(results, null, 2)}\n`)
  writeReport('benchmark-report.md', renderBenchmarkReport(results))
}

function readResults(): Results {
  const empty: Results = { machine: '', parts: {}, rows: {} }
  try {
    const read: unknown = JSON.parse(readFileSync(RESULTS_PATH, 'utf8'))
    return isResults(read) ? read : empty
  } catch {
    return empty
  }
}

/** A shallow check is enough, because this script wrote the file. */
function isResults(value: unknown): value is Results {
  return isRecord(value) && isRecord(value['parts']) && isRecord(value['rows'])
}

function asRecord(value: unknown): Readonly<Record<string, unknown>> {
  if (!isRecord(value)) throw new TypeError('a part printed no object')
  return value
}

function today(): string {
  return new Date().toISOString().slice(0, 10)
}

function log(line: string): void {
  process.stderr.write(`${line}\n`)
}
