/**
 * Measures the cost of one agent in a large cluster: `node bench/size.ts WHAT NODES
 * [SECONDS]`. bench/README.md describes the method and each WHAT.
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { RESTART_PHASE_MS } from './size/restart-schedule.ts'
import {
  measureAgentCost,
  startMemberlistCluster,
  startMurmurCluster,
} from './size/real-process.ts'
import { compileMemberlist, MEMBERLIST_BINARY } from './size/memberlist-binary.ts'
import { measureSimulatedTraffic } from './size/simulated.ts'

const [benchmarkName = '', size, seconds] = process.argv.slice(2)
const nodes = Number(size)
/**
 * A multiple of memberlist's push/pull interval, which is 30, 90, 180 and 300 s at the four
 * measured sizes.
 */
const idleMs = 1000 * Number(seconds ?? (nodes > 1000 ? 300 : 180))
const span = seconds === undefined ? RESTART_PHASE_MS : 1000 * Number(seconds)

const BENCHMARKS: Record<string, () => unknown> = {
  agent: () =>
    runInNetworkNamespace(async () =>
      measureAgentCost(await startMurmurCluster(nodes, false), nodes, idleMs),
    ),
  'agent-in-ring': () =>
    runInNetworkNamespace(async () =>
      measureAgentCost(await startMurmurCluster(nodes, true), nodes, idleMs),
    ),
  memberlist: () =>
    runInNetworkNamespace(async () =>
      measureAgentCost(await startMemberlistCluster(nodes, buildMemberlist()), nodes, idleMs),
    ),
  'traffic-at-rest': () => measureSimulatedTraffic(nodes, false, span),
  'traffic-restarting': () => measureSimulatedTraffic(nodes, true, span),
}

function buildMemberlist(): string {
  if (process.env['SIZE_IN_NAMESPACE'] === undefined) compileMemberlist()
  return MEMBERLIST_BINARY
}

/** Re-executes this script in a new network namespace, and runs `work` there. */
async function runInNetworkNamespace(work: () => Promise<void>): Promise<void> {
  if (process.env['SIZE_IN_NAMESPACE'] !== undefined) {
    execFileSync('ip', ['link', 'set', 'lo', 'up'])
    process.on('SIGTERM', () => process.exit(1))
    await work()
    process.exit(0)
  }
  if (benchmarkName === 'memberlist') buildMemberlist()
  // Every Node process would parse the extra certificate file at startup.
  const env = { ...process.env, SIZE_IN_NAMESPACE: '1', NODE_EXTRA_CA_CERTS: undefined }
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  process.exitCode =
    spawnSync('unshare', ['-rn', ...command], { env, stdio: 'inherit' }).status ?? 1
}

const runBenchmark = BENCHMARKS[benchmarkName]
if (runBenchmark !== undefined && nodes >= 10) await runBenchmark()
else {
  console.error(`bench/size.ts ${Object.keys(BENCHMARKS).join('|')} NODES, at least 10`)
  process.exitCode = 2
}
