/**
 * Mixed-version crash test. Three agents of the released build and three of this build bootstrap a
 * ring, which then goes through every kind of change. During each change a node is killed, and is
 * either restarted or removed. Clients read and write throughout. Exits with 1 if a change is not
 * applied, agents disagree, an agent exits unexpectedly, or a row is lost or stale.
 *
 *   node --import tsx bench/deaths.ts [--released FILE] [--rows 20000] [--seed 1] [--from 1]
 *
 * FILE is the released build's dist/murmur.js; by default it is built from the git history. The
 * twelve changes are slow on a busy machine, so --from N skips to the Nth.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect, parseArgs } from 'node:util'
import { assertDefined } from '../src/base/assert.js'
import { Random } from '../src/base/random.js'
import { callAgent } from '../src/cli/client/api.js'
import { listLocalAgents } from '../src/cli/local/cluster.js'
import { findFreeBasePort } from '../src/cli/local/ports.js'
import { buildCommand, LiveCluster } from '../test/cli/live-cluster.js'
import { Client } from '../test/cli/proof/client.js'
import { until } from '../test/cli/proof/course.js'
import { Ledger } from '../test/cli/proof/ledger.js'
import { textsAtAll } from '../test/cli/proof/prove.js'
import { builtFrom } from './released.js'

const { values } = parseArgs({
  options: {
    released: { type: 'string' },
    rows: { type: 'string', default: '20000' },
    seed: { type: 'string', default: '1' },
    from: { type: 'string', default: '1' },
  },
})
const RELEASED = '1ad6ef40'
/** Upper bound on the agents started in a run. Their ports lie below the ephemeral port range. */
const AGENTS = 34
const [FIRST_PORT, PORTS] = [20_000, 9000]
const PATIENCE = 240_000
/** The ring is bootstrapped with this many agents of each build, and refilled after each change. */
const EACH = 3
/**
 * With this factor every row keeps a quorum when two nodes are down; the low factor tolerates one.
 */
const MANY = 5
const FEW = 3
const CLIENTS = 4
const PAUSE = 20
/** Rows per request in the final verification. */
const BATCH = 500
/** Maximum delay between killing a node and restarting or removing it. */
const LATER = 3000
/** How often a change is submitted before the run fails. */
const TRIES = 5

await buildCommand()
const cluster = new LiveCluster(PATIENCE)
const released = values.released ?? builtFrom(RELEASED, join(cluster.folder, 'released'))
const builds = { old: resolve(released), new: cluster.program }
type Build = keyof typeof builds
const BUILDS: readonly Build[] = ['old', 'new']

const random = Random.from(Number(values.seed))
const ledger = new Ledger(Number(values.rows), 200)
const { wrong } = ledger
/** The build of each member; bounded by `AGENTS`. */
const members = new Map<string, Build>()
/** Members that are currently down. */
const dead = new Set<string>()
/** Members that get no requests: those that are down, and those that will exit after leaving. */
const silent = new Set<string>()
const asked = (): string[] => [...members.keys()].filter((name) => !silent.has(name))
const clients = Array.from({ length: CLIENTS }, (_, turn) => {
  const urls = () => asked().map((name) => cluster.url(name))
  const own = random.fork(`client ${turn}`)
  return new Client({ ledger, turn, urls, of: CLIENTS, pause: PAUSE, random: own })
})

// Runs a command with the CLI of the given build. Returns the error output, or undefined on
// success.

async function murmur(build: Build, ...args: readonly string[]): Promise<string | undefined> {
  cluster.program = builds[build]
  const { code, out, err } = await cluster.murmur(...args)
  return code === 0 ? undefined : `${build} murmur ${args.join(' ')}: ${out}${err}`
}

async function done(build: Build, ...args: readonly string[]): Promise<void> {
  const refusal = await murmur(build, ...args)
  if (refusal !== undefined) throw new Error(refusal)
}

/** Tries random agents, each with the CLI of its own build, until one accepts the request. */
async function request(...args: readonly string[]): Promise<void> {
  let said: string | undefined
  await until(`an agent that takes: ${args.join(' ')}`, async () => {
    const at = random.pick(asked())
    said = await murmur(buildOf(at), ...args, '--api', cluster.url(at))
    return said === undefined
  }).catch((cause: unknown) => {
    throw new Error(said, { cause })
  })
}

const buildOf = (name: string): Build => assertDefined(members.get(name), name)
const called = (name: string): string => `${name} (${buildOf(name)})`

/** Starts an agent without waiting for it to own tokens. */
async function start(build: Build, ...flags: readonly string[]): Promise<string> {
  const name = `n${listLocalAgents(cluster.dir).length + 1}`
  cluster.program = builds[build]
  cluster.start('local', 'add', ...(flags.length === 0 ? [] : ['--', ...flags]))
  await until(`the process of ${name}`, () => Promise.resolve(cluster.pid(name) > 0))
  members.set(name, build)
  return name
}

async function kill(name: string): Promise<void> {
  dead.add(name)
  silent.add(name)
  await done(buildOf(name), 'local', 'kill', name)
}

async function restart(name: string): Promise<void> {
  await done(buildOf(name), 'local', 'restart', name)
  dead.delete(name)
  if (name !== leaving) silent.delete(name)
}

function forget(name: string): void {
  for (const each of [members, dead, silent]) each.delete(name)
}

// Observing the cluster.

/** Waits until all available agents agree on a stable ring that contains exactly `members`. */
async function settled(): Promise<void> {
  const names = [...members.keys()].sort().join()
  await until(`a settled ring of ${names}`, async () => {
    const all = await Promise.all(asked().map((name) => cluster.status(name)))
    return all.every(({ nodes, settled: isSettled, digest }) => {
      const owners = nodes.filter(({ state, tokens }) => state === 'normal' && tokens > 0)
      const said = owners.map(({ name }) => name).sort()
      return isSettled && digest !== null && digest === all[0]?.digest && said.join() === names
    })
  })
}

const ringAt = (name: string) => callAgent(cluster.url(name), 'GET /v1/cluster', {})
const movesAt = (name: string) => callAgent(cluster.url(name), 'GET /v1/moves', {})

/**
 * Waits for a range movement. On a busy machine it may finish between polls, so a later epoch also
 * counts.
 */
async function moving(since: number): Promise<void> {
  await until('a movement', async () => {
    const { moves, epoch } = await movesAt(random.pick(asked()))
    return moves.length > 0 || (epoch ?? 0) > since + 1
  })
}

/** Waits until no change request is pending and no range is moving. */
async function quiet(): Promise<void> {
  await until('the end of all changes', async () => {
    const all = await Promise.all(asked().map(movesAt))
    return all.every(({ moves, intents }) => moves.length + intents.length === 0)
  })
}

async function isMember(name: string): Promise<boolean> {
  const { nodes } = await cluster.status(random.pick(asked()))
  return nodes.some((node) => node.name === name && node.tokens > 0)
}

// Ring changes. Each is resubmitted until applied, because a request can be lost with the agent
// that accepted it.

/** The member being decommissioned, or the empty string. */
let leaving = ''

function copies(count: number): Promise<void> {
  return request('keyspace', 'alter', 'shop', '--replication', `dc1=${count}`)
}

async function copiesKept(): Promise<number> {
  const { keyspaces } = await ringAt(random.pick(asked()))
  return Number(/dc1=(\d+)/.exec(keyspaces[0]?.replication ?? '')?.[1])
}

interface Change {
  readonly what: string
  /** Checks that the change was applied. Absent if the change leaves nothing to check. */
  readonly holds?: () => Promise<boolean>
  readonly ask?: () => Promise<void>
}

const changes = {
  join: async () => ({ what: `${called(await start(random.pick(BUILDS)))} joins` }),
  leave: async () => {
    const name = random.pick(asked())
    leaving = name
    silent.add(name)
    await request('decommission', name)
    return {
      what: `${called(name)} leaves`,
      holds: async () => !(await isMember(name)),
      // Forced, because the crash may have left fewer nodes than the replication factor.
      ask: () => request('decommission', name, '--force'),
    }
  },
  remove: async () => {
    const name = random.pick(asked())
    await kill(name)
    const remove = () => request('remove', name)
    await remove()
    return {
      what: `${called(name)} is removed`,
      holds: async () => !(await isMember(name)),
      ask: remove,
    }
  },
  replace: async () => {
    const name = random.pick(asked())
    await kill(name)
    const by = await start(random.pick(BUILDS), '--replace', name)
    return {
      what: `${called(name)} is replaced by ${called(by)}`,
      holds: async () => !(await isMember(name)),
      ask: () => request('remove', name),
    }
  },
  rebalance: async () => {
    await request('rebalance', '--bar', '1.001')
    return { what: 'the ring is rebalanced' }
  },
  keyspace: async () => {
    const alter = () => copies(FEW)
    await alter()
    const holds = async () => (await copiesKept()) === FEW
    return { what: `the keyspace gets ${FEW} copies instead of ${MANY}`, holds, ask: alter }
  },
} satisfies Readonly<Record<string, () => Promise<Change>>>

/**
 * Starts a change and kills a random node during it. The node is restarted if `returns`, otherwise
 * removed.
 */
async function take(kind: keyof typeof changes, returns: boolean): Promise<void> {
  const { epoch } = await movesAt(random.pick(asked()))
  const change: Change = await changes[kind]()
  await moving(epoch ?? 0)
  const victim = random.pick([...members.keys()].filter((name) => !dead.has(name)))
  const said = `${change.what}; ${called(victim)} dies${returns ? ', and returns' : ''}`
  await kill(victim)
  await sleep(random.int(LATER))
  if (returns) await restart(victim)
  else await remove(victim)
  for (let tries = 1; change.holds !== undefined; tries++) {
    await quiet()
    if (await change.holds()) break
    if (tries === TRIES) throw new Error(`asked ${TRIES} times in vain: ${said}`)
    await change.ask?.()
  }
  console.log(said)
}

async function remove(name: string): Promise<void> {
  await request('remove', name)
  await until(`a ring without ${name}`, async () => !(await isMember(name)))
  forget(name)
}

/**
 * Restores the node count of each build and the replication factor, so that rows again survive two
 * failures.
 */
async function refill(): Promise<void> {
  for (const name of dead) forget(name)
  if (leaving !== '') forget(leaving)
  leaving = ''
  for (const build of BUILDS)
    while ([...members.values()].filter((each) => each === build).length < EACH) await start(build)
  await settled()
  if ((await copiesKept()) === MANY) return
  await copies(MANY)
  await until('the restored replication factor', async () => (await copiesKept()) === MANY)
  await settled()
}

async function found(): Promise<void> {
  const port = String(await findFreeBasePort(FIRST_PORT + random.int(PORTS), AGENTS))
  const flags = ['--expect', String(2 * EACH), '--kv', '--data-reserve', '1', '--copy-rate', '1']
  await done('old', 'local', 'up', '-n', String(EACH), '--base-port', port, '-d', '--', ...flags)
  for (let i = 1; i <= EACH; i++) members.set(`n${i}`, 'old')
  for (let i = 1; i <= EACH; i++) await start('new')
  await settled()
  await request('keyspace', 'create', 'shop', '--replication', `dc1=${MANY}`, '--wait')
  const lines = ledger.keys.map((key, row) => `${key},${ledger.text(row, ledger.next(row))}`)
  writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
  await done('new', 'kv', 'import', 'shop', 'rows.csv')
  ledger.keys.forEach((_, row) => ledger.acknowledged(row, 1, 'QUORUM'))
}

/** Verifies every row at consistency level ALL, through one agent of each build. */
async function readAll(): Promise<void> {
  for (const build of BUILDS) {
    const at = cluster.url(
      assertDefined(
        asked().find((name) => buildOf(name) === build),
        build,
      ),
    )
    for (let from = 0; from < ledger.keys.length; from += BATCH) {
      const texts = await textsAtAll(at, ledger.keys.slice(from, from + BATCH))
      if (texts === undefined) wrong.push(`rows from ${from} on are refused at ALL (${build})`)
      texts?.forEach((text, i) => ledger.read(from + i, ledger.floor(from + i), text))
    }
  }
}

/** Records a violation for each agent that exited unexpectedly and for each logged error. */
function complaints(): void {
  for (const { name, running } of listLocalAgents(cluster.dir)) {
    if (!running && members.has(name)) wrong.push(`${name} ended by itself`)
    const log = readFileSync(join(cluster.dir, name, 'log/out'), 'utf8')
    for (const line of log.split('\n')) if (line.includes(' error ')) wrong.push(`${name}: ${line}`)
  }
}

async function timed(work: () => Promise<unknown>): Promise<void> {
  const begun = performance.now()
  await work()
  console.log(`${((performance.now() - begun) / 1000).toFixed(1).padStart(7)} s`)
}

try {
  await timed(found)
  const running = clients.map((client) => client.run())
  // The order matters: the ring must be unbalanced by the time of the rebalance.
  const kinds = Object.keys(changes) as (keyof typeof changes)[]
  const all = [true, false].flatMap((returns) => kinds.map((kind) => ({ kind, returns })))
  for (const { kind, returns } of all.slice(Number(values.from) - 1))
    await timed(async () => {
      await take(kind, returns)
      await refill()
    })
  for (const client of clients) client.stop()
  await Promise.all(running)
  await timed(readAll)
  complaints()
} catch (error) {
  for (const client of clients) client.stop()
  wrong.push(inspect(error))
  for (const name of asked())
    console.log(name, buildOf(name), inspect(await movesAt(name).catch(String), { depth: 4 }))
}
const sum = (what: 'reads' | 'writes'): number =>
  clients.reduce((total, { counts }) => total + counts[what], 0)
console.log(`${sum('reads')} reads, ${sum('writes')} writes at QUORUM`)
for (const each of wrong.slice(0, 20)) console.log(`WRONG: ${each}`)
console.log(
  wrong.length === 0 ? 'All changes were applied, and no data was lost.' : `${wrong.length} wrong`,
)
await cluster.close()
process.exitCode = wrong.length === 0 ? 0 : 1
