import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type AddressInfo, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { discoverLocalPeers } from '../../../src/agent/joining/local-discovery.js'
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

async function register(script: string, fields: Partial<LocalIdentity> = {}) {
  const address = `127.0.0.1:${await listen()}`
  const identity = { cluster: 'shop', program: script, script, isNew: true, expect: 1, ...fields }
  return { address, ...(await discoverLocalPeers(identity, address, folder)) }
}

test('an agent that has joined a ring no longer counts as new', async () => {
  const web = await register('/web', { expect: 0 })
  await web.registerRing('web')
  expect(await register('/cron')).toMatchObject({ seeds: [web.address], isFirst: false })
})

test('a registration that is being rewritten does not outlive its agent', async () => {
  const web = await register('/web')
  await Promise.all([web.registerRing('web'), web.unregister(), web.registerRing('web')])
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

test.each([true, false])(
  'a released agent in the working directory is joined if its manifest has a ring: %s',
  async (hasRing) => {
    const port = await listen()
    const address = `127.0.0.1:${port}`
    const registration = { cluster: 'shop', program: '/old', address, pid: process.pid, since: 1 }
    writeFileSync(join(folder, `${port}.json`), JSON.stringify(registration))
    const dataDir = join(folder, 'murmur-data-2')
    mkdirSync(dataDir)
    const manifest = { format: 2, cluster: 'shop', hostId: 'a', generation: 1, address, hasRing }
    writeFileSync(join(dataDir, 'witness.json'), JSON.stringify(manifest))
    writeFileSync(join(dataDir, 'agent.pid'), `${process.pid}\n`)
    expect(await register('/new', { dataParent: folder })).toMatchObject({
      seeds: hasRing ? [address] : [],
      isFirst: !hasRing,
    })
  },
)
