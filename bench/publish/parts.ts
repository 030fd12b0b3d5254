/** The published benchmarks. Each part has one file of results, and measures both sides of its comparison. */
import { setTimeout as sleep } from 'node:timers/promises'
import { namedScenarios } from '../../simulations/scenarios/built-in/catalogue.ts'
import { bundleScript } from '../bundle.ts'
import type { PartRun } from './part-run.ts'

const CLUSTER_SIZES = ['10000', '1000', '100', '10']
/** Keeps the start of one process, which is measured, from competing with that of the next. */
const START_INTERVAL_MS = 8000
const MEMORY_RUNS = 3
/** The protocol, the scenario and the number of nodes. */
const SIMULATIONS = [
  ['murmur', 'convergence', '100'],
  ['murmur', 'convergence', '1000'],
  ['murmur', 'convergence', '10000'],
  ['murmur', 'bootstrap', '100'],
  ['swim', 'convergence', '1000'],
  ['cassandra', 'convergence', '300'],
  ['push', 'convergence', '100000'],
]

export const PARTS = {
  async cassandra(run) {
    for (const system of ['murmur', 'cassandra']) await runScript(run, 'cassandra', system)
  },
  idle: (run) => runScript(run, 'serf', 'idle'),
  crash: (run) => runScript(run, 'serf', 'crash'),
  'dead-host': (run) => runScript(run, 'serf', 'dead-host'),
  async fleet(run) {
    await runPython(run, 'fleet', 'serf', '--events', '1')
    await runPython(run, 'fleet', 'murmur')
  },
  size: measureClusterSizes,
  rates: (run) => runScript(run, 'requests', 'rates'),
  // The client of the locks is an agent in the benchmark's own process.
  locks: (run) => runBundled(run, 'requests', 'locks'),
  async memory(run) {
    for (let i = 0; i < MEMORY_RUNS; i++) await runScript(run, 'memory')
  },
  async streaming(run) {
    await runScript(run, 'streaming', '300000', '100')
    await runScript(run, 'streaming', '200000', '1000')
  },
  join: (run) => runScript(run, 'join'),
  'full-ring-small': (run) => runScript(run, 'full-ring', '512'),
  'full-ring': (run) => runScript(run, 'full-ring', '5120'),
  async failover(run) {
    for (const signal of ['SIGKILL', 'SIGTERM']) await runScript(run, 'failover', signal)
  },
  growth: (run) => runScript(run, 'growth'),
  ring: (run) => runBundled(run, 'ring'),
  async 'member-ring'(run) {
    await runBundled(run, 'member-ring')
    await runScript(run, 'member-start')
  },
  balance: (run) => runScript(run, 'balance'),
  noise: (run) => runScript(run, 'simulated', 'noise'),
  'heavy-loss': (run) => runScript(run, 'simulated', 'heavy-loss'),
  async 'simulator-cost'(run) {
    for (const args of SIMULATIONS) await runScript(run, 'simulator-cost', ...args)
  },
  'scenario-cost': (run) => measureScenarios(run, 100),
  'scenario-cost-large': (run) => measureScenarios(run, 1000),
  validation: (run) => runScript(run, 'validation'),
  'validation-tuning': (run) => runScript(run, 'tuning'),
  operations: (run) => runPython(run, 'operations', '20', '--encrypted'),
} satisfies Record<string, (run: PartRun) => Promise<void>>

export type PartName = keyof typeof PARTS

export function isPartName(name: string): name is PartName {
  return Object.hasOwn(PARTS, name)
}

/** The processes are idle for most of the time, so all sizes and both systems run side by side. */
async function measureClusterSizes(run: PartRun): Promise<void> {
  const commands = CLUSTER_SIZES.flatMap((nodes) => [
    ['agent', nodes],
    ['memberlist', nodes],
  ])
  await Promise.all(
    commands.map(async (args, i) => {
      await sleep(i * START_INTERVAL_MS)
      await runScript(run, 'size', ...args)
    }),
  )
}

async function measureScenarios(run: PartRun, nodes: number): Promise<void> {
  // `small` has at most three nodes.
  for (const { name } of namedScenarios)
    if (name !== 'small') await runScript(run, 'simulator-cost', 'murmur', name, String(nodes))
}

function runPython(run: PartRun, name: string, ...args: readonly string[]): Promise<void> {
  return run.execute([name, ...args].join(' '), 'python3', [`bench/${name}.py`, ...args])
}

function runScript(run: PartRun, name: string, ...args: readonly string[]): Promise<void> {
  const command = [`bench/${name}.ts`, ...args]
  return run.execute([name, ...args].join(' '), process.execPath, command)
}

function runBundled(run: PartRun, name: string, ...args: readonly string[]): Promise<void> {
  const command = ['--no-deprecation', bundleScript(name), ...args]
  return run.execute([name, ...args].join(' '), process.execPath, command)
}
