/**
 * Tests how a service's port table entry, connections and checks combine. The servers are real. The
 * table is supplied by the test, so that it can lack a port, as it does behind NAT.
 */
import { afterEach, expect, test } from '@jest/globals'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer, type ListenOptions } from 'node:net'
import { CheckTargets } from '../../../src/features/services/agent/check-targets.ts'
import type { PortTable } from '../../../src/features/services/agent/listening-ports.ts'
import type { ServiceRegistration } from '../../../src/features/services/agent/registration.ts'
import { WatchedService } from '../../../src/features/services/agent/watched-service.ts'
import { until } from '../../harness/until.ts'
import { listen } from './servers.ts'
import { createTestScope } from '../../agent/test-scope.ts'
import { freePort } from '../../harness/ports.ts'

const HOST = '127.0.0.1'
/** Appears only in port tables. */
const OTHER_HOST = '127.0.0.2'
const CLOSED_PORT = await freePort()
const PASSING = { status: 'passing', output: '' } as const
const NO_LISTENERS: PortTable = new Map()

const resources: { close(): unknown }[] = []
afterEach(() => {
  for (const resource of resources.splice(0)) resource.close()
})

function createTable(port: number, address: string, inode = '1'): PortTable {
  return new Map([[port, new Map([[inode, address]])]])
}

function watch(fields: Omit<ServiceRegistration, 'name'>, portTable: PortTable | undefined) {
  const registration = { name: 'web', ...fields }
  const service = new WatchedService('web', registration, {
    scope: createTestScope(),
    host: HOST,
    portTable,
    targets: new CheckTargets([]),
    onChange: () => undefined,
  })
  service.configure(registration)
  resources.push(service)
  return { service, getState: () => service.observeStatus()?.state ?? 'up' }
}

function startServer(options: ListenOptions): Promise<number> {
  const server = createServer((socket) => socket.on('error', () => undefined).resume())
  resources.push(server)
  return listen(server, options)
}

test('a passing command counts although nothing listens on the TCP port', async () => {
  const { getState } = watch({ port: CLOSED_PORT, command: 'true' }, NO_LISTENERS)
  expect(getState()).toBe('starting')
  await until(() => getState() === 'up')
})

test('a service without a port is up unless a check says otherwise', () => {
  expect(watch({ port: 0 }, NO_LISTENERS).getState()).toBe('up')
  expect(watch({ port: 0, heartbeat: 600 }, undefined).getState()).toBe('starting')
})

test('a port that accepts connections is up although the table lacks it', async () => {
  const { getState } = watch({ port: await startServer({ host: HOST }) }, NO_LISTENERS)
  expect(getState()).toBe('starting')
  await until(() => getState() === 'up')
})

test('once a service has listened, heartbeats do not outweigh its closed port', () => {
  const { service, getState } = watch({ port: CLOSED_PORT, heartbeat: 600 }, NO_LISTENERS)
  service.report(PASSING)
  service.applyPortTable(createTable(CLOSED_PORT, HOST))
  expect(getState()).toBe('up')
  service.applyPortTable(NO_LISTENERS)
  service.report(PASSING)
  expect(getState()).toBe('failing')
})

test('a service whose port closed needs a new heartbeat', () => {
  const { service, getState } = watch(
    { port: CLOSED_PORT, heartbeat: 600 },
    createTable(CLOSED_PORT, HOST),
  )
  service.report(PASSING)
  expect(getState()).toBe('up')
  service.applyPortTable(NO_LISTENERS)
  service.applyPortTable(createTable(CLOSED_PORT, HOST, '2'))
  expect(getState()).toBe('failing')
})

test('a drain outlasts heartbeats and a closed port, and ends when a new process listens', () => {
  const { service, getState } = watch(
    { port: CLOSED_PORT, heartbeat: 600 },
    createTable(CLOSED_PORT, HOST),
  )
  service.isDraining = true
  service.applyPortTable(NO_LISTENERS)
  service.report(PASSING)
  expect(getState()).toBe('draining')
  service.applyPortTable(createTable(CLOSED_PORT, HOST, '2'))
  expect(getState()).toBe('up')
})

test('a new process ends a drain although another address listens on the same port', () => {
  const createSharedTable = (inode: string): PortTable =>
    new Map([
      [
        CLOSED_PORT,
        new Map([
          ['1', OTHER_HOST],
          [inode, HOST],
        ]),
      ],
    ])
  const { service, getState } = watch({ port: CLOSED_PORT }, createSharedTable('2'))
  service.isDraining = true
  service.applyPortTable(createSharedTable('2'))
  expect(getState()).toBe('draining')
  service.applyPortTable(createSharedTable('3'))
  expect(getState()).toBe('up')
})

test('a process that takes over the port without a gap is checked again', async () => {
  const { service, getState } = watch(
    { port: CLOSED_PORT, command: 'true' },
    createTable(CLOSED_PORT, HOST),
  )
  await until(() => getState() === 'up')
  service.applyPortTable(createTable(CLOSED_PORT, HOST, '2'))
  expect(getState()).toBe('failing')
  await until(() => getState() === 'up')
})

test('a passing check does not override a failure that the service reported', async () => {
  const { service, getState } = watch({ port: CLOSED_PORT, command: 'true' }, NO_LISTENERS)
  await until(() => getState() === 'up')
  service.report({ status: 'critical', output: 'no disk' })
  expect(service.observeStatus()).toMatchObject({ state: 'failing', words: 'no disk' })
  service.report(PASSING)
  expect(getState()).toBe('up')
})

test('a heartbeat does not count if the service listens only on another address', () => {
  const table = createTable(CLOSED_PORT, OTHER_HOST)
  const { service, getState } = watch({ port: CLOSED_PORT, heartbeat: 600 }, table)
  service.report(PASSING)
  expect(getState()).toBe('starting')
})

const testOnLinux = process.platform === 'linux' ? test : test.skip

testOnLinux("an unrelated TCP listener on a UDP service's port does not keep it down", async () => {
  const socket = createSocket('udp4')
  resources.push(socket)
  const port = await freePort()
  await once(socket.bind(port, HOST), 'listening')
  const { service, getState } = watch({ port, heartbeat: 600 }, createTable(port, OTHER_HOST))
  service.report(PASSING)
  expect(getState()).toBe('up')
})

test('a listener on :: is up at an IPv4 address once it accepts a connection there', async () => {
  const port = await startServer({ host: HOST })
  const { getState } = watch({ port }, createTable(port, '::'))
  expect(getState()).toBe('starting')
  await until(() => getState() === 'up')
})

test('an IPv6-only listener is not up at an IPv4 address, even with a heartbeat', async () => {
  const { service, getState } = watch(
    { port: CLOSED_PORT, heartbeat: 600 },
    createTable(CLOSED_PORT, '::'),
  )
  service.report(PASSING)
  await until(() => service.observeStatus()?.words.includes('IPv6') === true)
  expect(getState()).toBe('starting')
})
