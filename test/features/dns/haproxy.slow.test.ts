/** Runs a real HAProxy with the configuration of docs/services.md. Skipped if it is missing. */
import { expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { configurationOf, runAgent } from '../../../src/index.ts'
import { until } from '../../harness/until.ts'
import { freePort, freeAddress } from '../../harness/ports.ts'
import { RealAgents, waitForMembers } from '../doctor/advice/real-agents.ts'

const INSTANCES = 100
const OBSERVATION_MS = 60_000

/** @param defaults lines that the section `resolvers` has before those of the page */
function createConfiguration(dnsAddress: string, statsSocket: string, defaults = ''): string {
  const [, example = ''] =
    /```haproxy\n(.*?)```/s.exec(readFileSync('docs/services.md', 'utf8')) ?? []
  return `global
  stats socket ${statsSocket}
defaults
  timeout client 5s
  timeout server 5s
${example.replace('127.0.0.1:8600', dnsAddress).replace('resolvers agents\n', `$&${defaults}`)}`
}

async function countServersUp(statsSocket: string): Promise<number> {
  const stats = await text(connect(statsSocket).end('show stat\n')).catch(() => '')
  return stats.match(/^web,web\d+,.*?,UP\b/gm)?.length ?? 0
}

async function countFailures(statsSocket: string): Promise<number> {
  const stats = await text(connect(statsSocket).end('show resolvers\n'))
  return [...stats.matchAll(/ (?:nx|other): +(\d+)/g)].reduce((sum, it) => sum + Number(it[1]), 0)
}

const testWithHaproxy = spawnSync('haproxy', ['-v']).status === 0 ? test : test.skip

testWithHaproxy(
  'HAProxy keeps 100 instances on one host for a minute, and drops one that stops',
  async () => {
    const servers = Array.from({ length: INSTANCES }, () =>
      createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1'),
    )
    await Promise.all(servers.map((server) => once(server, 'listening')))
    const service = servers.map((server) => `web:${(server.address() as AddressInfo).port}`)
    const dns = `127.0.0.1:${await freePort()}`
    const settings = { bind: '127.0.0.1:0', api: 'off', ephemeral: true, service, dns }
    const agent = await runAgent(configurationOf(settings))

    const directory = mkdtempSync(join(tmpdir(), 'murmur-haproxy-'))
    const file = join(directory, 'haproxy.cfg')
    const statsSocket = join(directory, 'stats')
    writeFileSync(file, createConfiguration(dns, statsSocket))
    const haproxy = spawn('haproxy', ['-db', '-f', file])
    let log = ''
    haproxy.stderr.on('data', (chunk) => (log += String(chunk)))
    const countRemovals = (): number => log.match(/DOWN for maintenance/g)?.length ?? 0
    try {
      await until(async () => (await countServersUp(statsSocket)) === INSTANCES)
      log = ''
      await sleep(OBSERVATION_MS)
      expect([await countServersUp(statsSocket), countRemovals()]).toEqual([INSTANCES, 0])

      servers[0]?.close()
      await until(() => countRemovals() > 0)
      expect(await countServersUp(statsSocket)).toBe(INSTANCES - 1)
    } finally {
      haproxy.kill('SIGKILL')
      await agent.stop('now')
      for (const server of servers) server.close()
      rmSync(directory, { recursive: true })
    }
  },
)

testWithHaproxy('HAProxy keeps its servers while a restarted agent reaches no seed', async () => {
  const agents = new RealAgents()
  const server = createServer((socket) => socket.on('error', () => undefined).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const service = `web:${(server.address() as AddressInfo).port}`
  const bind = await freeAddress()
  const dns = await freeAddress()
  const file = join(agents.folder, 'haproxy.cfg')
  const statsSocket = join(agents.folder, 'stats')
  // By default HAProxy would wait for 30 s before it acts on SERVFAIL.
  writeFileSync(file, createConfiguration(dns, statsSocket, '  hold other 1s\n'))
  const haproxy = spawn('haproxy', ['-db', '-f', file])
  try {
    const member = await agents.start('db', ['--new'], { bind, service })
    await waitForMembers(member, 1)
    const settings = { join: await member.joinToken(), dns }
    const startHost = () => agents.start('lb', ['--standby', '--ephemeral'], settings)
    const host = await startHost()
    await until(async () => (await countServersUp(statsSocket)) === 1)

    await host.stop('now')
    await member.stop('now')
    const before = await countFailures(statsSocket)
    await startHost()
    await until(async () => (await countFailures(statsSocket)) > before + 12)
    expect(await countServersUp(statsSocket)).toBe(1)

    await agents.start('db', [], { bind })
    await until(async () => (await countServersUp(statsSocket)) === 0)
  } finally {
    haproxy.kill('SIGKILL')
    server.close()
    await agents.close()
  }
})

testWithHaproxy(
  'HAProxy drops the last instance once it is drained, but not when the agent loses all others',
  async () => {
    const agents = new RealAgents()
    const server = createServer((socket) => socket.on('error', () => undefined).resume())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const dns = await freeAddress()
    const file = join(agents.folder, 'haproxy.cfg')
    const statsSocket = join(agents.folder, 'stats')
    writeFileSync(file, createConfiguration(dns, statsSocket))
    const haproxy = spawn('haproxy', ['-db', '-f', file])
    try {
      const member = await agents.start('db', ['--new'])
      await waitForMembers(member, 1)
      const web = member.serve({ name: 'web', port: (server.address() as AddressInfo).port })
      await agents.start('lb', ['--standby', '--ephemeral'], {
        join: await member.joinToken(),
        dns,
      })
      for (const isDraining of [false, true, false]) {
        web.drain(isDraining)
        await until(async () => (await countServersUp(statsSocket)) === (isDraining ? 0 : 1))
      }

      const before = await countFailures(statsSocket)
      await member.stop('now')
      await until(async () => (await countFailures(statsSocket)) > before + 12)
      expect(await countServersUp(statsSocket)).toBe(1)
    } finally {
      haproxy.kill('SIGKILL')
      server.close()
      await agents.close()
    }
  },
)

/** Keeps the header and the question of a response, which ends with a type and a class. */
function withoutRecords(response: Buffer, rcode: number, isTruncated = false): Buffer {
  const bytes = Buffer.from(response.subarray(0, response.indexOf(0, 12) + 5)).fill(0, 6, 12)
  bytes.writeUInt16BE((bytes.readUInt16BE(2) & ~0xf) | rcode | (isTruncated ? 0x200 : 0), 2)
  return bytes
}

/** What a resolver can get instead of the agent's response, except NXDOMAIN. */
const FAULTS: Record<string, (response: Buffer) => Buffer | undefined> = {
  silence: () => undefined,
  garbage: (response) => response.subarray(0, 14),
  empty: (response) => withoutRecords(response, 0),
  truncated: (response) => withoutRecords(response, 0, true),
  FORMERR: (response) => withoutRecords(response, 1),
  SERVFAIL: (response) => withoutRecords(response, 2),
  NOTIMP: (response) => withoutRecords(response, 4),
  REFUSED: (response) => withoutRecords(response, 5),
}

/** Starts HAProxy behind a relay that can alter the responses of the agent at `dns`. */
async function startBehindRelay(folder: string, dns: string, edit = (page: string) => page) {
  const relay = createSocket('udp4').bind(0, '127.0.0.1')
  await once(relay, 'listening')
  const agentPort = Number(dns.split(':')[1])
  const statsSocket = join(folder, `stats-${relay.address().port}`)
  const file = `${statsSocket}.cfg`
  // HAProxy's own defaults are 30 s, and the page's lines override these.
  const defaults = ['timeout', 'refused', 'other'].map((status) => `  hold ${status} 1s\n`).join('')
  const address = `127.0.0.1:${relay.address().port}`
  writeFileSync(file, edit(createConfiguration(address, statsSocket, defaults)))
  const haproxy = spawn('haproxy', ['-db', '-f', file])
  const balancer = {
    alter: (response: Buffer): Buffer | undefined => response,
    responses: 0,
    waitFor: (count: number) => until(async () => (await countServersUp(statsSocket)) === count),
    countServersUp: () => countServersUp(statsSocket),
    [Symbol.dispose]() {
      haproxy.kill('SIGKILL')
      relay.close()
    },
  }
  let clientPort = 0
  relay.on('message', (bytes, { port }) => {
    if (port !== agentPort) {
      clientPort = port
      return relay.send(bytes, agentPort, '127.0.0.1')
    }
    balancer.responses++
    const altered = balancer.alter(bytes)
    if (altered !== undefined) relay.send(altered, clientPort, '127.0.0.1')
  })
  return balancer
}

testWithHaproxy(
  'HAProxy keeps its servers after any other answer or none, and still drops a drained one',
  async () => {
    const agents = new RealAgents()
    await using server = createServer((socket) => socket.on('error', () => undefined).resume())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    using stack = new DisposableStack()
    try {
      const dns = await freeAddress()
      const agent = await agents.start('db', ['--new'], { dns })
      const web = agent.serve({ name: 'web', port: (server.address() as AddressInfo).port })
      const start = async (edit?: (page: string) => string) =>
        stack.use(await startBehindRelay(agents.folder, dns, edit))
      const results = await Promise.all(
        Object.entries(FAULTS).map(async ([fault, alter]) => {
          // The control lacks the page's long holds, and so shows when HAProxy would have acted.
          const control = await start((page) => page.replaceAll(/^ *hold \w+ 1d\n/gm, ''))
          const balancer = await start()
          await Promise.all([control.waitFor(1), balancer.waitFor(1)])
          control.alter = balancer.alter = alter
          await control.waitFor(0)
          const { responses } = balancer
          await until(() => balancer.responses > responses + 3)
          return { fault, balancer, up: await balancer.countServersUp() }
        }),
      )
      expect(results.filter(({ up }) => up !== 1).map(({ fault }) => fault)).toEqual([])

      web.drain(true)
      for (const { balancer } of results) balancer.alter = (response) => response
      await Promise.all(results.map(({ balancer }) => balancer.waitFor(0)))
    } finally {
      await agents.close()
    }
  },
)
