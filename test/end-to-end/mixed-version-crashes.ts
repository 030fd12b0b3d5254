/**
 * Mixed-version crash test. Three agents of the released build and three of this build bootstrap a
 * ring, which then goes through every kind of change. During each change a node is killed, and is
 * either restarted or removed. Clients read and write throughout. Exits with 1 if a change is not
 * applied, agents disagree, an agent exits unexpectedly, or a row is lost or stale.
 *
 *   node test/end-to-end/mixed-version-crashes.ts [--released FILE] [--rows 20000] [--seed 1] [--from 1]
 *
 * FILE is the released build's dist/murmur.js; by default it is built from the git history. The
 * twelve changes are slow on a busy machine, so --from N skips to the Nth.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect, parseArgs } from 'node:util'
import { assertDefined } from '../../src/base/assert.ts'
import { Random } from '../../src/base/random.ts'
import { callAgent } from '../../src/cli/client/api.ts'
import { listLocalAgents } from '../../src/cli/client/local-agents.ts'
import { findFreeBasePort } from '../../src/features/local-cluster/cli/ports.ts'
import { ensureBuilt, LiveCluster } from '../harness/live-cluster.ts'
import { WorkloadClient } from '../harness/consistency/client.ts'
import { until } from '../harness/consistency/topology-steps.ts'
import { Ledger } from '../harness/consistency/ledger.ts'
import { readValuesAtAll } from '../harness/consistency/consistency-run.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'

const { values } = parseArgs({
  options: {
    released: { type: 'string' },
    rows: { type: 'string', default: '20000' },
    seed: { type: 'string', default: '1' },
    from: { type: 'string', default: '1' },
  },
})
/** Upper bound on the agents started in a run. Their ports lie below the ephemeral port range. */
const MAX_AGENTS = 34
const FIRST_PORT = 20_000
const PORTS = 9000
const COMMAND_TIMEOUT_MS = 240_000
/** The ring is bootstrapped with this many agents of each build, and refilled after each change. */
const AGENTS_PER_BUILD = 3
/**
 * With this factor every row keeps a quorum when two nodes are down; the low factor tolerates one.
 */
const HIGH_REPLICATION_FACTOR = 5
const LOW_REPLICATION_FACTOR = 3
const CLIENTS = 4
const CLIENT_PAUSE_MS = 20
/** Rows per request in the final verification. */
const READ_BATCH_ROWS = 500
/** Maximum delay between killing a node and restarting or removing it. */
const MAX_RECOVERY_DELAY_MS = 3000
/** How often a change is submitted before the run fails. */
const MAX_ATTEMPTS = 5

await ensureBuilt()
const cluster = new LiveCluster(COMMAND_TIMEOUT_MS)
const released = values.released ?? buildCommit(LAST_RELEASE)
const builds = { old: resolve(released), new: cluster.program }
type Build = keyof typeof builds
const BUILDS: readonly Build[] = ['old', 'new']

const random = Random.from(Number(values.seed))
const ledger = new Ledger(Number(values.rows), 200)
const { violations } = ledger
/** The build of each member; bounded by `MAX_AGENTS`. */
const members = new Map<string, Build>()
/** Members that are currently down. */
const dead = new Set<string>()
/** Members that get no requests: those that are down, and those that will exit after leaving. */
const unavailable = new Set<string>()
const availableAgents = (): string[] => [...members.keys()].filter((name) => !unavailable.has(name))
const clients = Array.from({ length: CLIENTS }, (_, clientIndex) => {
  const urls = () => availableAgents().map((name) => cluster.url(name))
  const clientRandom = random.fork(`client ${clientIndex}`)
  return new WorkloadClient({
    ledger,
    clientIndex,
    urls,
    clientCount: CLIENTS,
    pause: CLIENT_PAUSE_MS,
    random: clientRandom,
  })
})

// Runs a command with the CLI of the given build. Returns the error output, or undefined on
// success.

async function runCommand(build: Build, ...args: readonly string[]): Promise<string | undefined> {
  cluster.program = builds[build]
  const { code, out, err } = await cluster.murmur(...args)
  return code === 0 ? undefined : `${build} murmur ${args.join(' ')}: ${out}${err}`
}

async function runCommandOrThrow(build: Build, ...args: readonly string[]): Promise<void> {
  const failure = await runCommand(build, ...args)
  if (failure !== undefined) throw new Error(failure)
}

/** Tries random agents, each with the CLI of its own build, until one accepts the request. */
async function submitChange(...args: readonly string[]): Promise<void> {
  let text: string | undefined
  await until(`an agent that accepts: ${args.join(' ')}`, async () => {
    const agent = random.pick(availableAgents())
    text = await runCommand(getBuild(agent), ...args, '--api', cluster.url(agent))
    return text === undefined
  }).catch((cause: unknown) => {
    throw new Error(text, { cause })
  })
}

const getBuild = (name: string): Build => assertDefined(members.get(name), name)
const describeMember = (name: string): string => `${name} (${getBuild(name)})`

/** Starts an agent without waiting for it to own tokens. */
async function startAgent(build: Build, ...flags: readonly string[]): Promise<string> {
  const name = `n${listLocalAgents(cluster.dir).length + 1}`
  cluster.program = builds[build]
  cluster.start('local', 'add', ...(flags.length === 0 ? [] : ['--', ...flags]))
  await until(`the process of ${name}`, () => Promise.resolve(cluster.pid(name) > 0))
  members.set(name, build)
  return name
}

async function kill(name: string): Promise<void> {
  dead.add(name)
  unavailable.add(name)
  await runCommandOrThrow(getBuild(name), 'local', 'kill', name)
}

async function restart(name: string): Promise<void> {
  await runCommandOrThrow(getBuild(name), 'local', 'restart', name)
  dead.delete(name)
  if (name !== leaving) unavailable.delete(name)
}

function forget(name: string): void {
  for (const each of [members, dead, unavailable]) each.delete(name)
}

// Observing the cluster.

/** Waits until all available agents agree on a stable ring that contains exactly `members`. */
async function waitForStableRing(): Promise<void> {
  const names = [...members.keys()].sort().join()
  await until(`a settled ring of ${names}`, async () => {
    const all = await Promise.all(availableAgents().map((name) => cluster.status(name)))
    return all.every(({ nodes, settled: isSettled, digest }) => {
      const owners = nodes.filter(({ state, tokens }) => state === 'normal' && tokens > 0)
      const text = owners.map(({ name }) => name).sort()
      return isSettled && digest !== null && digest === all[0]?.digest && text.join() === names
    })
  })
}

const fetchCluster = (name: string) => callAgent(cluster.url(name), 'GET /v1/cluster', {})
const fetchMoves = (name: string) => callAgent(cluster.url(name), 'GET /v1/moves', {})

/**
 * Waits for a range movement. On a busy machine it may finish between polls, so a later epoch also
 * counts.
 */
async function waitForMovement(since: number): Promise<void> {
  await until('a movement', async () => {
    const { moves, epoch } = await fetchMoves(random.pick(availableAgents()))
    return moves.length > 0 || (epoch ?? 0) > since + 1
  })
}

/** Waits until no change request is pending and no range is moving. */
async function waitForNoChanges(): Promise<void> {
  await until('the end of all changes', async () => {
    const all = await Promise.all(availableAgents().map(fetchMoves))
    return all.every(({ moves, intents }) => moves.length + intents.length === 0)
  })
}

async function isMember(name: string): Promise<boolean> {
  const { nodes } = await cluster.status(random.pick(availableAgents()))
  return nodes.some((node) => node.name === name && node.tokens > 0)
}

// Ring changes. Each is resubmitted until applied, because a request can be lost with the agent
// that accepted it.

/** The member being decommissioned, or the empty string. */
let leaving = ''

function setReplicationFactor(count: number): Promise<void> {
  return submitChange('keyspace', 'alter', 'shop', '--replication', `dc1=${count}`)
}

async function fetchReplicationFactor(): Promise<number> {
  const { keyspaces } = await fetchCluster(random.pick(availableAgents()))
  return Number(/dc1=(\d+)/.exec(keyspaces[0]?.replication ?? '')?.[1])
}

interface Change {
  readonly what: string
  /** Checks that the change was applied. Absent if the change leaves nothing to check. */
  readonly isApplied?: () => Promise<boolean>
  readonly resubmit?: () => Promise<void>
}

const changes = {
  join: async () => ({ what: `${describeMember(await startAgent(random.pick(BUILDS)))} joins` }),
  leave: async () => {
    const name = random.pick(availableAgents())
    leaving = name
    unavailable.add(name)
    await submitChange('decommission', name)
    return {
      what: `${describeMember(name)} leaves`,
      isApplied: async () => !(await isMember(name)),
      // Forced, because the crash may have left fewer nodes than the replication factor.
      resubmit: () => submitChange('decommission', name, '--force'),
    }
  },
  remove: async () => {
    const name = random.pick(availableAgents())
    await kill(name)
    const remove = () => submitChange('remove', name)
    await remove()
    return {
      what: `${describeMember(name)} is removed`,
      isApplied: async () => !(await isMember(name)),
      resubmit: remove,
    }
  },
  replace: async () => {
    const name = random.pick(availableAgents())
    await kill(name)
    const by = await startAgent(random.pick(BUILDS), '--replace', name)
    return {
      what: `${describeMember(name)} is replaced by ${describeMember(by)}`,
      isApplied: async () => !(await isMember(name)),
      resubmit: () => submitChange('remove', name),
    }
  },
  rebalance: async () => {
    await submitChange('rebalance', '--max-imbalance', '1.001')
    return { what: 'the ring is rebalanced' }
  },
  keyspace: async () => {
    const alter = () => setReplicationFactor(LOW_REPLICATION_FACTOR)
    await alter()
    const isApplied = async () => (await fetchReplicationFactor()) === LOW_REPLICATION_FACTOR
    return {
      what: `the replication factor changes from ${HIGH_REPLICATION_FACTOR} to ${LOW_REPLICATION_FACTOR}`,
      isApplied,
      resubmit: alter,
    }
  },
} satisfies Readonly<Record<string, () => Promise<Change>>>

/**
 * Starts a change and kills a random node during it. The node is restarted if `returns`, otherwise
 * removed.
 */
async function runChangeWithCrash(kind: keyof typeof changes, isRestarted: boolean): Promise<void> {
  const { epoch } = await fetchMoves(random.pick(availableAgents()))
  const change: Change = await changes[kind]()
  await waitForMovement(epoch ?? 0)
  const victim = random.pick([...members.keys()].filter((name) => !dead.has(name)))
  const text = `${change.what}; ${describeMember(victim)} dies${isRestarted ? ', and returns' : ''}`
  await kill(victim)
  await sleep(random.int(MAX_RECOVERY_DELAY_MS))
  if (isRestarted) await restart(victim)
  else await remove(victim)
  for (let tries = 1; change.isApplied !== undefined; tries++) {
    await waitForNoChanges()
    if (await change.isApplied()) break
    if (tries === MAX_ATTEMPTS)
      throw new Error(`not applied after ${MAX_ATTEMPTS} attempts: ${text}`)
    await change.resubmit?.()
  }
  console.log(text)
}

async function remove(name: string): Promise<void> {
  await submitChange('remove', name)
  await until(`a ring without ${name}`, async () => !(await isMember(name)))
  forget(name)
}

/**
 * Restores the node count of each build and the replication factor, so that rows again survive two
 * failures.
 */
async function restoreCluster(): Promise<void> {
  for (const name of dead) forget(name)
  if (leaving !== '') forget(leaving)
  leaving = ''
  for (const build of BUILDS)
    while ([...members.values()].filter((each) => each === build).length < AGENTS_PER_BUILD)
      await startAgent(build)
  await waitForStableRing()
  if ((await fetchReplicationFactor()) === HIGH_REPLICATION_FACTOR) return
  await setReplicationFactor(HIGH_REPLICATION_FACTOR)
  await until(
    'the restored replication factor',
    async () => (await fetchReplicationFactor()) === HIGH_REPLICATION_FACTOR,
  )
  await waitForStableRing()
}

async function bootstrapCluster(): Promise<void> {
  const port = String(await findFreeBasePort(FIRST_PORT + random.int(PORTS), MAX_AGENTS))
  const flags = [
    '--expect',
    String(2 * AGENTS_PER_BUILD),
    '--kv',
    '--min-free-disk',
    '1',
    '--stream-throughput',
    '1',
  ]
  await runCommandOrThrow(
    'old',
    'local',
    'up',
    '-n',
    String(AGENTS_PER_BUILD),
    '--base-port',
    port,
    '-d',
    '--',
    ...flags,
  )
  for (let i = 1; i <= AGENTS_PER_BUILD; i++) members.set(`n${i}`, 'old')
  for (let i = 1; i <= AGENTS_PER_BUILD; i++) await startAgent('new')
  await waitForStableRing()
  await submitChange(
    'keyspace',
    'create',
    'shop',
    '--replication',
    `dc1=${HIGH_REPLICATION_FACTOR}`,
    '--wait',
  )
  const lines = ledger.keys.map(
    (key, row) => `${key},${ledger.formatValue(row, ledger.beginWrite(row))}`,
  )
  writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
  await runCommandOrThrow('new', 'kv', 'import', 'shop', 'rows.csv')
  ledger.keys.forEach((_, row) => ledger.recordAck(row, 1, 'QUORUM'))
}

/** Verifies every row at consistency level ALL, through one agent of each build. */
async function readAll(): Promise<void> {
  for (const build of BUILDS) {
    const agent = cluster.url(
      assertDefined(
        availableAgents().find((name) => getBuild(name) === build),
        build,
      ),
    )
    for (let from = 0; from < ledger.keys.length; from += READ_BATCH_ROWS) {
      const texts = await readValuesAtAll(agent, ledger.keys.slice(from, from + READ_BATCH_ROWS))
      if (texts === undefined) violations.push(`rows from ${from} on are refused at ALL (${build})`)
      texts?.forEach((text, i) => ledger.recordRead(from + i, ledger.minVersion(from + i), text))
    }
  }
}

/** Records a violation for each agent that exited unexpectedly and for each logged error. */
function checkExitsAndLogs(): void {
  for (const { name, running } of listLocalAgents(cluster.dir)) {
    if (!running && members.has(name)) violations.push(`${name} exited unexpectedly`)
    const log = readFileSync(join(cluster.dir, name, 'log/out'), 'utf8')
    for (const line of log.split('\n'))
      if (line.includes(' error ')) violations.push(`${name}: ${line}`)
  }
}

async function runTimed(work: () => Promise<unknown>): Promise<void> {
  const startedAt = performance.now()
  await work()
  console.log(`${((performance.now() - startedAt) / 1000).toFixed(1).padStart(7)} s`)
}

try {
  await runTimed(bootstrapCluster)
  const running = clients.map((client) => client.run())
  // The order matters: the ring must be unbalanced by the time of the rebalance.
  const kinds = Object.keys(changes) as (keyof typeof changes)[]
  const all = [true, false].flatMap((isRestarted) =>
    kinds.map((kind) => ({ kind, returns: isRestarted })),
  )
  for (const { kind, returns } of all.slice(Number(values.from) - 1))
    await runTimed(async () => {
      await runChangeWithCrash(kind, returns)
      await restoreCluster()
    })
  for (const client of clients) client.stop()
  await Promise.all(running)
  await runTimed(readAll)
  checkExitsAndLogs()
} catch (error) {
  for (const client of clients) client.stop()
  violations.push(inspect(error))
  for (const name of availableAgents())
    console.log(name, getBuild(name), inspect(await fetchMoves(name).catch(String), { depth: 4 }))
}
const sum = (what: 'reads' | 'writes'): number =>
  clients.reduce((total, { counts }) => total + counts[what], 0)
console.log(`${sum('reads')} reads, ${sum('writes')} writes at QUORUM`)
for (const each of violations.slice(0, 20)) console.log(`WRONG: ${each}`)
console.log(
  violations.length === 0
    ? 'All changes were applied, and no data was lost.'
    : `${violations.length} wrong`,
)
await cluster.close()
process.exitCode = violations.length === 0 ? 0 : 1
