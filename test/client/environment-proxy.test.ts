/** Which requests reach the proxy of the environment. The proxy and the agent are stubs on loopback. */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, setGlobalProxyFromEnv, type RequestListener, type Server } from 'node:http'
import type { AddressInfo, LookupFunction, Socket } from 'node:net'
import { sendAgentRequest } from '../../src/cli/client/api.ts'
import { Client, type ClientOptions } from '../../src/client/index.ts'

const GLOBAL_DISPATCHER = Symbol.for('undici.globalDispatcher.2')
const WRITTEN = { keyspace: 'k', key: 'x', level: 'ONE', stamp: '1.0@a', seen: '1.0', missed: [] }
const servers: Server[] = []
let proxied: string[]
let agentPort: number
let proxyUrl: string
let restoreProxy: () => void

async function listen(listener: RequestListener): Promise<{ server: Server; port: number }> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  servers.push(server)
  await once(server, 'listening')
  return { server, port: (server.address() as AddressInfo).port }
}

beforeEach(async () => {
  const toLoopback: LookupFunction = (_, { all }, done) =>
    process.nextTick(done, null, all ? [{ address: '127.0.0.1', family: 4 }] : '127.0.0.1', 4)
  jest.spyOn(dns, 'lookup').mockImplementation(toLoopback as never)
  proxied = []
  const proxy = await listen(({ url = '' }, response) => {
    proxied.push(new URL(url).hostname)
    response.writeHead(400).end()
  })
  proxy.server.on('connect', ({ url }, socket: Socket) => {
    proxied.push(new URL(`http://${url}`).hostname)
    socket.on('error', () => undefined).end('HTTP/1.1 400 Bad Request\r\n\r\n')
  })
  agentPort = (await listen((_, response) => response.end(JSON.stringify(WRITTEN)))).port
  proxyUrl = `http://127.0.0.1:${proxy.port}`
  restoreProxy = setGlobalProxyFromEnv({ HTTP_PROXY: proxyUrl, HTTPS_PROXY: proxyUrl })
})

afterEach(() => {
  restoreProxy()
  jest.restoreAllMocks()
  for (const server of servers.splice(0)) server.close().closeAllConnections()
})

const put = (agents: string, options?: ClientOptions): Promise<unknown> =>
  new Client({ agents, token: 'secret', ...options }).put('k', 'x', 'v')
const ignore = (): void => undefined

async function redirectTo(host: string): Promise<string> {
  const { port } = await listen(({ url }, response) =>
    response.writeHead(307, { location: `http://${host}:${agentPort}${url}` }).end(),
  )
  return `http://127.0.0.1:${port}`
}

describe.each<[string, (url: string) => Promise<unknown>]>([
  ['the client', put],
  ['the client with node:http', (url) => put(url, { transport: 'node:http' })],
  ['the command', (url) => sendAgentRequest(url, '/', { apiToken: 'secret', readWholeBody: true })],
])('%s', (_, send) => {
  test('reaches a loopback address directly, also after a redirect', async () => {
    await send(`http://127.0.0.1:${agentPort}`)
    await send(await redirectTo('localhost'))
    expect(proxied).toEqual([])
  })

  test('keeps each spelling of the local host from the proxy, also with TLS', async () => {
    const hosts = ['LOCALHOST.', 'a.localhost', '127.1', '[::1]', '[::ffff:127.0.0.1]', '0.0.0.0']
    for (const host of hosts) await send(`http://${host}:${agentPort}`).catch(ignore)
    await send(`https://127.0.0.1:${agentPort}`).catch(ignore)
    expect(proxied).toEqual([])
  })

  test('sends other addresses to the proxy, also after a redirect', async () => {
    await send(`http://localhost.test:${agentPort}`).catch(ignore)
    await send(await redirectTo('agent.test')).catch(ignore)
    expect(new Set(proxied)).toEqual(new Set(['localhost.test', 'agent.test']))
  })
})

test("an application's own fetch decides by itself", async () => {
  await put(`127.0.0.1:${agentPort}`, { fetch: (url, init) => fetch(url, init) }).catch(ignore)
  expect(proxied).toContain('127.0.0.1')
})

test("an application's own dispatcher sees requests for loopback", async () => {
  const dispatch = jest.fn(() => {
    throw new Error('mocked')
  })
  Reflect.set(globalThis, GLOBAL_DISPATCHER, { dispatch })
  await put(`127.0.0.1:${agentPort}`).catch(ignore)
  expect(dispatch).toHaveBeenCalled()
})

test('a proxy dispatcher that the application has set itself keeps its requests', async () => {
  const { constructor } = Reflect.get(globalThis, GLOBAL_DISPATCHER) as object
  restoreProxy()
  const own: unknown = Reflect.construct(constructor, [{ httpProxy: proxyUrl, noProxy: '' }])
  Reflect.set(globalThis, GLOBAL_DISPATCHER, own)
  await put(`127.0.0.1:${agentPort}`).catch(ignore)
  expect(proxied).toContain('127.0.0.1')
})
