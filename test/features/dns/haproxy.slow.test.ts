/** Runs a real HAProxy with the configuration of docs/services.md. Skipped if it is missing. */
import { expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer, type AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { configurationOf, runAgent } from '../../../src/index.js'
import { until } from '../../harness/until.js'
import { freePort } from '../../harness/ports.js'

const INSTANCES = 100
const OBSERVATION_MS = 60_000

function createConfiguration(dnsAddress: string, statsSocket: string): string {
  const [, example = ''] =
    /```haproxy\n(.*?)```/s.exec(readFileSync('docs/services.md', 'utf8')) ?? []
  return `global
  stats socket ${statsSocket}
defaults
  timeout client 5s
  timeout server 5s
${example.replace('127.0.0.1:8600', dnsAddress)}`
}

async function countServersUp(statsSocket: string): Promise<number> {
  const stats = await text(connect(statsSocket).end('show stat\n')).catch(() => '')
  return stats.match(/^web,web\d+,.*?,UP\b/gm)?.length ?? 0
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
