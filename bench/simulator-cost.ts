/**
 * Measures the CPU time and the peak memory of one simulation, with GNU time.
 *
 *   node bench/simulator-cost.ts PROTOCOL SCENARIO NODES
 */
import { spawnSync } from 'node:child_process'
import { printRecord } from './publish/records.ts'

const [protocol = 'murmur', scenario = 'convergence', nodes = '100'] = process.argv.slice(2)
const simulation = ['simulate', scenario, '--protocols', protocol, '--nodes', nodes, '--seeds', '1']
const { status, stderr, error } = spawnSync(
  '/usr/bin/time',
  ['--format', '\n%U %S %M', process.execPath, 'dist/murmur.js', ...simulation],
  { encoding: 'utf8', stdio: ['ignore', 'ignore', 'pipe'] },
)
if (status !== 0) throw error ?? new Error(stderr)
const [user, system, kib] = stderr.trim().split(/\s/).slice(-3)
printRecord('simulator-cost', {
  protocol,
  scenario,
  nodes: Number(nodes),
  cpuSeconds: Number(user) + Number(system),
  residentMib: Number(kib) / 1024,
})
