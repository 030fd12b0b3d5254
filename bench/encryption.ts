/**
 * Enables encryption on five running agents while clients read and write. The agents get a keyring,
 * move through the modes accept, prefer and require, and rotate the key twice while one agent is
 * down. That agent restarts with the oldest key, must report the unknown key, and must recover once
 * it has the new keyring. Finally one agent is flooded with forged datagrams. Exits with 1 if a row
 * is lost or stale, a healthy node is marked down, or a QUORUM request is rejected.
 *
 *   node --import tsx bench/encryption.ts [--rows 2000] [--base-port PORT] [--seed 1] [--flood SECONDS]
 */
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect, parseArgs } from 'node:util'
import { splitAddress } from '../src/base/address.js'
import { Random } from '../src/base/random.js'
import { callAgent } from '../src/cli/client/api.js'
import { listLocalAgents } from '../src/cli/local/cluster.js'
import { ENCRYPTION_METADATA_KEY } from '../src/cluster/reports/encryption-metadata.js'
import { buildCommand, ending, freeBasePort, LiveCluster } from '../test/cli/live-cluster.js'
import { Client } from '../test/cli/proof/client.js'
import { Course, until } from '../test/cli/proof/course.js'
import { Ledger } from '../test/cli/proof/ledger.js'
import { textsAtAll } from '../test/cli/proof/prove.js'

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '2000' },
    'base-port': { type: 'string' },
    seed: { type: 'string', default: '1' },
    flood: { type: 'string', default: '60' },
  },
})
const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5']
const AWAY = 'n5'
const HERE = NAMES.filter((name) => name !== AWAY)
const PATIENCE = 120_000
const CLIENTS = 4
const PAUSE = 20
const FORGED_PER_SECOND = 10_000
const FLOOD_MS = Number(values.flood) * 1000
/** Rows per request in the final verification. */
const BATCH = 500

await buildCommand()
const cluster = new LiveCluster(PATIENCE)
const course = new Course(cluster, NAMES.length)
const ledger = new Ledger(Number(values.rows), 200)
const { wrong } = ledger
const random = Random.from(Number(values.seed))
const [ONE = '', TWO = '', THREE = ''] = [1, 2, 3].map((id) => {
  const digits = Array.from({ length: 64 }, () => random.int(16).toString(16))
  return `${id} ${digits.join('')}`
})
/** The agents that clients may send requests to. */
const asked = new Set(NAMES)
const clients = Array.from({ length: CLIENTS }, (_, turn) => {
  const urls = () => [...asked].map((name) => cluster.url(name))
  const parts = { ledger, turn, urls, of: CLIENTS, pause: PAUSE }
  return new Client({ ...parts, random: random.fork(`client ${turn}`) })
})

function fileOf(name: string): string {
  return join(cluster.folder, 'keys', name)
}

/** Replaces a keyring file atomically, as an operator would. */
function write(name: string, lines: readonly string[]): void {
  writeFileSync(`${fileOf(name)}.new`, lines.join('\n'), { mode: 0o600 })
  renameSync(`${fileOf(name)}.new`, fileOf(name))
}

/** Changes the keyrings one node at a time, waiting for each change to appear in gossip. */
async function change(names: readonly string[], ...lines: readonly string[]): Promise<void> {
  for (const name of names) {
    const before = await saidBy(name)
    write(name, lines)
    await until(`another fact of ${name}`, async () => (await saidBy(name)) !== before)
  }
}

/** The encryption metadata of a node, as seen by n1. */
async function saidBy(name: string): Promise<string | undefined> {
  const { members } = await callAgent(cluster.url('n1'), 'GET /v1/gossip', {})
  const facts = members.find((member) => member.name === name)?.facts
  return facts?.find(({ key }) => key === ENCRYPTION_METADATA_KEY)?.text
}

async function findingsAt(name: string): Promise<string[]> {
  const { findings } = await callAgent(cluster.url(name), 'GET /v1/doctor', {})
  return findings.map(({ code = '' }) => code)
}

/**
 * Floods an agent with datagrams that have the header of encrypted ones but fail authentication.
 */
async function flood(name: string): Promise<void> {
  const bind = listLocalAgents(cluster.dir).find((agent) => agent.name === name)?.bind ?? ''
  const { port = 0 } = splitAddress(bind) ?? {}
  const socket = createSocket('udp4')
  const forged = randomBytes(300)
  const begun = performance.now()
  for (let sent = 0; performance.now() - begun < FLOOD_MS;) {
    const due = ((performance.now() - begun) / 1000) * FORGED_PER_SECOND
    for (; sent < due; sent++) {
      forged.set([0xe1, Number(THREE.split(' ')[0])])
      forged.writeUInt32LE(sent, 2)
      socket.send(Buffer.from(forged), port, '127.0.0.1')
    }
    await sleep(5)
  }
  socket.close()
  const text = await (await fetch(`${cluster.url(name)}/metrics`)).text()
  const figure = (metric: string): number =>
    Number(new RegExp(`^murmur_${metric} (\\S+)`, 'm').exec(text)?.[1])
  const megabytes = (figure('resident_memory_bytes') / 2 ** 20).toFixed(0)
  console.log(
    `          ${figure('datagrams_refused_foreign_total')} refused, ${megabytes} MiB RSS`,
  )
}

async function step(what: string, work: () => Promise<unknown>): Promise<void> {
  const begun = performance.now()
  await work()
  const seconds = ((performance.now() - begun) / 1000).toFixed(1)
  console.log(`${seconds.padStart(7)} s  ${what}`)
}

async function begin(): Promise<void> {
  const port = values['base-port'] ?? String(await freeBasePort())
  const flags = ['--expect', '5', '--base-port', port, '--detach']
  await course.done('local', 'up', '-n', '5', ...flags, '--', '--kv', '--data-reserve', '1')
  await course.settled()
  await course.done('keyspace', 'create', 'shop', '--replication', 'dc1=3')
  const lines = ledger.keys.map((key, row) => `${key},${ledger.text(row, ledger.next(row))}`)
  writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
  await course.done('kv', 'import', 'shop', 'rows.csv')
  ledger.keys.forEach((_, row) => ledger.acknowledged(row, 1, 'QUORUM'))
}

/** Enabling encryption takes one restart per agent; later keyring changes take none. */
async function restart(name: string): Promise<void> {
  asked.delete(name)
  write(name, ['encryption accept', ONE])
  process.env['MURMUR_KEYRING'] = fileOf(name)
  await course.done('local', 'restart', name)
  await course.settled()
  asked.add(name)
}

/** Restarts the offline node, whose key the other nodes have since removed. */
async function comeBack(): Promise<void> {
  process.env['MURMUR_KEYRING'] = fileOf(AWAY)
  const back = ending(cluster.start('local', 'restart', AWAY))
  await until('the key.unknown finding', async () =>
    (await findingsAt(AWAY)).includes('key.unknown'),
  )
  write(AWAY, [THREE])
  const { code, out, err } = await back
  if (code !== 0) wrong.push(`${AWAY} does not come back: ${out}${err}`)
  await course.settled()
  asked.add(AWAY)
}

/**
 * Only the killed node may be marked down. Its own log is skipped, because it is isolated for a
 * while.
 */
function falseAlarms(): void {
  for (const name of HERE) {
    const log = readFileSync(join(cluster.dir, name, 'log/out'), 'utf8')
    for (const line of log.split('\n')) {
      const [, of = ''] = / member\.down +(\S+) .* by=[^-]/.exec(line) ?? []
      if (of !== '' && of !== AWAY) wrong.push(`${name} says: ${line}`)
    }
  }
}

/** Verifies every row at ALL. A value newer than the last acknowledged write is allowed. */
async function readAll(): Promise<void> {
  for (let from = 0; from < ledger.keys.length; from += BATCH) {
    const texts = await textsAtAll(cluster.url('n1'), ledger.keys.slice(from, from + BATCH))
    if (texts === undefined) wrong.push(`rows from ${from} on are refused at ALL`)
    texts?.forEach((text, i) => ledger.read(from + i, ledger.floor(from + i), text))
  }
}

try {
  mkdirSync(join(cluster.folder, 'keys'), { mode: 0o700 })
  await step('five agents without keys', begin)
  const running = clients.map((client) => client.run())
  for (const name of NAMES) await step(`${name} is restarted and accepts`, () => restart(name))
  await step('all agents prefer encryption', () => change(NAMES, 'encryption prefer', ONE))
  await step('all agents require encryption', () => change(NAMES, 'encryption require', ONE))
  asked.delete(AWAY)
  await step(`${AWAY} is away`, () => course.done('local', 'kill', AWAY))
  for (const [before, next] of [
    [ONE, TWO],
    [TWO, THREE],
  ] as const) {
    await step('add a new key for decryption', () => change(HERE, before, next))
    await step('encrypt with the new key', () => change(HERE, next, before))
    await step('remove the old key', () => change(HERE, next))
  }
  await step(`${AWAY} comes back with the oldest key, and gets the new one`, comeBack)
  await step(`${FORGED_PER_SECOND} forged datagrams a second at n1`, () => flood('n1'))
  for (const client of clients) client.stop()
  await Promise.all(running)
  await step('every row is read at ALL', readAll)
  const grave = (await findingsAt('n1')).filter((code) => /^(key|encryption)/.test(code))
  if (grave.length > 0) console.log(`the doctor still says ${grave.join()}`)
} catch (error) {
  wrong.push(inspect(error))
}
falseAlarms()
for (const { refused } of clients)
  for (const [code, times] of refused)
    if (code.endsWith(' at QUORUM')) wrong.push(`clients were refused ${times} times: ${code}`)
const count = (of: 'reads' | 'writes'): number =>
  clients.reduce((sum, { counts }) => sum + counts[of], 0)
console.log(`${count('reads')} reads, ${count('writes')} writes at QUORUM`)
for (const each of wrong.slice(0, 20)) console.log(`WRONG: ${each}`)
console.log(
  wrong.length === 0 ? 'No rows lost or stale, and no requests rejected.' : `${wrong.length} wrong`,
)
await cluster.close()
process.exitCode = wrong.length === 0 ? 0 : 1
