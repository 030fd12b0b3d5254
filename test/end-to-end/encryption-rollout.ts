/**
 * Enables encryption on five running agents while clients read and write. The agents get a keyring,
 * move through the modes accept, prefer and require, and rotate the key twice while one agent is
 * down. That agent restarts with the oldest key, must report the unknown key, and must recover once
 * it has the new keyring. Finally one agent is flooded with forged datagrams. Exits with 1 if a row
 * is lost or stale, a healthy node is marked down, or a QUORUM request is rejected.
 *
 *   node test/end-to-end/encryption-rollout.ts [--rows 2000] [--base-port PORT] [--seed 1] [--flood SECONDS]
 */
import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect, parseArgs } from 'node:util'
import { ENCRYPTION_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { splitAddress } from '../../src/base/address.ts'
import { Random } from '../../src/base/random.ts'
import { callAgent } from '../../src/cli/client/api.ts'
import { listLocalAgents } from '../../src/cli/client/local-agents.ts'
import {
  ensureBuilt,
  waitForExit,
  freeBasePort,
  LiveCluster,
  WITHOUT_KEY,
} from '../harness/live-cluster.ts'
import { WorkloadClient } from '../harness/consistency/client.ts'
import { TopologyDriver, until } from '../harness/consistency/topology-steps.ts'
import { Ledger } from '../harness/consistency/ledger.ts'
import { readValuesAtAll } from '../harness/consistency/consistency-run.ts'

const { values } = parseArgs({
  options: {
    rows: { type: 'string', default: '2000' },
    'base-port': { type: 'string' },
    seed: { type: 'string', default: '1' },
    flood: { type: 'string', default: '60' },
  },
})
const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5']
const OFFLINE_NODE = 'n5'
const ONLINE_NODES = NAMES.filter((name) => name !== OFFLINE_NODE)
const COMMAND_TIMEOUT_MS = 120_000
const CLIENTS = 4
const CLIENT_PAUSE_MS = 20
const FORGED_PER_SECOND = 10_000
const FLOOD_MS = Number(values.flood) * 1000
/** Rows per request in the final verification. */
const READ_BATCH_ROWS = 500

await ensureBuilt()
const cluster = new LiveCluster(COMMAND_TIMEOUT_MS)
cluster.env = WITHOUT_KEY
const driver = new TopologyDriver(cluster, NAMES.length)
const ledger = new Ledger(Number(values.rows), 200)
const { violations } = ledger
const random = Random.from(Number(values.seed))
const [FIRST_KEY = '', SECOND_KEY = '', THIRD_KEY = ''] = [1, 2, 3].map((id) => {
  const digits = Array.from({ length: 64 }, () => random.int(16).toString(16))
  return `${id} ${digits.join('')}`
})
/** The agents that clients may send requests to. */
const availableAgents = new Set(NAMES)
const clients = Array.from({ length: CLIENTS }, (_, clientIndex) => {
  const urls = () => [...availableAgents].map((name) => cluster.url(name))
  const options = { ledger, clientIndex, urls, clientCount: CLIENTS, pause: CLIENT_PAUSE_MS }
  return new WorkloadClient({ ...options, random: random.fork(`client ${clientIndex}`) })
})

function keyringPath(name: string): string {
  return join(cluster.folder, 'keys', name)
}

/** Replaces a keyring file atomically, as an operator would. */
function writeKeyring(name: string, lines: readonly string[]): void {
  writeFileSync(`${keyringPath(name)}.new`, lines.join('\n'), { mode: 0o600 })
  renameSync(`${keyringPath(name)}.new`, keyringPath(name))
}

/** Changes the keyrings one node at a time, waiting for each change to appear in gossip. */
async function rollOutKeyring(
  names: readonly string[],
  ...lines: readonly string[]
): Promise<void> {
  for (const name of names) {
    const before = await fetchEncryptionMetadata(name)
    writeKeyring(name, lines)
    await until(
      `new encryption metadata of ${name}`,
      async () => (await fetchEncryptionMetadata(name)) !== before,
    )
  }
}

/** The encryption metadata of a node, as seen by n1. */
async function fetchEncryptionMetadata(name: string): Promise<string | undefined> {
  const { members } = await callAgent(cluster.url('n1'), 'GET /v1/gossip', {})
  const facts = members.find((member) => member.name === name)?.facts
  return facts?.find(({ key }) => key === ENCRYPTION_METADATA_KEY)?.text
}

async function fetchFindingCodes(name: string): Promise<string[]> {
  const { findings } = await callAgent(cluster.url(name), 'GET /v1/doctor', {})
  return findings.map(({ code }) => code)
}

/**
 * Floods an agent with datagrams that have the header of encrypted ones but fail authentication.
 */
async function flood(name: string): Promise<void> {
  const bind = listLocalAgents(cluster.dir).find((agent) => agent.name === name)?.bind ?? ''
  const { port = 0 } = splitAddress(bind) ?? {}
  const socket = createSocket('udp4')
  const forged = randomBytes(300)
  const startedAt = performance.now()
  for (let sent = 0; performance.now() - startedAt < FLOOD_MS;) {
    const due = ((performance.now() - startedAt) / 1000) * FORGED_PER_SECOND
    for (; sent < due; sent++) {
      forged.set([0xe1, Number(THIRD_KEY.split(' ')[0])])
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

async function runStep(what: string, work: () => Promise<unknown>): Promise<void> {
  const startedAt = performance.now()
  await work()
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  console.log(`${seconds.padStart(7)} s  ${what}`)
}

async function bootstrapCluster(): Promise<void> {
  const port = values['base-port'] ?? String(await freeBasePort())
  const flags = ['--expect', '5', '--base-port', port, '--detach']
  await driver.runCommand('local', 'up', '-n', '5', ...flags, '--', '--kv', '--min-free-disk', '1')
  await driver.waitUntilSettled()
  await driver.runCommand('keyspace', 'create', 'shop', '--replication', 'dc1=3')
  const lines = ledger.keys.map(
    (key, row) => `${key},${ledger.formatValue(row, ledger.beginWrite(row))}`,
  )
  writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
  await driver.runCommand('kv', 'import', 'shop', 'rows.csv')
  ledger.keys.forEach((_, row) => ledger.recordAck(row, 1, 'QUORUM'))
}

/** Enabling encryption takes one restart per agent; later keyring changes take none. */
async function restartWithKeyring(name: string): Promise<void> {
  availableAgents.delete(name)
  writeKeyring(name, ['encryption accept', FIRST_KEY])
  cluster.env = { MURMUR_KEYRING: keyringPath(name) }
  await driver.runCommand('local', 'restart', name)
  await driver.waitUntilSettled()
  availableAgents.add(name)
}

/** Restarts the offline node, whose key the other nodes have since removed. */
async function rejoinWithOldKey(): Promise<void> {
  cluster.env = { MURMUR_KEYRING: keyringPath(OFFLINE_NODE) }
  const restarted = waitForExit(cluster.start('local', 'restart', OFFLINE_NODE))
  await until('the key.unknown finding', async () =>
    (await fetchFindingCodes(OFFLINE_NODE)).includes('key.unknown'),
  )
  writeKeyring(OFFLINE_NODE, [THIRD_KEY])
  const { code, out, err } = await restarted
  if (code !== 0) violations.push(`${OFFLINE_NODE} does not come back: ${out}${err}`)
  await driver.waitUntilSettled()
  availableAgents.add(OFFLINE_NODE)
}

/**
 * Only the killed node may be marked down. Its own log is skipped, because it is isolated for a
 * while.
 */
function checkFalsePositives(): void {
  for (const name of ONLINE_NODES) {
    const log = readFileSync(join(cluster.dir, name, 'log/out'), 'utf8')
    for (const line of log.split('\n')) {
      const [, subject = ''] = / member\.down +(\S+) .* by=[^-]/.exec(line) ?? []
      if (subject !== '' && subject !== OFFLINE_NODE) violations.push(`${name} says: ${line}`)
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
  mkdirSync(join(cluster.folder, 'keys'), { mode: 0o700 })
  await runStep('five agents without keys', bootstrapCluster)
  const running = clients.map((client) => client.run())
  for (const name of NAMES)
    await runStep(`${name} is restarted and accepts`, () => restartWithKeyring(name))
  await runStep('all agents prefer encryption', () =>
    rollOutKeyring(NAMES, 'encryption prefer', FIRST_KEY),
  )
  await runStep('all agents require encryption', () =>
    rollOutKeyring(NAMES, 'encryption require', FIRST_KEY),
  )
  availableAgents.delete(OFFLINE_NODE)
  await runStep(`${OFFLINE_NODE} is killed`, () => driver.runCommand('local', 'kill', OFFLINE_NODE))
  for (const [before, next] of [
    [FIRST_KEY, SECOND_KEY],
    [SECOND_KEY, THIRD_KEY],
  ] as const) {
    await runStep('add a new key for decryption', () => rollOutKeyring(ONLINE_NODES, before, next))
    await runStep('encrypt with the new key', () => rollOutKeyring(ONLINE_NODES, next, before))
    await runStep('remove the old key', () => rollOutKeyring(ONLINE_NODES, next))
  }
  await runStep(
    `${OFFLINE_NODE} comes back with the oldest key, and gets the new one`,
    rejoinWithOldKey,
  )
  await runStep(`${FORGED_PER_SECOND} forged datagrams a second at n1`, () => flood('n1'))
  for (const client of clients) client.stop()
  await Promise.all(running)
  await runStep('every row is read at ALL', readAll)
  const keyFindings = (await fetchFindingCodes('n1')).filter((code) =>
    /^(key|encryption)/.test(code),
  )
  if (keyFindings.length > 0) console.log(`the doctor still says ${keyFindings.join()}`)
} catch (error) {
  violations.push(inspect(error))
}
checkFalsePositives()
for (const { failures } of clients)
  for (const [code, times] of failures)
    if (code.endsWith(' at QUORUM')) violations.push(`clients were refused ${times} times: ${code}`)
const count = (subject: 'reads' | 'writes'): number =>
  clients.reduce((sum, { counts }) => sum + counts[subject], 0)
console.log(`${count('reads')} reads, ${count('writes')} writes at QUORUM`)
for (const each of violations.slice(0, 20)) console.log(`WRONG: ${each}`)
console.log(
  violations.length === 0
    ? 'No rows lost or stale, and no requests rejected.'
    : `${violations.length} wrong`,
)
await cluster.close()
process.exitCode = violations.length === 0 ? 0 : 1
