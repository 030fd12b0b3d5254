/**
 * Measures the CPU time and the peak memory of one simulation, with GNU time. It stops after ten
 * minutes of CPU time.
 *
 *   node bench/simulator-cost.ts PROTOCOL SCENARIO NODES
 */
import { spawnSync } from 'node:child_process'
import { MAX_SIMULATION_SECONDS, printRecord } from './publish/records.ts'

const [protocol = 'murmur', scenario = 'convergence', nodes = '100'] = process.argv.slice(2)
const simulation = ['simulate', scenario, '--protocols', protocol, '--nodes', nodes, '--seeds', '1']
const limit = ['prlimit', `--cpu=${MAX_SIMULATION_SECONDS + 1}`]
const { status, stderr, error } = spawnSync(
  '/usr/bin/time',
  ['--format', '\n%U %S %M', ...limit, process.execPath, 'dist/murmur.js', ...simulation],
  { encoding: 'utf8', stdio: ['ignore', 'ignore', 'pipe'] },
)
if (error) throw error
const [user, system, kib] = stderr.trim().split(/\s/).slice(-3)
const cpuSeconds = Number(user) + Number(system)
if (status !== 0 && !(cpuSeconds > MAX_SIMULATION_SECONDS)) throw new Error(stderr)
printRecord('simulator-cost', {
  protocol,
  scenario,
  nodes: Number(nodes),
  cpuSeconds,
  residentMib: Number(kib) / 1024,
})
