/**
 * Measures the CPU time and the peak memory of one simulation, with GNU time. It stops after ten
 * minutes of CPU time.
 *
 *   node bench/simulator-cost.ts PROTOCOL SCENARIO NODES
 */
import { spawnSync } from 'node:child_process'
import { constants } from 'node:os'
import { EXIT_FAILURE } from '../src/cli/failure.ts'
import { MAX_SIMULATION_SECONDS, printRecord } from './publish/records.ts'

const [protocol = 'murmur', scenario = 'convergence', nodes = '100'] = process.argv.slice(2)
const simulation = ['simulate', scenario, '--protocols', protocol, '--nodes', nodes, '--seeds', '1']
// Only the soft limit has a signal of its own, which tells it from a lack of memory.
const limit = ['prlimit', '--core=0', `--cpu=${MAX_SIMULATION_SECONDS}:`]
const { status, stderr, error } = spawnSync(
  '/usr/bin/time',
  ['--format', '\n%U %S %M', ...limit, process.execPath, 'dist/murmur.js', ...simulation],
  { encoding: 'utf8', stdio: ['ignore', 'ignore', 'pipe'] },
)
if (error) throw error
const [user, system, kib] = stderr.trim().split(/\s/).slice(-3)
const isCutOff = status === 128 + constants.signals.SIGXCPU
const hasFailed = status === EXIT_FAILURE
if (status !== 0 && !isCutOff && !hasFailed) throw new Error(stderr)
printRecord('simulator-cost', {
  protocol,
  scenario,
  nodes: Number(nodes),
  cpuSeconds: Number(user) + Number(system),
  residentMib: Number(kib) / 1024,
  isCutOff,
  hasFailed,
})
