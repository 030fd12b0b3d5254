/**
 * Makes each startup step fail in an agent that has every feature turned on, and checks that no
 * socket, timer, file watcher, signal listener or database lock is left.
 */
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { AsyncResource, createHook, executionAsyncId } from 'node:async_hooks'
import { once } from 'node:events'
import { existsSync, readdirSync, readlinkSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { AgentOptions } from '../../src/agent/agent-interface.js'
import { CLOSE_GRACE_MS } from '../../src/agent/api/web-server.js'
import { configurationOf } from '../../src/agent/configuration/configuration.js'
import type { Feature } from '../../src/agent/feature.js'
import { startAgent } from '../../src/agent/start.js'
import { FEATURES } from '../../src/features/list.js'
import { createGrant } from '../../src/features/security/api/grants.js'
import { until } from '../until.js'
import { setUpAgentFixture } from './agent-fixture.js'
import { initialPem } from './api/certificates.js'

type Settings = Readonly<Record<string, unknown>>

interface StartAttempt {
  readonly settings?: () => Settings
  readonly options?: AgentOptions
  /** Added at the end of the feature list. */
  readonly feature?: Feature
}

const { base } = setUpAgentFixture({})
const occupant = createServer((socket) => socket.on('error', () => undefined).resume())
const getTakenPort = (): number => (occupant.address() as AddressInfo).port
const getTakenAddress = (): string => `127.0.0.1:${getTakenPort()}`

beforeAll(() => once(occupant.listen(0, '127.0.0.1'), 'listening'))
afterAll(() => void occupant.close())
beforeEach(() => {
  writeFileSync(join(base, 'tokens'), createGrant('reader', 'read').line)
  writeFileSync(join(base, 'cert.pem'), initialPem.cert)
  writeFileSync(join(base, 'key.pem'), initialPem.key)
})

function start({ settings, options = {}, feature = {} }: StartAttempt) {
  const anyPort = '127.0.0.1:0'
  const configuration = configurationOf({
    ...{ bind: anyPort, api: anyPort, consul: anyPort, dns: anyPort, new: true, kv: true },
    ...{ dataDir: join(base, 'data'), record: join(base, 'inputs.rec') },
    service: [`web:${getTakenPort()}`],
    tokensFile: join(base, 'tokens'),
    apiCert: join(base, 'cert.pem'),
    apiKey: join(base, 'key.pem'),
    ...settings?.(),
  })
  const extra = { name: 'extra', load: () => Promise.resolve({ feature }) }
  return startAgent([...FEATURES, extra], configuration, options)
}

/** The types of Node's asynchronous resources that stay until they are closed. */
const HANDLE_TYPES = /^(Timeout|(TCP|PIPE)(SERVER)?WRAP|UDPWRAP|FSEVENTWRAP|STATWATCHER)$/

/** The internal fields of a Node timer. */
interface TimerFields {
  readonly _destroyed?: boolean
  readonly _repeat?: number | null
  readonly _idleTimeout?: number
}

/** Returns the delay of a one-shot timer that has neither fired nor been cleared, otherwise 0. */
function getPendingDelay({ _destroyed, _repeat, _idleTimeout = 0 }: TimerFields): number {
  return _destroyed === false && _repeat === null ? _idleTimeout : 0
}

/** Runs an action, and then waits until all handles that it caused, even indirectly, are closed. */
async function expectNoHandlesLeft(action: () => Promise<void>): Promise<void> {
  const countListeners = (): number[] =>
    ['SIGINT', 'SIGTERM', 'SIGCONT', 'exit'].map((event) => process.listenerCount(event))
  const listenersBefore = countListeners()
  const root = new AsyncResource('ACTION')
  const descendants = new Set([root.asyncId()])
  const open = new Map<number, { type: string; resource: object }>()
  let openedCount = 0
  const hook = createHook({
    init(id, type, triggerId, resource) {
      if (!descendants.has(executionAsyncId()) && !descendants.has(triggerId)) return
      descendants.add(id)
      if (!HANDLE_TYPES.test(type)) return
      open.set(id, { type, resource })
      openedCount++
    },
    destroy: (id) => void open.delete(id),
  }).enable()
  try {
    // Settled through a new promise, so that the polling below does not count as a descendant.
    await new Promise((resolve, reject) =>
      root.runInAsyncScope(() => void action().then(resolve, reject)),
    )
    // A leaked one-shot timer would end by itself during the wait, so look for those first.
    const remaining = [...open.values()]
    const delays = remaining.map(({ resource }) => getPendingDelay(resource))
    expect(delays.filter((delayMs) => delayMs > CLOSE_GRACE_MS)).toEqual([])
    await until(() => open.size === 0, `the end of ${remaining.map(({ type }) => type).join(', ')}`)
  } finally {
    hook.disable()
  }
  expect(openedCount).toBeGreaterThan(0)
  expect(countListeners()).toEqual(listenersBefore)
  expect(listOpenFiles().filter((path) => path.startsWith(base))).toEqual([])
}

/** Empty on systems without /proc. */
function listOpenFiles(): string[] {
  const folder = '/proc/self/fd'
  return (existsSync(folder) ? readdirSync(folder) : []).flatMap((descriptor) => {
    try {
      return readlinkSync(join(folder, descriptor))
    } catch {
      // The descriptor with which the folder was read is closed by now.
      return []
    }
  })
}

function fail(): never {
  throw Object.assign(new Error('planted fault'), { code: 'planted' })
}

const missingFile = (): string => join(base, 'missing')
const belowFile = (): string => join(base, 'tokens', 'child')

test.each<StartAttempt & { step: string; code: string }>([
  { step: 'binding gossip', code: 'port.taken', settings: () => ({ bind: getTakenAddress() }) },
  {
    step: 'resolving the advertised address',
    code: 'host.unknown',
    settings: () => ({ advertise: 'node.invalid:1' }),
    options: {
      resolver: { addresses: () => Promise.reject(new Error('unknown')), services: fail },
    },
  },
  {
    step: 'reading tokens',
    code: 'tokens.unreadable',
    settings: () => ({ tokensFile: missingFile() }),
  },
  {
    step: 'reading the certificate',
    code: 'certificate.refused',
    settings: () => ({ apiKey: missingFile() }),
  },
  { step: 'binding the API', code: 'port.taken', settings: () => ({ api: getTakenAddress() }) },
  {
    step: 'binding the Consul API',
    code: 'port.taken',
    settings: () => ({ consul: getTakenAddress() }),
  },
  { step: 'binding DNS', code: 'port.taken', settings: () => ({ dns: getTakenAddress() }) },
  { step: "a feature's listen", code: 'planted', feature: { listen: fail } },
  {
    step: 'opening the data directory',
    code: 'data.unwritable',
    settings: () => ({ dataDir: belowFile() }),
  },
  {
    step: 'creating the keyring',
    code: 'keyring.unreadable',
    settings: () => ({ keyring: belowFile() }),
  },
  {
    step: 'opening the keyring',
    code: 'keyring.missing',
    settings: () => ({ new: false, keyring: missingFile() }),
  },
  { step: 'the bootstrap check', code: 'new.replace', settings: () => ({ replace: 'other' }) },
  {
    step: 'opening the recording',
    code: 'record.failed',
    settings: () => ({ record: belowFile() }),
  },
  { step: "a feature's wrapNode", code: 'planted', feature: { wrapNode: fail } },
  { step: 'the storage check', code: 'data.twice', settings: () => ({ ownData: true }) },
  { step: 'opening the storage engine', code: 'rows.failed', options: { storage: fail } },
  { step: "a feature's open", code: 'planted', feature: { open: fail } },
  { step: "a feature's start", code: 'planted', feature: { open: () => ({ start: fail }) } },
])('a start that fails at $step leaves nothing open', ({ code, ...attempt }) =>
  expectNoHandlesLeft(() => expect(start(attempt)).rejects.toMatchObject({ code })),
)

test('an agent that starts and stops leaves nothing open', () =>
  expectNoHandlesLeft(async () => {
    const agent = await start({})
    await agent.ready
    await agent.stop('now')
  }))

test('a failed first start removes the data directory with its new keyring', async () => {
  await expect(start({ feature: { wrapNode: fail } })).rejects.toMatchObject({ code: 'planted' })
  expect(existsSync(join(base, 'data'))).toBe(false)
})
