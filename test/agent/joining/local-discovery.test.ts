import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { writeNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { LocalPeers } from '../../../src/agent/joining/local-discovery.ts'
import type { LocalIdentity } from '../../../src/agent/joining/local-identity.ts'
import { recordStoredRing } from '../../../src/agent/joining/stored-rings.ts'
import { judgeBootstrap } from '../../../src/cluster/bootstrap-verdict.ts'

const agents: LocalPeers[] = []
let folder = ''
let servers: Server[] = []

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-discovery-'))
  servers = []
})

afterEach(async () => {
  await Promise.all(agents.splice(0).map((each) => each.unregister()))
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
  const options = { home: folder, address, isEmbedded: true }
  const local = await LocalPeers.discover(identity, options)
  agents.push(local)
  const trigger = identity.expect === 1 ? 'alone' : 'together'
  /** Returns the kind of the verdict's reason, or `bootstrap`. */
  const judge = async () =>
    judgeBootstrap({ trigger }, await local.observe()).reason?.kind ?? 'bootstrap'
  return {
    address,
    seeds: local.seeds,
    doubt: local.doubt?.toString(),
    verdict: identity.expect === 0 || identity.hasRing === true ? 'join' : await judge(),
    judge,
    registerRing: (hostId: string, ringId: string) => local.setRing({ hostId, ringId }),
    recordRing: (ringId: string, kind = { isDiscovered: true, hasRows: false }) =>
      recordStoredRing(folder, { ...local.self, ringId }, kind),
    unregister: () => local.unregister(),
  }
}

test('an agent that has joined a ring no longer counts as new', async () => {
  const web = await register('/web', { expect: 0 })
  await web.registerRing('web', 'ring')
  expect(await register('/cron')).toMatchObject({ seeds: [web.address], verdict: 'peer-ring' })
})

test('an agent that cannot register starts alone, with a warning', async () => {
  const identity = { cluster: 'shop', program: 'node', isNew: true }
  writeFileSync(join(folder, 'file'), '')
  const home = join(folder, 'file', 'below')
  const address = '127.0.0.1:1'
  const options = { home, address, isEmbedded: false }
  const peers = await LocalPeers.discover(identity, options)
  expect([peers.seeds, await peers.observe()]).toEqual([[], []])
  expect(peers.doubt).toBeDefined()
})

test('a registration that is being rewritten does not outlive its agent', async () => {
  const web = await register('/web')
  await Promise.all([
    web.registerRing('web', 'ring'),
    web.unregister(),
    web.registerRing('web', 'ring'),
  ])
  expect(readdirSync(join(folder, 'neighbours'))).toEqual([])
})

test.each([
  { script: '/other', expected: 0, verdict: 'bootstrap' },
  { script: '/other', expected: 1, verdict: 'earlier-peer' },
  { script: '/app', expected: 0, verdict: 'earlier-peer' },
])(
  'after $script with expect $expected and no ring, the verdict for /app is $verdict',
  async ({ script, expected, verdict }) => {
    const older = await register(script, { expect: expected })
    expect(await register('/app')).toMatchObject({ seeds: [older.address], verdict })
  },
)

test('an agent that bootstraps alone takes no seed from another script that expects three', async () => {
  await register('/other', { expect: 3 })
  expect(await register('/app')).toMatchObject({ seeds: [] })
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
    expect(web).toMatchObject({
      seeds: [worker.address],
      verdict: 'earlier-peer',
      doubt: undefined,
    })
    await web.registerRing('web', 'a')
    await worker.registerRing('worker', workerRing)
    const { seeds, doubt } = await declare('/web')
    expect(seeds).toEqual(isSplit ? [web.address] : [worker.address, web.address])
    expect(doubt).toEqual(isSplit ? expect.stringContaining(worker.address) : undefined)
  },
)

test.each([{ cluster: 'blog' }, { expect: 3 }, { ephemeral: false }, { application: undefined }])(
  'a script that declares its application is warned that it does not join one with %p',
  async (fields) => {
    const { address } = await declare('/worker', fields)
    expect(await declare('/web')).toMatchObject({
      seeds: [],
      doubt: expect.stringContaining(address),
    })
  },
)

test('a restarted member contacts a script of its application that waits for a ring', async () => {
  const worker = await declare('/worker', { expect: 0 })
  const web = await declare('/web', { isNew: false, hasRing: true, ringId: 'a' })
  expect(web).toMatchObject({ seeds: [worker.address], doubt: undefined })
})

const RING = { isNew: false, hasRing: true, ringId: 'a' }

test.each([
  { running: RING, starting: {}, isRefused: true },
  { running: RING, starting: { expect: 3 }, isRefused: true },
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
    await register('/web', { scriptId: 'web', ...running })
    const { verdict } = await register('/worker', { scriptId: 'worker', ...starting })
    expect(verdict === 'rival').toBe(isRefused)
  },
)

test('a further instance joins its peers although their ring has a lookalike', async () => {
  await register('/worker', { scriptId: 'worker', ...RING })
  await register('/web', { ...RING, ringId: 'b' })
  expect(await register('/web')).toMatchObject({ verdict: 'peer-ring', doubt: expect.anything() })
})

test('of the instances that wait for an ephemeral one, the oldest becomes first when that exits', async () => {
  const first = await register('/web')
  const waiting = [await register('/web'), await register('/web')]
  const ask = () => Promise.all(waiting.map(async (each) => (await each.judge()) === 'bootstrap'))
  await first.registerRing('web', 'ring')
  expect(await ask()).toEqual([false, false])
  await first.unregister()
  expect(await ask()).toEqual([true, false])
  await waiting[1]?.registerRing('third', 'ring')
  expect(await ask()).toEqual([false, false])
})

test.each([
  { left: 'nothing', verdict: 'bootstrap' },
  { left: 'an empty node', verdict: 'bootstrap' },
  { left: 'a ring', verdict: 'stored-ring' },
  { left: 'a lock', verdict: 'stored-ring' },
])(
  'after an earlier instance with a disk has left $left, the verdict is $verdict',
  async ({ left, verdict }) => {
    const dataDir = join(folder, 'data')
    const first = await register('/web', { ephemeral: false, dataDir })
    const second = await register('/web')
    const opened = left === 'nothing' ? undefined : await openDataDirectory(dataDir, 'shop')
    const node = { cluster: 'shop', hostId: 'a', generation: 1, keepsRows: false }
    if (left === 'a ring') await writeNodeManifest(dataDir, { ...node, hasRing: true })
    if (left !== 'a lock') await opened?.database.close()
    await first.unregister()
    expect(await second.judge()).toBe(verdict)
    if (left === 'a lock') await opened?.database.close()
  },
)

test('an instance does not become first beside the ring of another script with its cluster name', async () => {
  const first = await register('/web')
  const second = await register('/web')
  await first.unregister()
  const cron = await register('/cron', { scriptId: 'cron.js' })
  await cron.registerRing('cron', 'ring')
  expect(await second.judge()).toBe('rival')
  await cron.unregister()
  expect(await second.judge()).toBe('bootstrap')
})

test.each([
  { change: 'is another script', fields: { application: undefined }, verdict: 'stored-rival' },
  { change: 'belongs to its application', fields: {}, verdict: 'stored-ring' },
  { change: 'is its next release', fields: { directory: '/2' }, verdict: 'bootstrap' },
  { change: 'is a test of that application', isTest: true, verdict: 'bootstrap' },
  { change: 'is a test', fields: { application: undefined }, isTest: true, verdict: 'bootstrap' },
])(
  'beside a stored ring, the verdict for a program that $change is $verdict',
  async ({ fields, isTest = false, verdict }) => {
    const place = { ephemeral: false, directory: '/1', dataParent: '/1', link: '/current' }
    const dataDir = join(folder, 'data')
    const web = await declare('/web', { ...place, dataDir })
    await (await openDataDirectory(dataDir, 'shop')).database.close()
    const node = { cluster: 'shop', hostId: 'web', generation: 1, keepsRows: false }
    await writeNodeManifest(dataDir, { ...node, hasRing: true, ringId: 'a' })
    await Promise.all([web.recordRing('a'), web.unregister()])
    const before = tmpdir()
    const temporary = join(folder, 'temporary')
    process.env['TMPDIR'] = temporary
    try {
      const own = join(isTest ? temporary : folder, 'own')
      const other = await declare('/worker', { ...place, dataDir: own, ...fields })
      expect(other.verdict).toBe(verdict)
    } finally {
      process.env['TMPDIR'] = before
    }
  },
)

test.each([
  { change: 'nothing', verdict: 'stored-rival' },
  { change: 'its own dataDir', fields: { dataParent: undefined }, verdict: 'bootstrap' },
  { change: 'no disk', fields: { ephemeral: true }, verdict: 'bootstrap' },
  { change: 'another ring in that directory', ringId: 'b', verdict: 'bootstrap' },
  { change: 'a decommission of that node', hasLeft: true, verdict: 'bootstrap' },
])(
  "beside another script's stored ring, the verdict with $change is $verdict",
  async ({ fields, ringId = 'a', hasLeft = false, verdict }) => {
    const place = { ephemeral: false, directory: '/1', dataParent: '/1' }
    const dataDir = join(folder, 'data')
    const web = await register('/web', { ...place, scriptId: 'web', dataDir })
    await Promise.all([web.recordRing('a'), web.unregister()])
    await (await openDataDirectory(dataDir, 'shop')).database.close()
    const node = { cluster: 'shop', hostId: 'web', generation: 1, keepsRows: false }
    await writeNodeManifest(dataDir, { ...node, hasRing: true, ringId })
    if (hasLeft) writeFileSync(join(dataDir, 'left'), '')
    const own = { scriptId: 'worker', dataDir: join(folder, 'own') }
    expect((await register('/worker', { ...place, ...own, ...fields })).verdict).toBe(verdict)
  },
)

test.each([
  { change: 'nothing', verdict: 'stored-rival' },
  { change: 'a ring of `new`', isDiscovered: false, verdict: 'stored-rival' },
  { change: 'the default name', cluster: 'murmuration', verdict: 'stored-rival' },
  {
    change: 'another script of that name',
    cluster: 'murmuration',
    script: '/blog',
    verdict: 'bootstrap',
  },
  { change: 'no store', hasRows: false, verdict: 'bootstrap' },
  { change: 'no disk', fields: { ephemeral: true, dataDir: undefined }, verdict: 'bootstrap' },
  { change: 'a running peer', isRunning: true, verdict: 'earlier-peer' },
])(
  'beside the rows of an earlier release, the verdict with $change is $verdict',
  async ({ cluster = 'shop', script = '/web', hasRows = true, isDiscovered = true, ...rest }) => {
    const dataDir = join(folder, 'data')
    const web = await register('/web', { cluster, ephemeral: false, dataDir })
    await web.recordRing('a', { isDiscovered, hasRows })
    if (rest.isRunning !== true) await web.unregister()
    mkdirSync(dataDir)
    const node = { cluster, hostId: 'web', generation: 1, keepsRows: hasRows }
    await writeNodeManifest(dataDir, { ...node, hasRing: true, ringId: 'a' })
    const own = { cluster, ephemeral: false, dataDir: join(folder, 'own'), ...rest.fields }
    expect((await register(script, own)).verdict).toBe(rest.verdict)
  },
)

test('an instance that has voted for a first record goes ahead of an older one', async () => {
  const older = await register('/web')
  const identity = { cluster: 'shop', program: '/web', script: '/web', isNew: true, expect: 1 }
  const address = `127.0.0.1:${await listen()}`
  const options = { home: folder, address, isEmbedded: true }
  const voter = await LocalPeers.discover(identity, { ...options, hasVoted: true })
  agents.push(voter)
  expect([await voter.observe(), await older.judge()]).toEqual([[], 'earlier-peer'])
})
