/**
 * Measures the cost of one agent in a large cluster: `node --import tsx bench/size.ts WHAT NODES
 * [SECONDS]`. bench/README.md describes the method and each WHAT.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { resolve } from 'node:path'
import { RESTARTS } from './size/plan.js'
import { measure, memberlist, murmur } from './size/played.js'
import { deaths, traffic } from './size/simulated.js'

const [what = '', size, seconds] = process.argv.slice(2)
const nodes = Number(size)
/**
 * A multiple of memberlist's push/pull interval, which is 30, 90, 180 and 300 s at the four
 * measured sizes.
 */
const rest = 1000 * Number(seconds ?? (nodes > 1000 ? 300 : 180))
const span = seconds === undefined ? RESTARTS : 1000 * Number(seconds)
const PROGRAM = resolve('dist/bench/memberlist')

const QUESTIONS: Record<string, () => unknown> = {
  agent: () => alone(async () => measure(await murmur(nodes, false), nodes, rest)),
  'agent-in-ring': () => alone(async () => measure(await murmur(nodes, true), nodes, rest)),
  memberlist: () => alone(async () => measure(await memberlist(nodes, built()), nodes, rest)),
  'traffic-at-rest': () => traffic(nodes, false, span),
  'traffic-restarting': () => traffic(nodes, true, span),
  'deaths-at-rest': () => deaths(nodes, false),
  'deaths-restarting': () => deaths(nodes, true),
  'memberlist-deaths-at-rest': () => inGo('at-rest'),
  'memberlist-deaths-restarting': () => inGo('restarting'),
}

function inGo(how: string): void {
  execFileSync(built(), [how, String(nodes)], { stdio: 'inherit' })
}

function built(): string {
  if (process.env['SIZE_IS_ALONE'] === undefined)
    execFileSync('go', ['build', '-o', PROGRAM, '.'], { cwd: 'bench/size/memberlist' })
  return PROGRAM
}

/** Re-executes this script in a new network namespace, and runs `work` there. */
async function alone(work: () => Promise<void>): Promise<void> {
  if (process.env['SIZE_IS_ALONE'] !== undefined) {
    execFileSync('ip', ['link', 'set', 'lo', 'up'])
    process.on('SIGTERM', () => process.exit(1))
    await work()
    process.exit(0)
  }
  if (what === 'memberlist') built()
  // Every Node process would parse the extra certificate file at startup.
  const env = { ...process.env, SIZE_IS_ALONE: '1', NODE_EXTRA_CA_CERTS: undefined }
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  process.exitCode = spawnSync('unshare', ['-rn', ...again], { env, stdio: 'inherit' }).status ?? 1
}

const ask = QUESTIONS[what]
if (ask !== undefined && nodes >= 10) await ask()
else {
  console.error(`bench/size.ts ${Object.keys(QUESTIONS).join('|')} NODES, at least 10`)
  process.exitCode = 2
}
