import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeDoubt, discoverLocalPeers } from '../../../src/agent/joining/local-discovery.js'
import type { LocalIdentity } from '../../../src/agent/joining/local-identity.js'

let folder = ''
let servers: Server[] = []

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-discovery-'))
  servers = []
})

afterEach(() => {
  for (const server of servers) server.close()
  rmSync(folder, { recursive: true })
})

async function listen(): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  servers.push(server)
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

/** Registers an ephemeral release of one script, unless `fields` says otherwise. */
async function register(script: string, fields: Partial<LocalIdentity> = {}) {
  const address = `127.0.0.1:${await listen()}`
  const common = { cluster: 'shop', scriptId: 'app.js', ephemeral: true, isNew: true, expect: 1 }
  const identity = { ...common, program: script, script, ...fields }
  return { address, ...(await discoverLocalPeers(identity, address, folder)) }
}

test('an agent that has joined a ring no longer counts as new', async () => {
  const web = await register('/web', { expect: 0 })
  await web.registerRing('web', 'ring')
  expect(await register('/cron')).toMatchObject({ seeds: [web.address], isFirst: false })
})

test('an agent that cannot register starts alone, with a warning', async () => {
  const identity = { cluster: 'shop', program: 'node', isNew: true }
  writeFileSync(join(folder, 'file'), '')
  const peers = await discoverLocalPeers(identity, '127.0.0.1:1', join(folder, 'file', 'below'))
  expect(peers).toMatchObject({ seeds: [], isFirst: true })
  expect(describeDoubt(identity, peers)).toBeDefined()
})

test('a registration that is being rewritten does not outlive its agent', async () => {
  const web = await register('/web')
  await Promise.all([
    web.registerRing('web', 'ring'),
    web.unregister(),
    web.registerRing('web', 'ring'),
  ])
  expect(readdirSync(folder)).toEqual([])
})

test.each([
  { script: '/other', expected: 0, isFirst: true },
  { script: '/other', expected: 1, isFirst: false },
  { script: '/app', expected: 0, isFirst: false },
])(
  'after $script with expect $expected and no ring, /app may bootstrap: $isFirst',
  async ({ script, expected, isFirst }) => {
    const older = await register(script, { expect: expected })
    expect(await register('/app')).toMatchObject({ seeds: [older.address], isFirst })
  },
)

test('an agent that bootstraps alone takes no seed from another script that expects three', async () => {
  await register('/other', { expect: 3 })
  expect(await register('/app')).toMatchObject({ seeds: [], isFirst: true })
})

/** Registers a script that declares its application. */
const declare = (script: string, fields: Partial<LocalIdentity> = {}) =>
  register(script, { scriptId: script, application: 'shop', ...fields })

test.each([
  { workerRing: 'a', isSplit: false },
  { workerRing: 'b', isSplit: true },
])(
  'a new instance takes seeds from one ring of its application, and warns of a second: $isSplit',
  async ({ workerRing, isSplit }) => {
    const worker = await declare('/worker')
    const web = await declare('/web')
    expect(web).toMatchObject({ seeds: [worker.address], isFirst: false, uncertainPeer: undefined })
    await web.registerRing('web', 'a')
    await worker.registerRing('worker', workerRing)
    const { seeds, lookalike } = await declare('/web')
    expect(seeds).toEqual(isSplit ? [web.address] : [worker.address, web.address])
    expect(lookalike?.address).toBe(isSplit ? worker.address : undefined)
  },
)

test.each([{ cluster: 'blog' }, { expect: 3 }, { ephemeral: false }, { application: undefined }])(
  'a script that declares its application is warned that it does not join one with %p',
  async (fields) => {
    const { address } = await declare('/worker', fields)
    expect(await declare('/web')).toMatchObject({ seeds: [], lookalike: { address } })
  },
)

test('a restarted member contacts a script of its application that waits for a ring', async () => {
  const worker = await declare('/worker', { expect: 0 })
  const web = await declare('/web', { isNew: false, hasRing: true, ringId: 'a' })
  expect(web).toMatchObject({ seeds: [worker.address], lookalike: undefined })
})

const RING = { isNew: false, hasRing: true, ringId: 'a' }

test.each([
  { running: RING, starting: {}, isRefused: true },
  { running: RING, starting: { expect: 3 }, isRefused: true },
  { running: {}, starting: {}, isRefused: true },
  { running: { expect: 0 }, starting: {}, isRefused: false },
  { running: RING, starting: { expect: 0 }, isRefused: false },
  { running: RING, starting: { ...RING, ringId: 'b' }, isRefused: false },
  { running: { ...RING, application: 'a' }, starting: { application: 'a' }, isRefused: false },
  {
    running: { ...RING, application: 'a' },
    starting: { application: 'a', cluster: 'staging' },
    isRefused: false,
  },
])(
  'beside another script with $running, one with $starting is refused: $isRefused',
  async ({ running, starting, isRefused }) => {
    const { address } = await register('/web', { scriptId: 'web', ...running })
    const { rival } = await register('/worker', { scriptId: 'worker', ...starting })
    expect(rival?.address).toBe(isRefused ? address : undefined)
  },
)

test('of two scripts that start together, exactly one is refused', async () => {
  const both = await Promise.all(
    ['web', 'worker'].map((name) => register(name, { scriptId: name })),
  )
  expect(both.filter(({ rival }) => rival !== undefined)).toHaveLength(1)
})

test('a further instance joins its peers although their ring has a lookalike', async () => {
  await register('/worker', { scriptId: 'worker', ...RING })
  await register('/web', { ...RING, ringId: 'b' })
  expect(await register('/web')).toMatchObject({ rival: undefined, lookalike: expect.anything() })
})

test('of the instances that wait for an ephemeral one, the oldest becomes first when that exits', async () => {
  const first = await register('/web')
  const waiting = [await register('/web'), await register('/web')]
  const ask = () => Promise.all(waiting.map((each) => each.hasBecomeFirst()))
  await first.registerRing('web', 'ring')
  expect(await ask()).toEqual([false, false])
  await first.unregister()
  expect(await ask()).toEqual([true, false])
  await waiting[1]?.registerRing('third', 'ring')
  expect(await ask()).toEqual([false, false])
})

test.each([
  ['it has waited for an instance with a disk', { ephemeral: false }, {}],
  ['it is only meant to join', {}, { expect: 0 }],
])('an instance never becomes first if %s', async (_, firstFields, ownFields) => {
  const first = await register('/web', firstFields)
  const second = await register('/web', ownFields)
  await first.unregister()
  expect(await second.hasBecomeFirst()).toBe(false)
})

test('an instance does not become first beside the ring of another script with its cluster name', async () => {
  const first = await register('/web')
  const second = await register('/web')
  await first.unregister()
  const cron = await register('/cron', { scriptId: 'cron.js' })
  await cron.registerRing('cron', 'ring')
  expect(await second.hasBecomeFirst()).toBe(false)
  await cron.unregister()
  expect(await second.hasBecomeFirst()).toBe(true)
})
