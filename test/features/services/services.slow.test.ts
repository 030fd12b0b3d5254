/**
 * Tests the local services of an agent: health checks, persistence, and the metadata that it
 * gossips.
 */
import { checkCommand } from '../../../src/features/services/agent/probes.ts'
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CheckTargets } from '../../../src/features/services/agent/check-targets.ts'
import { PersistedServices } from '../../../src/features/services/agent/persisted-services.ts'
import { decodeServices } from '../../../src/reports/metadata/service-metadata.ts'
import { decodeServiceHealth } from '../../../src/reports/metadata/service-health-metadata.ts'
import { DEFAULT_CHECK_POLICY } from '../../../src/features/services/agent/registration.ts'
import { LocalServices } from '../../../src/features/services/agent/services.ts'
import type { Finding } from '../../../src/reports/finding.ts'
import { until } from '../../harness/until.ts'
import { createHostNetwork } from './host-network.ts'
import { createTestScope } from '../../agent/test-scope.ts'
import { freePort } from '../../harness/ports.ts'

const published: { key: string; value: Uint8Array | null }[] = []
let server: Server
let port = 0
let services: LocalServices
let finding: Finding | undefined
let isUpElsewhere = false
let isAddressLocal = true

beforeEach(async () => {
  published.length = 0
  finding = undefined
  isUpElsewhere = false
  isAddressLocal = true
  services = new LocalServices({
    scope: createTestScope(),
    address: () => '127.0.0.1:7946',
    publish: (key, value) => void published.push({ key, value }),
    quota: () => 65_536,
    isUp: () => isUpElsewhere,
    checkTargets: new CheckTargets([], {
      ...createHostNetwork(),
      isLocalAddress: () => isAddressLocal,
    }),
    findings: { report: (reported) => (finding = reported), clear: () => (finding = undefined) },
  })
  server = createServer()
  port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
})

afterEach(async () => {
  jest.useRealTimers()
  await services.close()
  server.close()
})

function lastPublished(key: string): Uint8Array {
  return published.findLast((each) => each.key === key)?.value ?? new Uint8Array()
}
const unhealthyServices = () =>
  decodeServiceHealth(lastPublished('services.unwell')).unhealthy.map(
    ({ id, state }) => `${id} ${state}`,
  )

test('an oversized service ID is rejected without affecting other services', () => {
  expect(() => services.add('x'.repeat(256), { name: 'web', port })).toThrow('256 bytes')
  services.add('web', { name: 'web', port })
  expect(decodeServices(lastPublished('services'))).toMatchObject([{ id: 'web' }])
})

test('all accepted services can fail at once, even with long IDs and messages', () => {
  let count = 0
  const add = () => services.add(`${count}`.padEnd(255, 'x'), { name: 'web', port, heartbeat: 60 })
  const fill = () => {
    for (; ; count++) add()
  }
  expect(fill).toThrow(expect.objectContaining({ code: 'services.full' }))
  for (let i = 0; i < count; i++)
    services.reportStatus(`${i}`.padEnd(255, 'x'), 'failing', 'why '.repeat(60))
  expect(count).toBeGreaterThan(90)
  expect(unhealthyServices()).toHaveLength(count)
})

test('changing the tags of a service keeps its health state', () => {
  services.add('db', { name: 'db', port, heartbeat: 60, tags: ['replica'] })
  expect(unhealthyServices()).toEqual(['db starting'])
  services.reportStatus('db', 'up', '')
  expect(unhealthyServices()).toEqual([])
  services.add('db', { name: 'db', port, heartbeat: 60, tags: ['primary'] })
  expect(unhealthyServices()).toEqual([])
  expect(decodeServices(lastPublished('services'))).toMatchObject([{ tags: ['primary'] }])
})

test('a rapidly changing status message is rate-limited', () => {
  services.add('db', { name: 'db', port })
  const before = published.length
  for (let i = 0; i < 1000; i++) services.reportStatus('db', 'failing', `at ${i}`)
  expect(published.length - before).toBeLessThan(5)
})

test('a new process on the port of a draining service is up again', async () => {
  services.add('web', { name: 'web', port })
  services.reportStatus('web', 'draining', '')
  expect(unhealthyServices()).toEqual(['web draining'])
  server.close()
  server = createServer().listen(port, '127.0.0.1')
  await until(() => unhealthyServices().length === 0)
})

test('a service on localhost is probed by connection unless it has a command check', async () => {
  let connections = 0
  server.on('connection', () => connections++)
  services.add('db', { name: 'db', host: 'localhost', port, command: 'true' }, true)
  await until(() => unhealthyServices().length === 0)
  expect(connections).toBe(0)
  services.add('web', { name: 'web', host: 'localhost', port })
  await until(() => unhealthyServices().length === 0 && connections === 1)
})

test('a command check that cannot be spawned fails without crashing the agent', async () => {
  services.add('web', { name: 'web', port, command: 'no\0command' })
  await until(
    () =>
      decodeServiceHealth(lastPublished('services.unwell')).unhealthy[0]?.words.includes(
        'null bytes',
      ) === true,
  )
})

test('a service that never comes up is reported, as critical if no other instance is up', () => {
  jest.useFakeTimers()
  isUpElsewhere = true
  services.add('db', { name: 'db', port, heartbeat: 10, forget: 120 })
  jest.advanceTimersByTime(59_000)
  expect(finding).toBeUndefined()
  jest.advanceTimersByTime(2000)
  expect(finding).toMatchObject({ grave: false, evidence: { instances: ['db'], unavailable: [] } })
  isUpElsewhere = false
  jest.advanceTimersByTime(100)
  expect(finding).toMatchObject({ grave: true, evidence: { unavailable: ['db'] } })
  jest.advanceTimersByTime(60_000)
  expect([finding, decodeServices(lastPublished('services'))]).toEqual([undefined, []])
})

test('registering again restarts the deregistration timer', () => {
  jest.useFakeTimers()
  const db = { name: 'db', port, heartbeat: 10, forget: 60 }
  services.add('db', db)
  jest.advanceTimersByTime(58_000)
  services.add('db', db)
  jest.advanceTimersByTime(58_000)
  expect(decodeServices(lastPublished('services'))).toHaveLength(1)
  jest.advanceTimersByTime(3000)
  expect(decodeServices(lastPublished('services'))).toEqual([])
})

test('a draining service is deregistered only after its heartbeat has expired', () => {
  jest.useFakeTimers()
  services.add('db', { name: 'db', port, heartbeat: 100, forget: 60 })
  services.reportStatus('db', 'up', '')
  services.reportStatus('db', 'draining', '')
  jest.advanceTimersByTime(159_000)
  expect(unhealthyServices()).toEqual(['db draining'])
  jest.advanceTimersByTime(3000)
  expect(decodeServices(lastPublished('services'))).toEqual([])
})

test('a recovered service is not deregistered during its flapping backoff', () => {
  jest.useFakeTimers()
  services.add('db', { name: 'db', port, heartbeat: 1000, forget: 60 })
  for (let flap = 0; flap < 20; flap++) {
    services.reportStatus('db', 'up', '')
    services.reportStatus('db', 'failing', 'no disk')
  }
  jest.advanceTimersByTime(55_000)
  services.reportStatus('db', 'up', '')
  jest.advanceTimersByTime(70_000)
  expect([decodeServices(lastPublished('services')).length, unhealthyServices()]).toEqual([1, []])
})

test('a service added while the agent drains is also marked as draining', async () => {
  services.add('web', { name: 'web', port })
  const drained = services.drain()
  services.add('api', { name: 'api', port })
  expect(unhealthyServices()).toEqual(['web draining', 'api draining'])
  await drained
})

test.each([
  ['exit 0', 'passing'],
  ['exit 1', 'critical'],
  ['(exit 1); [ $? -le 1 ] || exit 2', 'passing'],
  ['(exit 2); [ $? -le 1 ] || exit 2', 'critical'],
])('the check command `%s` is %s', async (command, status) => {
  const options = { timeoutMs: 60_000, signal: new AbortController().signal }
  expect((await checkCommand(command, options)).status).toBe(status)
})

test('a command check completes although it leaves a background process', async () => {
  services.add('web', { name: 'web', port, command: 'setsid sleep 3 & echo done; exit 2' })
  await until(
    () =>
      decodeServiceHealth(lastPublished('services.unwell')).unhealthy[0]?.words ===
      'exit code 2 done',
  )
  services.remove('web')
  expect(lastPublished('services')).toHaveLength(0)
})

test('a restored service whose address is no longer local is kept but not checked', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-kept-'))
  const path = join(folder, 'services.json')
  isAddressLocal = false
  const web = { name: 'web', host: '127.0.0.1', port, http: '/health' }
  writeFileSync(path, JSON.stringify([['web', web]]))
  let received = ''
  server.on('connection', (socket) => socket.on('data', (bytes) => (received += String(bytes))))
  const warn = jest.fn()
  services.restore(new PersistedServices(folder, warn), warn)
  expect(warn).not.toHaveBeenCalled()
  await until(
    () =>
      decodeServiceHealth(lastPublished('services.unwell')).unhealthy[0]?.words.includes(
        'is not allowed',
      ) === true,
  )
  await services.close()
  expect([received, JSON.parse(readFileSync(path, 'utf8'))]).toMatchObject(['', [['web', web]]])
  rmSync(folder, { recursive: true })
})

test('the finding truncates a long check output', () => {
  services.add('db', { name: 'db', port })
  services.reportStatus('db', 'failing', `503 ${'{"state": "running"} '.repeat(50)}`)
  expect(finding?.what).toMatch(/^db is unhealthy, and no instance of db is up: 503 .{50,100}…$/)
})

test('an unreadable services file gives a warning', () => {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-services-'))
  const warnings: string[] = []
  const store = new PersistedServices(directory, (text) => void warnings.push(text))
  expect([store.services.load(), warnings]).toEqual([[], []])
  mkdirSync(join(directory, 'services.json'))
  store.services.load()
  rmSync(directory, { recursive: true })
  expect(warnings).toEqual([expect.stringContaining('services.json: EISDIR')])
})

test.each(['draining', 'failing'] as const)(
  'a new process that reports %s keeps that state',
  async (state) => {
    jest.useFakeTimers({ doNotFake: ['nextTick'] })
    services.add('web', { name: 'web', port })
    server.close()
    server = createServer()
    await once(server.listen(port, '127.0.0.1'), 'listening')
    services.reportStatus('web', state, '')
    jest.advanceTimersByTime(6000)
    expect(unhealthyServices()).toEqual([`web ${state}`])
  },
)

test('a service drained before its first connection check stays draining', async () => {
  services.add('web', { name: 'web', host: 'localhost', port })
  services.add('other', { name: 'web', host: 'localhost', port })
  services.reportStatus('web', 'draining', '')
  await until(() => !unhealthyServices().includes('other starting'))
  expect(unhealthyServices()).toEqual(['web draining'])
})

test('a failed write of the services file is retried at the next registration', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-services-'))
  const path = join(directory, 'services.json')
  const store = new PersistedServices(directory, () => undefined)
  services.restore(store, () => undefined)
  mkdirSync(path)
  services.add('web', { name: 'web', port })
  await store.flush()
  rmSync(path, { recursive: true })
  services.add('web', { name: 'web', port })
  await store.flush()
  const ids = new PersistedServices(directory, () => undefined).services.load().map(([id]) => id)
  rmSync(directory, { recursive: true })
  expect(ids).toEqual(['web'])
})

test('draining survives a changed check, but not a new process or port', async () => {
  const db = { name: 'db', port, heartbeat: 60 }
  services.add('db', db)
  services.reportStatus('db', 'draining', '')
  services.add('db', { ...db, heartbeat: 30 })
  expect(unhealthyServices()).toEqual(['db draining'])
  server.close()
  server = createServer()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  services.add('db', db)
  expect(unhealthyServices()).toEqual(['db starting'])
  services.reportStatus('db', 'draining', '')
  services.add('db', { ...db, port: await freePort() })
  expect(unhealthyServices()).toEqual(['db starting'])
})

test('only the check that has a deregistration time deregisters its service', () => {
  jest.useFakeTimers()
  const probe = { type: 'ttl', ttlMs: 3_600_000 } as const
  const check = { ...DEFAULT_CHECK_POLICY, name: '', notes: '', probe }
  const checks = [
    { ...check, id: 'ready' },
    { ...check, id: 'alive', initialStatus: 'passing' as const, deregisterAfterMs: 60_000 },
  ]
  services.add('db', { name: 'db', port, checks })
  jest.advanceTimersByTime(70_000)
  services.reportResult('db', { status: 'critical', output: '' }, 'alive')
  jest.advanceTimersByTime(59_000)
  expect(unhealthyServices()).toEqual(['db starting'])
  jest.advanceTimersByTime(2000)
  expect(decodeServices(lastPublished('services'))).toEqual([])
})
