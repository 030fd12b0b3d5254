/**
 * `npm run bench`: measures every performance claim. Results are saved to bench/results.json row by
 * row, and the report is generated from that file.
 *
 *   npm run bench                       everything (about three hours)
 *   npm run bench -- codec swim         selected parts: codec, swim, ring, ring-balance, data,
 *                                       requests, rested, outage, takeover, encryption
 *   npm run bench -- killed outage      failure detection time (20 minutes)
 *   npm run bench -- steady --most 2    rows whose name contains a word, with fewer runs
 *   npm run bench -- report             only regenerates the report
 */
import { execFile, execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { promisify } from 'node:util'
import { benchAgents } from './agents.js'
import { isRecord, missing } from './lab.js'
import { etcdLacks } from './requests/etcd.js'
import { outage } from './outage.js'
import { writeReport } from './report-file.js'
import { sealed } from './sealed.js'
import { reportOf, type PartName, type Results } from './report.js'

const RESULTS = 'bench/results.json'

// Every Node process would parse this certificate file at startup, which more than doubles the
// startup time.
delete process.env['NODE_EXTRA_CA_CERTS']

const words = process.argv.slice(2)
const mostAt = words.indexOf('--most')
const most = mostAt < 0 ? Infinity : Number(words.splice(mostAt, 2)[1])
const results = readResults()
const wanted = (part: string): boolean => words.length === 0 || words.includes(part)

if (words.join() !== 'report') {
  execFileSync('node', ['scripts/build.mjs'], { stdio: 'inherit' })
  process.env['DIST_IS_BUILT'] = 'all'
}
/** The clusters of this part stay idle while the other parts are measured. */
const rested = wanted('rested') ? await begun('rested') : undefined
if (wanted('codec')) await own('codec')
if (wanted('swim')) await own('swim')
if (wanted('ring')) await own('ring')
if (wanted('ring-balance')) await own('ring-balance')
if (wanted('data')) await own('data')
if (wanted('requests')) await own('requests')
if (wanted('outage')) await machines()
if (wanted('takeover')) await own('takeover')
if (wanted('encryption')) await encryption()
if (words.includes('report')) write()
const PARTS = [
  ...['codec', 'swim', 'ring', 'ring-balance', 'data', 'requests', 'rested', 'outage'],
  ...['takeover', 'encryption', 'report'],
]
const rowWords = words.filter((word) => !PARTS.includes(word))
if (words.length === 0 || rowWords.length > 0) await agents(rowWords)
await rested?.()

async function own(part: PartName): Promise<void> {
  const end = await begun(part)
  await end?.()
}

/**
 * Starts one part in a child process, bundled like the agent.
 *
 * @returns a function that closes the child's stdin and saves its result, or undefined if a
 *   prerequisite is missing
 */
async function begun(part: PartName): Promise<(() => Promise<void>) | undefined> {
  const lacks = ['requests', 'rested'].includes(part) ? await etcdLacks() : undefined
  if (lacks !== undefined) {
    say(lacks)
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
  if (part === 'rested' && running.child.stderr !== null) await once(running.child.stderr, 'data')
  return async () => {
    running.child.stdin?.end()
    const line = (await running).stdout.trim()
    say(`${part}: ${line}`)
    results.parts[part] = { at: today(), figures: asRecord(JSON.parse(line)) }
    write()
  }
}

async function machines(): Promise<void> {
  const figures = await outage(Math.min(most, 3))
  say(`outage: ${JSON.stringify(figures)}`)
  results.parts.outage = { at: today(), figures }
  write()
}

async function encryption(): Promise<void> {
  if (await lacksLab()) return
  const figures = await sealed(Math.min(most, 3))
  say(`encryption: ${JSON.stringify(figures)}`)
  results.parts.encryption = { at: today(), figures }
  write()
}

async function agents(only: readonly string[]): Promise<void> {
  if (await lacksLab()) return
  for await (const figures of benchAgents(only, most, say)) {
    results.rows[figures.name] = { ...figures, at: today() }
    write()
  }
}

/**
 * Prints the lab's missing prerequisites and sets the exit code. Returns true if any is missing.
 */
async function lacksLab(): Promise<boolean> {
  const lacks = await missing()
  if (lacks.length === 0) return false
  say(`The comparison with serf needs:\n${lacks.map((lack) => `  ${lack}`).join('\n')}`)
  process.exitCode = 1
  return true
}

function write(): void {
  if (words.join() !== 'report')
    results.machine = `${cpus().length} x ${cpus()[0]?.model ?? 'unknown processor'}, Node ${process.version}`
  writeFileSync(RESULTS, `${JSON.stringify(results, null, 2)}\n`)
  writeReport('benchmark-report.md', reportOf(results))
}

function readResults(): Results {
  const empty: Results = { machine: '', parts: {}, rows: {} }
  try {
    const read: unknown = JSON.parse(readFileSync(RESULTS, 'utf8'))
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

function say(line: string): void {
  process.stderr.write(`${line}\n`)
}
