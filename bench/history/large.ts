/** Measures what the history and a probe cost one real agent among emulated members, with encryption. */
import { execFile, execFileSync } from 'node:child_process'
import { statSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import * as v from 'valibot'
import { formatKeyLine, generateKey } from '../../src/agent/keys/keyring.ts'
import { historySchemas } from '../../src/client/api/history-schemas.ts'
import { KeyringCipher } from '../../src/features/security/encryption/keyring-cipher.ts'
import { readExactCpuMillis } from '../proc.ts'
import { Processes } from '../processes.ts'
import {
  AGENT_ADDRESS,
  CLUSTER,
  EmulatedCluster,
  emulatedAddress,
} from '../size/emulated-cluster.ts'
import { serveEmulatedHistory } from '../size/emulated-history.ts'

const API = '127.72.200.1:7001'
/** The agent has started once it has sent no rumor for this long. */
const QUIET_MS = 5000
const DAY_MS = 86_400_000

const [cli = '', members = ''] = process.argv.slice(2)
execFileSync('ip', ['link', 'set', 'lo', 'up'])
const key = generateKey([])
writeFileSync('keyring', `${formatKeyLine(key)}\n`, { mode: 0o600 })
const keyring = { keys: [key], mode: undefined } as const
const cipher = new KeyringCipher(CLUSTER, keyring, 'require', { add: () => undefined })
const emulated = new EmulatedCluster(Number(members) - 1, true, { cipher })
serveEmulatedHistory(emulated)
await emulated.listen()

const processes = new Processes('.')
processes.start('agent', [
  process.execPath,
  ...[cli, 'agent', '--name', 'agent', '--cluster', CLUSTER, '--data-dir', 'data'],
  ...['--bind', AGENT_ADDRESS, '--api', API, '--seeds', emulatedAddress(0), '--keyring', 'keyring'],
])
while (performance.now() - emulated.quietSince < QUIET_MS) {
  if (processes.hasExited('agent')) throw new Error(processes.describeExit('agent'))
  await sleep(500)
}

/** A member that acknowledges pings within the probe timeout is not suspected. */
async function measure(method: string, path: string) {
  const before = readExactCpuMillis(processes.getPid('agent'))
  const startedAt = performance.now()
  emulated.slowestAckMs = 0
  const response = await fetch(`http://${API}${path}`, { method })
  const body: unknown = await response.json()
  const cpuMs = Math.round(readExactCpuMillis(processes.getPid('agent')) - before)
  const elapsedMs = Math.round(performance.now() - startedAt)
  return { body, cost: { cpuMs, elapsedMs, slowestAckMs: Math.round(emulated.slowestAckMs) } }
}

const monthAgo = new Date(Date.now() - 30 * DAY_MS).toISOString()
for (const [request, query] of [
  ['one hour', ''],
  ["one node's month", `?node=n7&since=${monthAgo}`],
  ['the month of all nodes', `?since=${monthAgo}`],
]) {
  const { body, cost } = await measure('GET', `/v1/history${query}`)
  const { agents, items, cut } = v.parse(historySchemas.history, body)
  console.log(JSON.stringify({ request, ...cost, agents, lines: items.length, cut: cut.length }))
}
for (const since of ['24h', '30d']) {
  const before = readExactCpuMillis(processes.getPid('agent'))
  const startedAt = performance.now()
  const args = [cli, 'doctor', '--api', API, '--report', 'report.html', '--since', since]
  const { stderr } = await promisify(execFile)(process.execPath, args)
  const elapsedMs = Math.round(performance.now() - startedAt)
  const cpuMs = Math.round(readExactCpuMillis(processes.getPid('agent')) - before)
  const { size: bytes } = statSync('report.html')
  console.log(JSON.stringify({ request: `a report of ${since}`, cpuMs, elapsedMs, bytes, stderr }))
}
const { body, cost } = await measure('POST', '/v1/convergence')
const { converged } = v.parse(historySchemas.convergence, body)
console.log(JSON.stringify({ request: 'a probe', ...cost, converged }))
await processes.kill()
process.exit(0)
