/**
 * `npm run soak`: runs new seeds, and the tests that are too long for CI. Each part is split into
 * rounds, and finished rounds are recorded in .murmur/soak.json. Ctrl-C therefore loses at most one
 * round, and the same command resumes. Prints a summary at the end.
 */
import { spawn } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { parseArgs } from 'node:util'
import { build } from './build.ts'
import { readCommit } from './commit.ts'
import { root } from './run.ts'
import { listParts, type Part } from './soak-parts.ts'

const HELP = `npm run soak -- [PART...] [--runs N] [--seed N] [--rounds N] [--fresh]

  gossip      simulated clusters with random faults: --runs seeds, starting at --seed
  ring        the same for ring changes, while clients write and read
  locks       the same for locks
  lives       short simulated lives, 20 in each of --rounds rounds: simulations/swarm/life/README.md
  months      simulated lives of thirty days, one in each of --rounds rounds
  planted     every planted bug is found by its seed or stored scenario, or by a new search
  wiring      a test or the type check fails without each statement of the agent's assembly
  decoders    30,000 malformed inputs for each decoder, with limits on time and memory
  long        the tests outside CI (*.soak.ts): other projects' clients, the Debian package
  samples     property tests with new seeds, and the full size of tests that CI only samples
  shifted     the simulated tests with all their seeds shifted, --rounds times
  stalls      the portable tests of agents and clients, with a stall after each TCP connect
  processes   real agents are killed, replaced and removed under load, --rounds times
  deployments an application's instances start, reload and leave in a drawn order, --rounds times
  judge       fault injection with real agents in network namespaces: test/linearizability/README.md
  datacenters docs/datacenters.md is followed under load, with delay between real agents
  ansible     the example playbook builds and changes a ring, and is repeated and killed
  deploy      the release on bare hosts and Kubernetes; installs packages: test/deploy/README.md
  upgrade     a rolling upgrade from a released build under load, --rounds times
  deaths      ring changes and crashes in a cluster of two versions, --rounds times
  encryption  encryption is enabled and keys are rotated under load, --rounds times
  exchange    a host of three and a rack of nine are exchanged under load, --rounds times
  missed      a killed replica has the writes that it missed ten seconds after its restart
  bytes       repair traffic for 10,000 missing rows among a million
  hints       client latency during hinted handoff, in ten pairs of one-minute runs
  comparing   client latency during repair, in ten pairs of one-minute runs

Without a PART, all parts except deploy run. The first seed depends on the commit, unless
--seed is given. --fresh discards the saved progress. With --runs of 5000 or more, a swarm
also fails if some kind of event never occurs.`

const PROGRESS_FILE = join(root, '.murmur/soak.json')
/** Above CI's seeds, and different for each commit. It stays the same while a soak is resumed. */
const DEFAULT_SEED = 1_000_000 + (parseInt(readCommit() ?? '0', 16) % 10_000) * 100_000
interface Progress {
  call: string
  done: number
  failed: string[]
  seconds: number
}

const { values, positionals } = parseOptions()
const [runs = 0, seed = 0, rounds = 0] = [values.runs, values.seed, values.rounds].map(Number)
const parts = listParts({ runs, seed, rounds })

const unknownPart = positionals.find((name) => !(name in parts))
if (values.help || unknownPart !== undefined || [runs, seed, rounds].some((each) => !(each > 0))) {
  if (unknownPart !== undefined) console.error(`soak: there is no part ${unknownPart}\n`)
  console.log(HELP)
  process.exit(values.help ? 0 : 2)
}

if (!(await build({ library: true }))) process.exit(1)
if (values.fresh) rmSync(PROGRESS_FILE, { force: true })
const state = loadProgress()
const run = { stopped: false }

const chosen = Object.entries(parts).filter(([name]) =>
  positionals.length === 0 ? name !== 'deploy' : positionals.includes(name),
)
for (const [name, part] of chosen) await runPart(name, part)
console.log(run.stopped ? '\nStopped. Run the same command to continue.' : '\nDone:')
for (const [name, { done, failed, seconds }] of Object.entries(state)) {
  const totalRounds = parts[name]?.rounds ?? done
  const verdict = failed.length === 0 ? 'nothing found' : `FAILED: ${failed.join('; ')}`
  console.log(`${name}: ${done} of ${totalRounds} rounds in ${Math.round(seconds)} s, ${verdict}`)
}
const allPassed = Object.values(state).every(({ failed }) => failed.length === 0)
process.exitCode = run.stopped ? 130 : allPassed ? 0 : 1

async function runPart(name: string, part: Part) {
  const missing = (part.needs ?? []).filter((tool) => !isInstalled(tool))
  if (missing.length > 0) {
    console.log(`\n${name} is skipped, because it needs ${missing.join(', ')}.`)
    return
  }
  const call = JSON.stringify([part.args(0), part.env?.(0), part.rounds])
  const saved = state[name]
  const progress = saved?.call === call ? saved : { call, done: 0, failed: [], seconds: 0 }
  state[name] = progress
  while (progress.done < part.rounds && !run.stopped) {
    const what = part.what(progress.done)
    console.log(`\n${name}, round ${progress.done + 1} of ${part.rounds}: ${what}`)
    const startedAt = performance.now()
    const ok = await runRound(part, progress.done)
    if (ok === null) return
    if (!ok) progress.failed.push(what)
    progress.done++
    progress.seconds += (performance.now() - startedAt) / 1000
    mkdirSync(join(root, '.murmur'), { recursive: true })
    writeFileSync(PROGRESS_FILE, JSON.stringify(state))
  }
}

/** @param tool a command, or 'root' to require root privileges */
function isInstalled(tool: string) {
  if (tool === 'root') return process.getuid?.() === 0
  const folders = [...(process.env['PATH'] ?? '').split(delimiter), '/usr/sbin', '/sbin']
  return folders.some((folder) => existsSync(join(folder, tool)))
}

function parseOptions() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        runs: { type: 'string', default: '20000' },
        seed: { type: 'string', default: String(DEFAULT_SEED) },
        rounds: { type: 'string', default: '3' },
        fresh: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    })
  } catch (error) {
    console.error(`soak: ${error instanceof Error ? error.message : String(error)}\n\n${HELP}`)
    process.exit(2)
  }
}

function loadProgress(): Record<string, Progress> {
  try {
    return JSON.parse(readFileSync(PROGRESS_FILE, 'utf8')) as Record<string, Progress>
  } catch {
    return {}
  }
}

/** @returns whether the round passed, or null if it was interrupted */
function runRound(part: Part, round: number): Promise<boolean | null> {
  const env = { ...process.env, MURMUR_SOAK: '1', ...part.env?.(round) }
  const child = spawn(part.program ?? process.execPath, part.args(round), {
    cwd: root,
    stdio: 'inherit',
    env,
  })
  const stop = () => {
    run.stopped = true
    child.kill('SIGINT')
  }
  process.once('SIGINT', stop)
  return new Promise((resolve) =>
    child.on('close', (code) => {
      process.off('SIGINT', stop)
      resolve(run.stopped ? null : code === 0)
    }),
  )
}
