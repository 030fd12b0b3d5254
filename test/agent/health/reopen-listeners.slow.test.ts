/**
 * Closes an agent's listening sockets from outside. The agent must report that, reopen them, and
 * raise a finding while it cannot.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import * as v from 'valibot'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { startListenerWatchdog } from '../../../src/agent/health/listener-watchdog.ts'
import { until } from '../../harness/until.ts'
import { createTestScope } from '../test-scope.ts'
import { freeAddress } from '../../harness/ports.ts'

let folder = ''
let socketDir = ''
let unixAgent: Agent
let tcpAgent: Agent
let closedAddresses: string[] = []
let reopenedAddresses: string[] = []

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-upkeep-'))
  socketDir = join(folder, 'run')
  mkdirSync(socketDir)
  closedAddresses = []
  reopenedAddresses = []
  // Reserved ports, so that nothing else takes one while it is closed.
  const start = async (name: string, api: string, seeds: string[]): Promise<Agent> =>
    runAgent(
      configurationOf({ name, api, seeds, bind: await freeAddress(), dataDir: join(folder, name) }),
    )
  unixAgent = await start('near', `unix:${join(socketDir, 'api')}`, [])
  tcpAgent = await start('far', await freeAddress(), [unixAgent.address])
  await tcpAgent.joined
  for (const agent of [unixAgent, tcpAgent]) {
    agent.on('address.shut', ({ details }) => closedAddresses.push(details.address))
    agent.on('address.opened', ({ details }) => reopenedAddresses.push(details.address))
  }
})

afterEach(async () => {
  await Promise.all([unixAgent.stop('now'), tcpAgent.stop('now')])
  rmSync(folder, { recursive: true })
})

function fetchText({ api }: Agent, path: string): Promise<string> {
  const target = api.startsWith('unix:')
    ? { socketPath: api.slice('unix:'.length) }
    : { host: '127.0.0.1', port: api.split(':')[1] }
  return new Promise((resolve, reject) => {
    request(
      { ...target, path, agent: false },
      (response) => void text(response).then(resolve, reject),
    )
      .on('error', reject)
      .end()
  })
}

interface Handle {
  address(): unknown
  close(): void
}

/** Matches listening sockets. Connections are excluded by their `bytesWritten` property. */
function isHandle(value: unknown): value is Handle {
  const isObject = typeof value === 'object' && value !== null
  return isObject && 'address' in value && 'close' in value && !('bytesWritten' in value)
}

const BoundAddress = v.looseObject({ port: v.number() })

/**
 * Closes all listening sockets of this process on a port, bypassing the agent. Returns their
 * number.
 */
function closeSocketsOnPort(port: number): number {
  const active: unknown = Reflect.get(process, '_getActiveHandles')
  const handles: unknown = typeof active === 'function' ? Reflect.apply(active, process, []) : []
  const matching = (Array.isArray(handles) ? handles : []).filter(isHandle).filter((handle) => {
    try {
      const target = handle.address()
      return v.is(BoundAddress, target) && target.port === port
    } catch {
      return false
    }
  })
  for (const handle of matching) handle.close()
  return matching.length
}

const getPort = (address: string): number => Number(address.split(':').at(-1))
async function countReceivedDatagrams(): Promise<number> {
  const match = /^murmur_datagrams_received_total (\d+)$/m.exec(
    await fetchText(tcpAgent, '/metrics'),
  )
  return Number(match?.[1])
}

test('closed UDP, TCP, API and Unix sockets are reopened', async () => {
  // The first request makes the HTTP server take over from the placeholder socket.
  await Promise.all([fetchText(unixAgent, '/livez'), fetchText(tcpAgent, '/livez')])
  expect(closeSocketsOnPort(getPort(tcpAgent.address))).toBe(2)
  expect(closeSocketsOnPort(getPort(tcpAgent.api))).toBeGreaterThan(0)
  rmSync(join(socketDir, 'api'))
  // Both requests connect before the watchdog's timer can fire.
  await Promise.all([
    expect(fetchText(tcpAgent, '/livez')).rejects.toMatchObject({ code: 'ECONNREFUSED' }),
    expect(fetchText(unixAgent, '/livez')).rejects.toMatchObject({ code: 'ENOENT' }),
  ])
  await until(() => reopenedAddresses.length === 4)
  const addresses = [
    `UDP ${tcpAgent.address}`,
    `TCP ${tcpAgent.address}`,
    `HTTP ${tcpAgent.api} (API)`,
    unixAgent.api,
  ].sort()
  expect(closedAddresses.sort()).toEqual(addresses)
  expect(reopenedAddresses.sort()).toEqual(addresses)
  expect(await fetchText(unixAgent, '/livez')).toBe('{"alive":true}')
  const before = await countReceivedDatagrams()
  await until(async () => (await countReceivedDatagrams()) > before)
})

test('a socket that cannot be reopened raises address.shut until it can', async () => {
  const hasFinding = async (): Promise<boolean> =>
    (await fetchText(tcpAgent, '/v1/doctor')).includes('"address.shut"')
  renameSync(socketDir, `${socketDir}-away`)
  await until(hasFinding)
  expect(await fetchText(tcpAgent, '/v1/doctor')).toContain(
    `near: No longer listening on ${unixAgent.api} (`,
  )
  // The closed address may be the API itself, so the advice points to another host.
  const report = await fetchText(tcpAgent, '/v1/doctor')
  expect(report).toContain('`murmur info` on its host shows this node')
  expect(report).toContain('only if `murmur top` on another host says')
  mkdirSync(socketDir)
  await until(async () => !(await hasFinding()))
  expect([closedAddresses, reopenedAddresses]).toEqual([[unixAgent.api], [unixAgent.api]])
  expect(await fetchText(unixAgent, '/livez')).toBe('{"alive":true}')
})

test('address.shut also clears if the socket file is restored', async () => {
  const isListening = jest.fn(() => true).mockReturnValueOnce(false)
  const listener = {
    address: 'unix:api',
    isListening,
    reopen: () => Promise.reject(new Error('taken')),
  }
  const calls: string[] = []
  const recordCall = (label: string) => () => void calls.push(label)
  const findings = { report: recordCall('found'), clear: recordCall('over') }
  jest.useFakeTimers()
  const scope = createTestScope()
  startListenerWatchdog(scope, [listener], {
    onClosed: recordCall('shut'),
    onReopened: recordCall('opened'),
    findings,
  })
  await jest.advanceTimersByTimeAsync(10_000)
  await scope.close()
  jest.useRealTimers()
  expect(calls).toEqual(['shut', 'found', 'opened', 'over'])
})
