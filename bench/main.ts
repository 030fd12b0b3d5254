/**
 * `npm run bench [-- PART...]`: measures the figures of docs/benchmarks.md, and prints them. Without
 * a PART, all parts run. bench/README.md lists the parts and what they need.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { buildSync } from 'esbuild'

const CLUSTER_SIZES = ['10000', '1000', '100', '10']
const SIMULATED_CLUSTER_SIZES = ['10', '100', '1000']
/** Keeps the start of one process, which is measured, from competing with that of the next. */
const START_INTERVAL_MS = 8000

const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  idle: () => runScript('serf', 'idle'),
  crash: () => runScript('serf', 'crash'),
  'dead-host': () => runScript('serf', 'dead-host'),
  bootstrap: () => runScript('serf', 'bootstrap'),
  partition: () => runScript('serf', 'partition'),
  loss: () => runScript('serf', 'loss'),
  async fleet() {
    for (const system of ['murmur', 'serf'])
      await runProgram(`fleet ${system}`, 'python3', ['bench/fleet.py', system])
  },
  async operations() {
    for (const args of [['30'], ['90'], ['150', '--steps', '3']])
      await runProgram(`operations ${args[0]}`, 'python3', ['bench/operations.py', ...args])
  },
  'cassandra-membership': () => compareWithCassandra('membership'),
  'cassandra-rates': () => compareWithCassandra('rates'),
  size: measureClusterSizes,
  async 'size-detection'() {
    for (const nodes of SIMULATED_CLUSTER_SIZES)
      for (const mode of ['deaths-at-rest', 'memberlist-deaths-at-rest'])
        await runScript('size', mode, nodes)
  },
  ring: () => runBundled('ring'),
  'ring-balance': () => runBundled('ring-balance'),
  planner: () => runScript('large-rings/planner'),
  'large-rings': () => runScript('large-rings/join', '100', '1000', '3000', '--after', '0'),
  async 'agent-cost'() {
    await runScript('large-rings/agent-cost', '500', '16')
    await runScript('large-rings/agent-cost', '100', '256')
  },
  rates: () => runScript('requests', 'rates'),
  // The client of the locks is an agent in the benchmark's own process.
  locks: () => runBundled('requests', 'locks'),
  join: () => runScript('requests', 'join'),
  'six-agents': () => runScript('requests', 'six-agents'),
  counts: () => runScript('requests', 'counts'),
  streaming: () => runBundled('data'),
  async failover() {
    for (const signal of ['SIGKILL', 'SIGTERM']) await runScript('redeploy', signal, '3')
  },
  memory: () => runScript('memory'),
  async 'cpu-costs'() {
    for (const mode of ['measure', 'simulate']) await runScript('cpu-costs', mode)
  },
}

async function compareWithCassandra(part: string): Promise<void> {
  for (const system of ['murmur', 'cassandra']) await runScript('cassandra', part, system)
}

/** The processes are idle for most of the time, so all sizes and both systems run side by side. */
async function measureClusterSizes(): Promise<void> {
  const runs = CLUSTER_SIZES.flatMap((nodes) => [
    ['agent', nodes],
    ['memberlist', nodes],
  ])
  await Promise.all(
    runs.map(async (args, i) => {
      await sleep(i * START_INTERVAL_MS)
      await runScript('size', ...args)
    }),
  )
}

function runScript(name: string, ...args: readonly string[]): Promise<void> {
  return runNode([name, ...args].join(' '), ['--import', 'tsx', `bench/${name}.ts`, ...args])
}

/** Runs a script that measures code in its own process. That code is bundled, as in an agent. */
function runBundled(name: string, ...args: readonly string[]): Promise<void> {
  const outfile = `dist/bench/${name}.mjs`
  buildSync({
    entryPoints: [`bench/${name}.ts`],
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    define: { MURMUR_VERSION: '"bench"' },
    logLevel: 'error',
  })
  return runNode([name, ...args].join(' '), ['--no-deprecation', outfile, ...args])
}

function runNode(label: string, args: readonly string[]): Promise<void> {
  return runProgram(label, process.execPath, args)
}

/** Prints each line of output after the label. A failure sets the exit code, and stops no other run. */
async function runProgram(label: string, program: string, args: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  createInterface(child.stdout).on('line', (line) => console.log(`[${label}] ${line}`))
  await once(child, 'close')
  if (child.exitCode === 0) return
  console.error(`[${label}] failed with ${child.exitCode ?? child.signalCode}`)
  process.exitCode = 1
}

// Every Node process would parse this certificate file at startup, which more than doubles the
// startup time.
delete process.env['NODE_EXTRA_CA_CERTS']

const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)
const unknownName = names.find((name) => !Object.hasOwn(PARTS, name))
if (unknownName === undefined) for (const name of names) await PARTS[name]?.()
else {
  console.error(`${unknownName} is not one of ${Object.keys(PARTS).join(', ')}.`)
  process.exitCode = 2
}
