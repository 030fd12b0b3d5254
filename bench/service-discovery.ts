/**
 * Service discovery with 30 agents in one process. Measures how soon all agents drop a killed
 * service or host and list a new instance, the idle traffic that 1,000 services add, and DNS
 * throughput and latency. The removal times are also measured for three Consul servers. Needs
 * Debian's dnsperf.
 *
 *   npm run build && CONSUL=PATH node --import tsx bench/service-discovery.ts
 */
import { fork, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runAgent } from '../src/compose/agent.js'
import { configurationOf } from '../src/agent/configuration/configuration.js'

const AGENTS = 30
const ROUNDS = 7
const CONSUL_ROUNDS = 3
/** Seed address for the agents and the `service-instance.mjs` instances. */
const SEED = '127.8.0.1:7946'
const CONSUL = process.env['CONSUL'] ?? 'consul'

const folder = mkdtempSync(join(tmpdir(), 'murmur-ends-'))
const children: ChildProcess[] = []
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL')
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
})

function spawnTracked(program: string, ...argv: string[]) {
  const child = spawn(program, argv, { stdio: ['ignore', 'pipe', 'ignore'] })
  child.stdout.resume()
  children.push(child)
  return child
}

function isInstalled(program: string): boolean {
  const isMissing = spawnSync(program, ['-h']).error !== undefined
  if (isMissing) console.log(`${program} is missing`)
  return !isMissing
}

async function startServer(host: string): Promise<ChildProcess> {
  const code = `require('node:http').createServer().listen(9101, '${host}', () => console.log('up'))`
  const child = spawnTracked(process.execPath, '-e', code)
  await once(child.stdout, 'data')
  return child
}

const quantile = (values: readonly number[], fraction: number): number =>
  [...values].sort((a, b) => a - b)[Math.floor(values.length * fraction)] ?? NaN

/** Duration of each round in milliseconds, by label. */
const times = new Map<string, number[]>()
async function recordTime(what: string, waited: Promise<void>): Promise<void> {
  const from = performance.now()
  await waited
  times.set(what, [...(times.get(what) ?? []), performance.now() - from])
}
function printTimes(): void {
  for (const [what, all] of times)
    console.log(
      `${what}: ${Math.round(quantile(all, 0.5))} ms in the median of ${all.length}, ${Math.round(Math.max(...all))} at most`,
    )
  times.clear()
}

// ---- Instances starting and stopping ----

const startAgent = (i: number) =>
  runAgent(
    configurationOf({
      ...{ name: `n${i}`, ephemeral: true, bind: `127.8.0.${i}:7946`, api: `127.8.0.${i}:7980` },
      ...(i > 1 && { seeds: [SEED] }),
    }),
    { signals: false },
  )
const agents = [await startAgent(1)]
agents.push(...(await Promise.all(Array.from({ length: AGENTS - 1 }, (_, i) => startAgent(i + 2)))))

/**
 * Resolves once every agent lists `count` instances as up. DNS responses come from the same list.
 */
async function waitForInstances(name: string | undefined, count: number): Promise<void> {
  const isConverged = (): boolean =>
    agents.every(
      (agent) => agent.services(name).filter(({ state }) => state === 'up').length === count,
    )
  while (!isConverged()) await sleep(2)
}

await sleep(10_000)
for (let round = 0; round < ROUNDS; round++) {
  const host = fork('bench/service-instance.mjs', [`h${round}`, `127.8.1.${round + 1}`, SEED])
  children.push(host)
  await once(host, 'message')
  await waitForInstances('web', 1)
  // Register again in each round; otherwise flap damping would delay the service's return.
  const registration = agents[1]?.serve({ name: 'api', port: 9101 })
  await sleep(2000)
  const api = await startServer('127.8.0.2')
  await recordTime('a new instance is listed by all agents', waitForInstances('api', 1))
  await sleep(1000 + 100 * Math.random())
  api.kill('SIGKILL')
  await recordTime('a killed service is dropped by all agents', waitForInstances('api', 0))
  host.kill('SIGKILL')
  await recordTime('a killed host is dropped by all agents', waitForInstances('web', 0))
  registration?.end()
}
printTimes()

// ---- 1,000 services ----

async function bytesSent(): Promise<number> {
  const sent = agents.map(async (agent) => {
    const text = await (await fetch(`http://${agent.api}/metrics`)).text()
    return [...text.matchAll(/^murmur_\w+_bytes_sent_total (\d+)/gm)].reduce(
      (sum, [, bytes]) => sum + Number(bytes),
      0,
    )
  })
  return (await Promise.all(sent)).reduce((sum, bytes) => sum + bytes, 0)
}
async function measureIdleTraffic(): Promise<number> {
  await sleep(15_000)
  const before = await bytesSent()
  await sleep(20_000)
  return Math.round(((await bytesSent()) - before) / 20)
}
const without = await measureIdleTraffic()
const ports = Array.from({ length: 1000 }, (_, i) => 10_000 + i)
for (const [i, port] of ports.entries())
  await once(createServer().listen(port, `127.8.0.${(i % AGENTS) + 1}`), 'listening')
for (const [i, port] of ports.entries())
  agents[i % AGENTS]?.serve({ name: `s${i % 100}`, port, tags: ['blue'] })
await waitForInstances(undefined, 1000)
console.log(`bytes a second at rest: ${without}, with 1,000 services ${await measureIdleTraffic()}`)

if (isInstalled('dnsperf')) {
  const flags = ['--ephemeral', '--bind', '127.8.2.1:7946', '--api', 'off', '--seeds', SEED]
  const dnsAgent = spawnTracked(
    process.execPath,
    'dist/murmur.js',
    'agent',
    ...flags,
    '--dns',
    '127.8.2.1:8600',
  )
  await sleep(10_000)
  const queryFile = join(folder, 'questions')
  writeFileSync(
    queryFile,
    Array.from({ length: 100 }, (_, i) => `s${i}.murmur.internal A\n`).join(''),
  )
  const query = async (seconds: number, ...more: string[]): Promise<string> => {
    const argv = ['-s', '127.8.2.1', '-p', '8600', '-d', queryFile, '-l', String(seconds), ...more]
    // Write to a file: dnsperf would block on a full pipe to this busy process and count that as
    // latency.
    const file = join(folder, 'answers')
    const out = openSync(file, 'w')
    await once(spawn('dnsperf', argv, { stdio: ['ignore', out, 'inherit'] }), 'close')
    closeSync(out)
    return readFileSync(file, 'utf8')
  }
  const maxRate = /Queries per second: +(\d+)/.exec(await query(5))?.[1]
  const output = await query(10, '-Q', '10000', '-v')
  const waits = [...output.matchAll(/^> NOERROR .* ([\d.]+)$/gm)].map(([, s]) => Number(s) * 1000)
  const [median, p99] = [0.5, 0.99].map((fraction) => quantile(waits, fraction).toFixed(2))
  console.log(`DNS, ten addresses each: at most ${maxRate} a second`)
  console.log(
    `at 10,000 a second for 10 s: ${waits.length} answers, p50 ${median} ms, p99 ${p99} ms`,
  )
  dnsAgent.kill('SIGKILL')
}
await Promise.all(agents.map((agent) => agent.stop('now')))

// ---- Consul ----

function startConsul(i: number): ChildProcess {
  const host = `127.8.3.${i}`
  const service = { name: 'api', port: 9101, check: { tcp: `${host}:9101`, interval: '10s' } }
  const file = join(folder, `consul${i}.json`)
  writeFileSync(file, JSON.stringify({ service, disable_update_check: true }))
  const location = [`-node=n${i}`, `-bind=${host}`, `-client=${host}`, `-data-dir=${folder}/n${i}`]
  const cluster = ['-server', '-bootstrap-expect=3', '-retry-join=127.8.3.1']
  return spawnTracked(CONSUL, 'agent', ...location, ...cluster, `-config-file=${file}`)
}

/** Resolves once the DNS of the first two Consul servers returns `count` instances. */
async function waitForConsulInstances(count: number): Promise<void> {
  for (const i of [1, 2]) {
    const resolver = new Resolver({ timeout: 500, tries: 1 })
    resolver.setServers([`127.8.3.${i}:8600`])
    const query = () => resolver.resolve4('api.service.consul').catch(() => [])
    while ((await query()).length !== count) await sleep(10)
  }
}

if (isInstalled(CONSUL)) {
  await Promise.all([1, 2].map((i) => startServer(`127.8.3.${i}`)))
  for (const i of [1, 2]) startConsul(i)
  let api = await startServer('127.8.3.3')
  for (let round = 0; round < CONSUL_ROUNDS; round++) {
    const host = startConsul(3)
    await waitForConsulInstances(3)
    // A starting server reports its service as critical until the first check. Wait for that, then
    // kill at a random point between two checks.
    await sleep(12_000)
    await waitForConsulInstances(3)
    await sleep(10_000 * Math.random())
    api.kill('SIGKILL')
    await recordTime('Consul: a killed service is dropped', waitForConsulInstances(2))
    api = await startServer('127.8.3.3')
    await waitForConsulInstances(3)
    host.kill('SIGKILL')
    await recordTime('Consul: a killed host is dropped', waitForConsulInstances(2))
  }
  printTimes()
}
process.exit()
