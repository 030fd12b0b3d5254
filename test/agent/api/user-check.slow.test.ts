/** The roles of the host's users on an agent without a tokens file, on Linux. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { expect, jest, test } from '@jest/globals'
import { isOwner } from '../../../src/agent/api/user-check.ts'
import { splitValidAddress } from '../../../src/agent/net/advertised-address.ts'
import { findPeerUser } from '../../../src/agent/net/peer-user.ts'
import { Client } from '../../../src/client/client.ts'
import { getRequiredRole } from '../../../src/client/api/route-declaration.ts'
import { routes } from '../../../src/client/api/routes.ts'
import { freePort } from '../../harness/ports.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const isLinux = process.platform === 'linux'
const testOnLinux = isLinux ? test : test.skip
const testAsRoot = isLinux && process.getuid?.() === 0 ? test : test.skip
const { start } = setUpAgentFixture({ api: '127.0.0.1:0', expect: 1 })

/** Sends each `METHOD URL` as the user `nobody`, and prints the responses. */
const CLIENT = `process.setuid(65534)
const responses = []
for (const [method, url] of process.argv.slice(1).map((each) => each.split(' '))) {
  const response = await fetch(url, { method })
  responses.push({ status: response.status, body: await response.text() })
}
console.log(JSON.stringify(responses))`

async function sendAsNobody(...requests: string[]): Promise<{ status: number; body: string }[]> {
  const args = ['--input-type=module', '--eval', CLIENT, ...requests]
  return JSON.parse((await promisify(execFile)(process.execPath, args)).stdout) as never
}

/** Calls `use` with both ends of a new connection. */
async function withConnection(
  clientHost: string,
  use: (client: Socket, accepted: Socket) => Promise<void>,
): Promise<void> {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const client = connect((server.address() as AddressInfo).port, clientHost)
  const [[accepted]] = (await Promise.all([
    once(server, 'connection'),
    once(client, 'connect'),
  ])) as [[Socket], unknown]
  await use(client, accepted).finally(() => {
    for (const socket of [client, accepted]) socket.destroy()
    server.close()
  })
}

testAsRoot.each(['127.0.0.1', '[::1]'])(
  'on %s, other users only read, and root keeps all roles',
  async (host) => {
    const consul = `${host}:${await freePort()}`
    const agent = await start('a', {
      api: `${host}:0`,
      consul,
      kv: true,
      minFreeDisk: 1,
      cluster: 'orders',
    })
    const client = new Client({ agents: agent.api })
    await client.ensureKeyspace('shop', { dc1: 1 })
    await client.put('shop', 'a', 'secret')
    const api = `http://${agent.api}`

    const guarded = Object.entries(routes)
      .filter(([route, declared]) => /rows|operate/.test(getRequiredRole(route, declared)))
      .map(([route]) => route.replace(/:\w+/g, '1').replace(' ', ` ${api}`))
    const consulKeys = ['GET', 'PUT'].map((method) => `${method} http://${consul}/v1/kv/a`)
    const refusals = await sendAsNobody(...guarded, ...consulKeys)
    expect(refusals.length).toBeGreaterThan(30)
    for (const refusal of refusals)
      expect(refusal).toEqual({
        status: 403,
        body: expect.stringMatching(/token\.role.*orders.*sudo/s),
      })

    const reads = [`${api}/v1/access`, `${api}/v1/status`, `http://${consul}/v1/catalog/services`]
    const [access, ...others] = await sendAsNobody(...reads.map((url) => `GET ${url}`))
    expect(JSON.parse(access?.body ?? '')).toEqual({ name: null, roles: ['read'] })
    expect(others).toMatchObject([{ status: 200 }, { status: 200 }])
    expect((await fetch(`http://${consul}/v1/kv/a`)).status).not.toBe(403)
    expect(await (await fetch(`${api}/v1/access`)).json()).toMatchObject({
      roles: ['read', 'rows', 'operate'],
    })
  },
)

testAsRoot('apiOpen gives every user all roles', async () => {
  const { api } = await start('a', { apiOpen: true })
  const [access] = await sendAsNobody(`GET http://${api}/v1/access`)
  expect(JSON.parse(access?.body ?? '')).toMatchObject({ roles: ['read', 'rows', 'operate'] })
})

testOnLinux('a client that ends its side after a request gets the response', async () => {
  const [host, port] = splitValidAddress((await start('a')).api)
  const request = `GET /v1/kv/shop/a HTTP/1.1\r\nhost: ${host}\r\n\r\n`
  expect(await text(connect(port, host).end(request))).toContain('kv.off')
})

testOnLinux.each(['127.0.0.1', '::ffff:127.0.0.1'])(
  'the user of a client of %s is looked up once',
  (host) =>
    withConnection(host, async (_, accepted) => {
      expect(await Promise.all([isOwner(accepted), isOwner(accepted)])).toEqual([true, true])
      expect(isOwner(accepted)).toBe(true)
    }),
)

testOnLinux('a lookup reads the socket table only as far as its row', () =>
  withConnection('127.0.0.1', async (_, accepted) => {
    const reads = jest.spyOn(fs, 'readSync')
    syncBuiltinESMExports()
    try {
      expect(await findPeerUser(accepted)).toBe(process.geteuid?.())
      // Linux walks the whole table once more for the read that returns nothing.
      expect(reads.mock.results.at(-1)?.value).toBeGreaterThan(0)
    } finally {
      reads.mockRestore()
      syncBuiltinESMExports()
    }
  }),
)

testOnLinux('a connection that its client has closed or reset has no user', async () => {
  for (const close of ['destroy', 'resetAndDestroy'] as const)
    await withConnection('127.0.0.1', async (client, accepted) => {
      expect(await findPeerUser(accepted)).toBe(process.geteuid?.())
      await once(client[close](), 'close')
      expect(await findPeerUser(accepted)).toBeUndefined()
    })
})
