/**
 * Rolling upgrade test with real processes. A cluster of a released build is upgraded one agent at
 * a time while clients read and write. While both builds are running, nodes join, leave and are
 * removed, each through an old and a new agent, and a node changes its weight. At the end the feature
 * level is raised. Exits with 1 if a row is lost or stale, a healthy
 * node is marked down, a QUORUM request is rejected, or an agent reports an unexpected version or level.
 *
 *   node test/end-to-end/rolling-upgrade.ts [--released FILE] [--founder COMMIT] [--rows 3000] [--pause 20] [--base-port PORT] [--seed 1]
 *
 * FILE is the released build's dist/murmur.js; by default the last release is built from the git
 * history. With `--founder`, that earlier release bootstraps the ring, which then starts at its
 * level, and has to rise to the last release's by itself. Each client waits `--pause` milliseconds between its requests.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { inspect, parseArgs } from 'node:util'
import { getVersion } from '../../src/agent/system/release.ts'
import { Random } from '../../src/base/random.ts'
import { callAgent } from '../../src/cli/client/api.ts'
import { listLocalAgents } from '../../src/cli/client/local-agents.ts'
import { BASE_FEATURE_LEVEL, MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.ts'
import { ensureBuilt, freeBasePort, LiveCluster, WITHOUT_KEY } from '../harness/live-cluster.ts'
import { WorkloadClient } from '../harness/consistency/client.ts'
import { until } from '../harness/consistency/topology-steps.ts'
import { Ledger } from '../harness/consistency/ledger.ts'
import { readValuesAtAll } from '../harness/consistency/consistency-run.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { RELEASES } from '../released/fixtures.ts'
import { HAS_NEW_LEVEL } from '../cluster/feature-levels.ts'

const { values } = parseArgs({
  options: {
    released: { type: 'string' },
    founder: { type: 'string' },
    rows: { type: 'string', default: '3000' },
    pause: { type: 'string', default: '20' },
    'base-port': { type: 'string' },
    seed: { type: 'string', default: '1' },
  },
})
/** Also limits the wait for a stable ring. */
const COMMAND_TIMEOUT_MS = 120_000
const CLIENTS = 4
/** Rows of 200 KB, which together exceed the size limit of one response between agents. */
const LARGE_ROW_KEYS = Array.from({ length: 8 }, (_, i) => `large ${i}`)
const LARGE_BYTES = 200_000
/** Rows per request in the final verification. */
const READ_BATCH_ROWS = 500

await ensureBuilt()
const released = values.released ?? buildCommit(LAST_RELEASE)
const cluster = new LiveCluster(COMMAND_TIMEOUT_MS)
if (values.founder !== undefined) cluster.env = WITHOUT_KEY
const founder = values.founder === undefined ? released : buildCommit(values.founder)
const builds = { founder: resolve(founder), old: resolve(released), new: cluster.program }
type Build = keyof typeof builds

const ledger = new Ledger(Number(values.rows), 200)
const violations = ledger.violations
/** The build of each member. */
const members = new Map<string, Build>()
/** The agents that clients may send requests to. */
const availableAgents = new Set<string>()
const foundedLevel = RELEASES.find(({ build }) => build === values.founder)?.level
/** The feature levels that the ring may have. */
let ringLevels: readonly number[] = [foundedLevel ?? BASE_FEATURE_LEVEL]
const killed = new Set<string>()
const random = Random.from(Number(values.seed))
const clients = Array.from({ length: CLIENTS }, (_, clientIndex) => {
  const urls = () => [...availableAgents].map((name) => cluster.url(name))
  return new WorkloadClient({
    ...{ ledger, clientIndex, urls, clientCount: CLIENTS, pause: Number(values.pause) },
    random: random.fork(`client ${clientIndex}`),
  })
})

async function runCommand(build: Build, ...args: readonly string[]): Promise<string> {
  cluster.program = builds[build]
  const { code, out, err } = await cluster.murmur(...args)
  if (code !== 0) throw new Error(`${build} murmur ${args.join(' ')}: ${out}${err}`)
  return out
}

async function waitForStableRing(): Promise<void> {
  await until(`a ring of ${members.size}`, async () => {
    const all = await Promise.all([...members.keys()].map((name) => cluster.status(name)))
    return all.every(({ nodes, settled, epoch }) => {
      const normal = nodes.filter(({ state, tokens }) => state === 'normal' && tokens > 0)
      return epoch !== null && settled && normal.length === members.size
    })
  })
}

/** Checks that each agent runs the build that it should, and that the ring has the expected level. */
async function verifyVersions(): Promise<void> {
  for (const [name, build] of members) {
    const { nodes } = await cluster.status(name)
    const version = nodes.find((node) => node.name === name)?.build?.version
    if (version === undefined || (version === getVersion()) !== (build === 'new'))
      violations.push(`${name} (${build}) reports the version ${version}`)
    const options = { timeoutMs: COMMAND_TIMEOUT_MS }
    const { features } = await callAgent(cluster.url(name), 'GET /v1/cluster', {}, options)
    if (!ringLevels.includes(features))
      violations.push(`${name} (${build}) reports the level ${features}, not ${ringLevels.join()}`)
  }
}

function largeValue(key: string): string {
  return `${key} `.padEnd(LARGE_BYTES, 'x')
}

/** Through every agent, reads one of the large rows singly, and all of them in one batch. */
async function verifyLargeRows(): Promise<void> {
  for (const [name, build] of members) {
    const url = `${cluster.url(name)}/v1/kv/shop`
    const key = random.pick(LARGE_ROW_KEYS)
    const response = await fetch(`${url}/${encodeURIComponent(key)}`)
    const row = await response.text()
    if (!row.includes(`"${largeValue(key)}"`))
      violations.push(`${key} through ${name} (${build}): ${response.status} ${row.slice(0, 200)}`)
    const body = JSON.stringify({ get: LARGE_ROW_KEYS })
    const text = await (await fetch(url, { method: 'POST', body })).text()
    const missing = LARGE_ROW_KEYS.filter((each) => !text.includes(`"${largeValue(each)}"`))
    if (missing.length > 0)
      violations.push(`${missing.join()} at once by ${name} (${build}): ${text.slice(0, 200)}`)
  }
}

const countRejections = (): Map<string, number> => {
  const sum = new Map<string, number>()
  for (const { failures } of clients)
    for (const [code, times] of failures) sum.set(code, (sum.get(code) ?? 0) + times)
  return sum
}

async function runStep(what: string, work: () => Promise<unknown>): Promise<void> {
  const startedAt = performance.now()
  const before = countRejections()
  await work()
  await waitForStableRing()
  await verifyVersions()
  await verifyLargeRows()
  const increases = [...countRejections()].map(
    ([code, n]) => [code, n - (before.get(code) ?? 0)] as const,
  )
  const newRejections = increases.filter(([, n]) => n > 0).map(([code, n]) => `${n} ${code}`)
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  console.log(
    `${seconds.padStart(7)} s  ${what}${newRejections.length > 0 ? `; ${newRejections.join(', ')}` : ''}`,
  )
}

function upgrade(name: string): Promise<void> {
  return runStep(`${name} is upgraded`, async () => {
    availableAgents.delete(name)
    await runCommand('new', 'local', 'restart', name)
    members.set(name, 'new')
    availableAgents.add(name)
  })
}

function addNode(build: Build): Promise<void> {
  const name = `n${listLocalAgents(cluster.dir).length + 1}`
  return runStep(`${name} joins (${build})`, async () => {
    await runCommand(build, 'local', 'add')
    members.set(name, build)
    availableAgents.add(name)
  })
}

function decommissionNode(name: string, coordinator: string): Promise<void> {
  const build = members.get(coordinator) ?? 'new'
  return runStep(
    `${name} (${members.get(name)}) is decommissioned at ${coordinator} (${build})`,
    async () => {
      availableAgents.delete(name)
      await runCommand(build, 'decommission', name, '--api', cluster.url(coordinator))
      members.delete(name)
    },
  )
}

function killAndRemoveNode(name: string, coordinator: string): Promise<void> {
  const build = members.get(coordinator) ?? 'new'
  return runStep(
    `${name} (${members.get(name)}) is killed, removed at ${coordinator} (${build})`,
    async () => {
      availableAgents.delete(name)
      killed.add(name)
      await runCommand(build, 'local', 'kill', name)
      // Until then the command fails, and each attempt costs a process.
      await until(`${name} to be marked down`, async () => {
        const { nodes } = await cluster.status(coordinator)
        return nodes.some((node) => node.name === name && node.liveness === 'down')
      })
      await until('a removal', async () => {
        cluster.program = builds[build]
        return (await cluster.murmur('remove', name, '--api', cluster.url(coordinator))).code === 0
      })
      members.delete(name)
    },
  )
}

/** Voters of both builds have to plan the same token moves, or the change stalls. */
function reweightNode(name: string, weight: number, coordinator: string): Promise<void> {
  const build = members.get(coordinator) ?? 'new'
  return runStep(
    `${name} (${members.get(name)}) is reweighted at ${coordinator} (${build})`,
    async () => {
      const url = cluster.url(coordinator)
      await runCommand(build, 'reweight', name, String(weight), '--wait', '--api', url)
      const { nodes } = await cluster.status(coordinator)
      const actual = nodes.find((node) => node.name === name)?.weight
      if (actual !== weight) violations.push(`${name} has the weight ${actual}, not ${weight}`)
    },
  )
}

async function raiseFeatureLevel(): Promise<void> {
  ringLevels = [BASE_FEATURE_LEVEL]
  await verifyVersions()
  if (!HAS_NEW_LEVEL) return
  await runStep('the feature level rises', async () => {
    await runCommand('new', 'config', 'upgrade', '--api', cluster.url('n1'))
    ringLevels = [MAX_FEATURE_LEVEL]
  })
}

async function bootstrapCluster(): Promise<void> {
  const port = values['base-port'] ?? String(await freeBasePort())
  const flags = ['--expect', '5', '--base-port', port, '--detach']
  const minFreeDisk = values.founder === undefined ? '--min-free-disk' : '--data-reserve'
  await runCommand('founder', 'local', 'up', '-n', '5', ...flags, '--', '--kv', minFreeDisk, '1')
  for (const name of ['n1', 'n2', 'n3', 'n4', 'n5']) {
    members.set(name, 'old')
    availableAgents.add(name)
  }
  await waitForStableRing()
  if (values.founder !== undefined) {
    await runCommand('old', 'local', 'restart', ...members.keys())
    await waitForStableRing()
  }
  await runCommand('old', 'keyspace', 'create', 'shop', '--replication', 'dc1=3')
  const lines = ledger.keys.map(
    (key, row) => `${key},${ledger.formatValue(row, ledger.beginWrite(row))}`,
  )
  writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
  await runCommand('old', 'kv', 'import', 'shop', 'rows.csv')
  ledger.keys.forEach((_, row) => ledger.recordAck(row, 1, 'QUORUM'))
  for (const key of LARGE_ROW_KEYS) {
    const url = `${cluster.url('n1')}/v1/kv/shop/${encodeURIComponent(key)}`
    const { ok, status } = await fetch(url, { method: 'PUT', body: largeValue(key) })
    if (!ok) throw new Error(`${key}: ${status}`)
  }
}

/**
 * Checks that no agent logged an error, and that only killed nodes were marked down. Gracefully
 * stopped nodes announce their exit.
 */
function checkLogs(): void {
  for (const { name } of listLocalAgents(cluster.dir)) {
    const log = readFileSync(join(cluster.dir, name, 'log/out'), 'utf8')
    for (const line of log.split('\n')) {
      const [, subject = ''] = / member\.down +(\S+) .* by=[^-]/.exec(line) ?? []
      if (subject !== '' && !killed.has(subject)) violations.push(`${name} says: ${line}`)
      if (line.includes(' error ')) violations.push(`${name} says: ${line}`)
    }
  }
}

/** Verifies every row at ALL. A value newer than the last acknowledged write is allowed. */
async function readAll(): Promise<void> {
  for (let from = 0; from < ledger.keys.length; from += READ_BATCH_ROWS) {
    const texts = await readValuesAtAll(
      cluster.url('n1'),
      ledger.keys.slice(from, from + READ_BATCH_ROWS),
    )
    if (texts === undefined) violations.push(`rows from ${from} on are refused at ALL`)
    texts?.forEach((text, i) => ledger.recordRead(from + i, ledger.minVersion(from + i), text))
  }
}

try {
  await runStep('five agents of the released build', bootstrapCluster)
  const running = clients.map((client) => client.run())
  ringLevels = [...ringLevels, BASE_FEATURE_LEVEL]
  await upgrade('n1')
  await upgrade('n2')
  if (values.founder !== undefined) {
    // Until the ring has risen, a change needs a majority of one build, so n3 precedes the joins.
    await reweightNode('n5', 0.75, 'n1')
    await upgrade('n3')
  }
  await addNode('new')
  await addNode('old')
  await reweightNode('n4', 0.75, 'n1')
  await decommissionNode('n3', 'n1')
  await decommissionNode('n6', 'n4')
  await addNode('new')
  await killAndRemoveNode('n5', 'n2')
  await killAndRemoveNode('n8', 'n4')
  for (const [name, build] of members) if (build === 'old') await upgrade(name)
  await raiseFeatureLevel()
  for (const client of clients) client.stop()
  await Promise.all(running)
  await runStep('every row is read at ALL', readAll)
} catch (error) {
  violations.push(inspect(error))
  for (const client of clients) client.stop()
}
checkLogs()
for (const code of countRejections().keys())
  if (code.endsWith(' at QUORUM')) violations.push(`clients were refused: ${code}`)
const counts = clients.map((client) => client.counts)
console.log(`${counts.reduce((sum, { reads }) => sum + reads, 0)} reads`)
console.log(`${counts.reduce((sum, { writes }) => sum + writes, 0)} writes at QUORUM`)
for (const each of violations.slice(0, 20)) console.error(`WRONG: ${each}`)
console.log(
  violations.length === 0
    ? 'No rows lost or stale, and no requests rejected.'
    : `${violations.length} wrong`,
)
await cluster.close()
process.exitCode = violations.length === 0 ? 0 : 1
