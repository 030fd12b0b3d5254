/**
 * Calibrates the simulator's limited CPU time, and runs the simulated twin of the fleet benchmark.
 *
 *     node bench/cpu-costs.ts measure [AGENTS]
 *     node bench/cpu-costs.ts simulate [SEED]
 *
 * `measure` prints the values for `simulations/engine/cpu-costs.ts`. bench/README.md describes the method.
 */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { WorkKind } from '../simulations/engine/cpu-costs.ts'
import { at } from '../src/base/assert.ts'
import { closePeers, startPeer } from '../test/agent/net/peers.ts'
import { freePort } from '../test/harness/ports.ts'
import { SimulatedFleet, type FleetResult } from '../test/harness/fleet/simulated-fleet.ts'
import { createKeyspace } from '../test/harness/fleet/operations.ts'
import { killZone, restartZone, setCut, startCold } from '../test/harness/fleet/zone-events.ts'
import { bundleScript } from './bundle.ts'
import type { WorkSample } from './metered-agent.ts'
import { fitNonNegative, median } from './statistics.ts'

const FITTED_KINDS = ['step', 'send', 'byte', 'write', 'event'] as const
const ZONES = 3
/** After the start of all agents, after the crash of a zone, and after its restart. */
const PHASES_MS = { formation: 30_000, crash: 7000, restart: 15_000 }
const STARTS = 5
/** About as many as an agent of a large cluster opens before its code is optimized. */
const CONNECTIONS = 200

const folder = mkdtempSync(join(tmpdir(), 'murmur-costs-'))
const [mode, argument] = process.argv.slice(2)
try {
  if (mode === 'measure') await measure(Number(argument ?? 48))
  else if (mode === 'simulate') await simulate(Number(argument ?? 1))
  else throw new Error('Usage: cpu-costs.ts measure [AGENTS] | simulate [SEED]')
} finally {
  rmSync(folder, { recursive: true, force: true })
}

async function simulate(seed: number): Promise<void> {
  const fleet = new SimulatedFleet({ seed, agents: 99, cores: 2, limit: 300_000 })
  const print = (event: string, { seconds, cpuSeconds, falseDowns }: FleetResult): void =>
    console.log(
      `${event}: ${seconds ?? 'over 300'} s, ${cpuSeconds.toFixed(0)} CPU s, ${falseDowns} false down events`,
    )
  const { members, ring } = await startCold(fleet)
  print('cold start', members)
  print('every agent has the ring', ring)
  await createKeyspace(fleet)
  print('a zone is cut off', await setCut(fleet, true))
  print('the partition heals', await setCut(fleet, false))
  print('a zone is killed', await killZone(fleet))
  print('the zone returns', await restartZone(fleet))
}

async function measure(agents: number): Promise<void> {
  const start = await measureStart()
  const connection = await measureConnection()
  const processes = await runMeteredFleet(agents)
  // The first interval holds the rest of the process's start.
  const intervals = processes.flatMap((samples) =>
    samples.slice(2).map((sample, i) => subtract(sample, at(samples, i + 1))),
  )
  const sum = (value: (interval: WorkSample) => number): number =>
    intervals.reduce((total, interval) => total + value(interval), 0)
  const total = (kind: WorkKind): number => sum(({ amounts }) => amounts[kind] ?? 0)
  const times = intervals.map(
    ({ cpuTime, planningTime, amounts }) =>
      cpuTime - planningTime - connection * (amounts.connection ?? 0),
  )
  const columns = FITTED_KINDS.map((kind) => intervals.map(({ amounts }) => amounts[kind] ?? 0))
  const { coefficients, explained } = fitNonNegative(columns, times)
  const print = (kind: WorkKind, cost: number, amount: number): void =>
    console.log(`${kind}: ${Number(cost.toPrecision(2))} µs (${amount})`)
  print('start', start, STARTS)
  print('connection', connection, CONNECTIONS)
  FITTED_KINDS.forEach((kind, i) => print(kind, at(coefficients, i), total(kind)))
  const planned = total('plannedByte')
  print('plannedByte', sum(({ planningTime }) => planningTime) / planned, planned)
  console.log(`R²: ${explained.toFixed(2)} over ${intervals.length} intervals`)
}

/** Returns the median CPU time that the built agent needs until it is ready, in microseconds. */
async function measureStart(): Promise<number> {
  const times: number[] = []
  for (let i = 0; i < STARTS; i++) {
    const flags = listFlags(`alone${i}`, await freePort())
    const env = { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' }
    const agent = spawn(process.execPath, ['dist/murmur.js', 'agent', ...flags], { env })
    let log = ''
    const isReady = new Promise<void>((resolve, reject) => {
      for (const output of [agent.stdout, agent.stderr])
        output.on('data', (chunk) => (log += String(chunk)).includes('"agent.ready"') && resolve())
      agent.on('exit', () => reject(new Error(log)))
    })
    await isReady
    const fields = readFileSync(`/proc/${agent.pid}/stat`, 'utf8').split(' ')
    // User and system time, in ticks of 10 ms.
    times.push((Number(fields[13]) + Number(fields[14])) * 10_000)
    await kill([agent])
  }
  return median(times)
}

/**
 * Returns what each end pays for a frame on a new connection, beyond one on an open connection. A
 * fit cannot tell this cost from that of the frames, because the two occur together.
 */
async function measureConnection(): Promise<number> {
  const one = await startPeer()
  const other = await startPeer()
  const sendFrames = async (reconnects: boolean): Promise<number> => {
    const before = process.cpuUsage()
    for (let i = 0; i < CONNECTIONS; i++) {
      one.streams.send(other.address, new Uint8Array(1))
      await sleep(5)
      if (reconnects) one.streams.retireConnections(other.address)
    }
    const { user, system } = process.cpuUsage(before)
    return (user + system) / CONNECTIONS
  }
  const onOpen = await sendFrames(false)
  const onNew = await sendFrames(true)
  closePeers()
  return (onNew - onOpen) / 2
}

/** Returns the samples of each process. */
async function runMeteredFleet(count: number): Promise<WorkSample[][]> {
  const meteredAgent = bundleScript('metered-agent')
  const ports: number[] = []
  while (ports.length < count) ports.push(await freePort())
  const seeds = ports.slice(0, ZONES).map((port) => `127.0.0.1:${port}`)
  const sampleFiles: string[] = []
  const start = (i: number): ChildProcess => {
    const file = join(folder, `samples-${sampleFiles.length}`)
    sampleFiles.push(file)
    const log = openSync(join(folder, `n${i}.log`), 'a')
    const flags = [
      ...listFlags(`n${i}`, at(ports, i)),
      ...['--rack', `z${i % ZONES}`, '--seeds', seeds.join(), '--expect', String(count)],
    ]
    return spawn(process.execPath, [meteredAgent, ...flags], {
      stdio: ['ignore', log, log, openSync(file, 'w')],
    })
  }
  const agents = ports.map((_, i) => start(i))
  try {
    const zone = [...agents.keys()].filter((i) => i % ZONES === ZONES - 1)
    await sleep(PHASES_MS.formation)
    await kill(zone.map((i) => at(agents, i)))
    await sleep(PHASES_MS.crash)
    agents.push(...zone.map(start))
    await sleep(PHASES_MS.restart)
  } finally {
    await kill(agents)
  }
  return sampleFiles.map((file) =>
    readFileSync(file, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as WorkSample),
  )
}

function listFlags(name: string, port: number): string[] {
  const dataDir = join(folder, name)
  return [
    ...['--name', name, '--bind', `127.0.0.1:${port}`, '--api', `unix:${dataDir}.sock`],
    ...['--data-dir', dataDir, '--log-format', 'json'],
  ]
}

async function kill(agents: readonly ChildProcess[]): Promise<void> {
  await Promise.all(agents.flatMap((agent) => (agent.kill('SIGKILL') ? once(agent, 'exit') : [])))
}

function subtract(later: WorkSample, earlier: WorkSample): WorkSample {
  const amounts = Object.entries(later.amounts).map(
    ([kind, amount]) => [kind, amount - (earlier.amounts[kind as WorkKind] ?? 0)] as const,
  )
  return {
    cpuTime: later.cpuTime - earlier.cpuTime,
    planningTime: later.planningTime - earlier.planningTime,
    amounts: Object.fromEntries(amounts),
  }
}
