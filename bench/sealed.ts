/**
 * Measures the cost of encryption: traffic and CPU time of an idle agent with and without a
 * keyring, and of Serf with its own encryption. Also measures an agent's longest event-loop tick
 * while 1,000 peers connect at once.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { formatKeyLine, generateKey } from '../src/agent/keys/keyring.js'
import { ClusterKey } from '../src/agent/encryption/session.js'
import { connectTunnel } from '../src/agent/encryption/tunnels.js'
import { besidePlain } from './beside.js'
import { measure, numberAt } from './lab.js'

const AGENTS = '30'
const PEERS = 1000
const PORT = 31_000
const CLUSTER = 'storm'
/** Long enough to include the closing of idle connections, which happens after five seconds. */
const AFTER = 8000

/**
 * Injected into the agent: prints the CPU time of each event-loop tick that is the longest so far.
 */
const WATCH = `
let last = process.cpuUsage(), longest = 0
setInterval(() => {
  const { user, system } = process.cpuUsage(last)
  last = process.cpuUsage()
  if (user + system <= longest) return
  longest = user + system
  process.stderr.write('turn ' + longest / 1000 + '\\n')
}, 1).unref()
process.on('SIGUSR2', () => { longest = 0 })`

type Kind = 'plain' | 'sealed' | 'serf'

export type SealedFigures = Readonly<
  Record<Kind, Readonly<Record<'bytes' | 'cpu' | 'memory', number[]>>>
> & {
  /** Ratios of CPU time with a keyring to CPU time without. */
  readonly ratios: readonly number[]
  /** The longest event-loop tick of each connection storm, in milliseconds of CPU time. */
  readonly turns: readonly number[]
}

/** @param rounds the number of clusters of each kind, and of connection storms */
export async function sealed(rounds: number): Promise<SealedFigures> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-sealed-'))
  const key = generateKey([])
  const keyring = join(folder, 'keyring')
  writeFileSync(keyring, formatKeyLine(key), { mode: 0o600 })
  const none = (): SealedFigures['plain'] => ({ bytes: [], cpu: [], memory: [] })
  const figures = { plain: none(), sealed: none(), serf: none() }
  const turns: number[] = []
  const ratios: number[] = []
  const options: Readonly<Record<Kind, readonly string[]>> = {
    plain: [],
    sealed: ['--opt', `rest=--keyring ${keyring}`],
    serf: ['--opt', 'encrypt=1'],
  }
  try {
    for (let round = 0; round < rounds; round++) {
      ratios.push(...(await besidePlain(join(folder, `beside ${round}`), keyring)))
      for (const kind of ['plain', 'sealed', 'serf'] as const) {
        const args = ['--n', AGENTS, '--windows', '1', ...options[kind]]
        const measured = await measure(kind === 'serf' ? 'serf' : 'murmur', 'steady', args)
        if (measured === undefined) continue
        figures[kind].bytes.push(numberAt(measured, 'bytes_per_s.median') ?? NaN)
        figures[kind].cpu.push(numberAt(measured, 'cpu_ms_per_s.median') ?? NaN)
        figures[kind].memory.push(numberAt(measured, 'rss_MiB.median') ?? NaN)
      }
      turns.push(await storm(join(folder, `storm ${round}`), keyring, new ClusterKey(key, CLUSTER)))
    }
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
  return { ...figures, ratios, turns }
}

/** @returns the agent's longest event-loop tick, in milliseconds of CPU time */
async function storm(dataDir: string, keyring: string, key: ClusterKey): Promise<number> {
  const own = ['--bind', `127.0.0.1:${PORT}`, '--api', 'off', '--cluster', CLUSTER]
  const watch = `data:text/javascript,${encodeURIComponent(WATCH)}`
  const argv = ['--import', watch, 'dist/murmur.js', 'agent', ...own]
  const agent = spawn(process.execPath, [...argv, '--data-dir', dataDir, '--keyring', keyring], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const ended = once(agent, 'exit')
  let longest = 0
  agent.stderr.on('data', (piece: Buffer) => {
    for (const [, millis] of String(piece).matchAll(/^turn (.+)$/gm)) longest = Number(millis)
  })
  await sleep(3000)
  agent.kill('SIGUSR2')
  await sleep(100)
  longest = 0
  const connected = Array.from({ length: PEERS }, () => {
    const socket = connectTunnel({ host: '127.0.0.1', port: PORT }, key)
    // On a busy machine the agent closes some connections whose handshake has waited too long.
    socket.on('error', () => undefined)
    return new Promise((resolve) => socket.once('secureConnect', resolve).once('close', resolve))
  })
  await Promise.all(connected)
  await sleep(AFTER)
  agent.kill()
  await ended
  return longest
}
