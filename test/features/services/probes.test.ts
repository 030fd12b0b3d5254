/** Tests single runs of HTTP checks, and the restriction on the hosts that they may reach. */
import { afterEach, expect, test } from '@jest/globals'
import { createServer, type Server } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { createServer as createTcpServer } from 'node:net'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { CheckTargets } from '../../../src/features/services/agent/check-targets.ts'
import { checkHttp, type ProbeOptions } from '../../../src/features/services/agent/probes.ts'
import {
  createPlainHttpProbe,
  type HttpProbe,
} from '../../../src/features/services/agent/registration.ts'
import { TEST_TIMEOUT_MS } from '../../harness/until.ts'
import { initialPem } from '../security/api/certificates.ts'
import { createHostNetwork, FOREIGN_ADDRESS } from './host-network.ts'
import { listen } from './servers.ts'

const servers: Server[] = []

afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections()
})

/**
 * Starts a server that redirects to the parameter `to`, never answers `/silent`, and otherwise
 * responds with 200.
 */
async function startServer() {
  const requests: { authorization: string | undefined }[] = []
  const server = createServer(({ url = '', headers }, response) => {
    requests.push({ authorization: headers.authorization })
    const location = new URL(url, 'http://test').searchParams.get('to')
    if (location !== null) response.writeHead(302, { location }).end()
    else if (url !== '/silent') response.end()
  })
  servers.push(server)
  const port = await listen(server)
  return { port, url: `http://127.0.0.1:${port}`, requests }
}

function check(url: string, probe: Partial<HttpProbe> = {}, options: Partial<ProbeOptions> = {}) {
  const defaults = { timeoutMs: TEST_TIMEOUT_MS, signal: new AbortController().signal }
  return checkHttp({ ...createPlainHttpProbe(url), ...probe }, { ...defaults, ...options })
}

test.each(['http://127.0.0.1:99999/health', 'http://[a:b]:80/', 'http://1.2.3.4.5:80/'])(
  'the check of the invalid URL %s fails',
  async (url) => {
    expect(await check(url)).toEqual({ status: 'critical', output: `GET ${url}: invalid URL` })
  },
)

test('the check fails on a 101 protocol upgrade', async () => {
  const response =
    'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n'
  const server = createTcpServer((socket) => socket.resume().end(response))
  const url = `http://127.0.0.1:${await listen(server)}/`
  const result = await check(url)
  server.close()
  expect(result).toEqual({ status: 'critical', output: `GET ${url}: 101` })
})

test('the check fails if there is no response within the timeout', async () => {
  const { url } = await startServer()
  expect(await check(`${url}/silent`, {}, { timeoutMs: 20 })).toMatchObject({
    status: 'critical',
  })
})

test('an http= check passes on a redirect without following it', async () => {
  const { url, requests } = await startServer()
  expect(await check(`${url}/?to=/silent`)).toMatchObject({ status: 'passing' })
  expect(requests).toHaveLength(1)
})

test("the URL's password is sent, but does not appear in the output", async () => {
  const { url, requests } = await startServer()
  const { output } = await check(url.replace('//', '//user:secret@'))
  expect(output).toBe(`GET ${url}: 200`)
  expect(requests).toMatchObject([{ authorization: `Basic ${btoa('user:secret')}` }])
})

test('a name is resolved before it is judged, and only its allowed addresses are used', async () => {
  const { port, requests } = await startServer()
  const url = `http://app1:${port}`
  const targets = new CheckTargets([], createHostNetwork({ app1: [FOREIGN_ADDRESS, '127.0.0.1'] }))
  expect(await targets.resolve(new URL(url))).toEqual([{ address: '127.0.0.1', family: 4 }])
  expect(await check(url, {}, { targets })).toMatchObject({ status: 'passing' })
  expect(requests).toHaveLength(1)
})

test.each([FOREIGN_ADDRESS, 'other', 'unknown'])('the host %s is not allowed', async (host) => {
  const targets = new CheckTargets([], createHostNetwork({ other: [FOREIGN_ADDRESS] }))
  await expect(targets.resolve(new URL(`http://${host}`))).rejects.toMatchObject({
    code: 'services.elsewhere',
  })
})

test('a redirect reaches another host only in checkNetworks, and without credentials', async () => {
  const [local, foreign] = await Promise.all([startServer(), startServer()])
  const run = (networks: string[]) =>
    check(
      `${local.url}/?to=http://${FOREIGN_ADDRESS}:${foreign.port}`,
      { onRedirect: 'follow', headers: [['authorization', ['Bearer x']]] },
      { targets: new CheckTargets(networks, createHostNetwork()) },
    )
  const first = { authorization: 'Bearer x' }
  expect((await run([])).status).toBe('critical')
  expect([local.requests, foreign.requests]).toEqual([[first], []])
  expect((await run([`${FOREIGN_ADDRESS}/32`])).status).toBe('passing')
  expect([local.requests, foreign.requests]).toEqual([
    [first, first],
    [{ authorization: undefined }],
  ])
})

test("a check's server name may be an IP address, which the certificate must list", async () => {
  const server = createHttpsServer(initialPem, (_, response) => response.end())
  servers.push(server)
  const port = await listen(server)
  const getStatus = async (serverName: string) =>
    (await check(`https://127.0.0.1:${port}/`, { serverName, verifiesCertificate: true })).status
  const trusted = getCACertificates()
  setDefaultCACertificates([initialPem.cert])
  try {
    const names = ['127.0.0.1', 'localhost', '127.0.0.2', 'other.test']
    const statuses = await Promise.all(names.map(getStatus))
    expect(statuses).toEqual(['passing', 'passing', 'critical', 'critical'])
  } finally {
    setDefaultCACertificates(trusted)
  }
})
