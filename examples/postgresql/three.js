/**
 * Starts three PostgreSQL servers on this machine, shows which one is the primary, and lets you
 * kill it. README.md lists the prerequisites.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fetchMembers, findMissingProgram, findPrimary, createHosts } from './hosts.js'

const FIRST_PORT = 17900
const missingProgram = findMissingProgram()
if (missingProgram !== '') {
  console.error(`${missingProgram} is not installed: apt install postgresql patroni python3-consul`)
  process.exit(1)
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-postgresql-'))
const hosts = createHosts({ folder, port: Number(process.argv[2] ?? FIRST_PORT) })
for (const host of hosts) host.start()
console.log(`Three databases begin. Their logs are in ${folder}.
Say kill, and the host of the primary dies; start, and it returns; quit.`)

const lines = createInterface({ input: process.stdin })
/** The most recently killed primary, and when it was killed. */
let killed = { name: '', at: 0 }
const shutdown = new AbortController()
lines.on('line', (line) => void handleCommand(line.trim()))
lines.on('close', () => void shutDown())
process.on('SIGINT', () => void shutDown())

let shown = ''
while (!shutdown.signal.aborted) {
  const members = await fetchMembers(hosts)
  const primary = findPrimary(members)
  const table = members
    .map(({ name, role, state }) => {
      const host = hosts.find((each) => each.name === name)
      return `  ${name}  ${role.padEnd(12)}  ${state.padEnd(10)}  127.0.0.1:${host?.port ?? 0}`
    })
    .join('\n')
  if (table !== shown && table !== '') {
    console.log(`\n${new Date().toLocaleTimeString()}\n${table}`)
    if (primary !== undefined && killed.name !== '' && primary !== killed.name) {
      const seconds = ((Date.now() - killed.at) / 1000).toFixed(1)
      console.log(`${primary} takes writes ${seconds} s after ${killed.name} was killed.`)
      killed = { name: '', at: 0 }
    }
  }
  shown = table
  await sleep(500)
}

/** @param {string} command */
async function handleCommand(command) {
  if (command === 'quit') return shutDown()
  if (command === 'start') {
    for (const host of hosts) if (host.agent?.signalCode === 'SIGKILL') host.start()
    return
  }
  const primary = command === 'kill' ? findPrimary(await fetchMembers(hosts)) : undefined
  if (primary === undefined) {
    console.log(command === 'kill' ? 'There is no primary yet.' : 'Say kill, start or quit.')
    return
  }
  killed = { name: primary, at: Date.now() }
  hosts.find(({ name }) => name === primary)?.kill()
  console.log(`The host of ${primary} is dead. Another takes over once its lease of 20 s is over.`)
}

async function shutDown() {
  if (shutdown.signal.aborted) return
  shutdown.abort()
  lines.close()
  await Promise.all(hosts.map((host) => host.stop()))
  rmSync(folder, { recursive: true, force: true })
}
