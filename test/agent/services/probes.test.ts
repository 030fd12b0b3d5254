/** Tests single runs of HTTP checks, and the restriction on the hosts that they may reach. */
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createTcpServer } from 'node:net'
import { CheckTargets } from '../../../src/features/services/agent/check-targets.js'
import { checkHttp, type ProbeOptions } from '../../../src/features/services/agent/probes.js'
import {
  createPlainHttpProbe,
  type HttpProbe,
} from '../../../src/features/services/agent/registration.js'
import { TEST_TIMEOUT_MS } from '../../until.js'
import { createHostNetwork, FOREIGN_ADDRESS } from './host-network.js'
import { listen } from './servers.js'

const requests: { address: string | undefined; authorization: string | undefined }[] = []

/** Redirects to the parameter `to`, never answers `/silent`, and otherwise responds with 200. */
const handleRequest: RequestListener = ({ url = '', socket, headers }, response) => {
  requests.push({ address: socket.localAddress, authorization: headers.authorization })
  const location = new URL(url, 'http://test').searchParams.get('to')
  if (location !== null) response.writeHead(302, { location }).end()
  else if (url !== '/silent') response.end()
}
const [localServer, foreignServer] = [createServer(handleRequest), createServer(handleRequest)]
let [localUrl, foreignUrl] = ['', '']

beforeAll(async () => {
  localUrl = `http://127.0.0.1:${await listen(localServer)}`
  foreignUrl = `http://${FOREIGN_ADDRESS}:${await listen(foreignServer, { host: FOREIGN_ADDRESS })}`
})
beforeEach(() => void (requests.length = 0))
afterAll(() => {
  for (const server of [localServer, foreignServer]) server.close().closeAllConnections()
})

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
  expect(await check(`${localUrl}/silent`, {}, { timeoutMs: 20 })).toMatchObject({
    status: 'critical',
  })
})

test('an http= check passes on a redirect without following it', async () => {
  expect(await check(`${localUrl}/?to=/silent`)).toMatchObject({ status: 'passing' })
  expect(requests).toHaveLength(1)
})

test("the URL's password is sent, but does not appear in the output", async () => {
  const { output } = await check(localUrl.replace('//', '//user:secret@'))
  expect(output).toBe(`GET ${localUrl}: 200`)
  expect(requests).toMatchObject([{ authorization: `Basic ${btoa('user:secret')}` }])
})

test('a name is resolved before it is judged, and only its allowed addresses are used', async () => {
  const network = createHostNetwork({ app1: [FOREIGN_ADDRESS, '127.0.0.1'] })
  const targets = new CheckTargets([], network)
  const result = await check(localUrl.replace('127.0.0.1', 'app1'), {}, { targets })
  expect([result.status, requests]).toEqual(['passing', [{ address: '127.0.0.1' }]])
})

test.each([FOREIGN_ADDRESS, 'other', 'unknown'])('the host %s is not allowed', async (host) => {
  const targets = new CheckTargets([], createHostNetwork({ other: [FOREIGN_ADDRESS] }))
  await expect(targets.resolve(new URL(`http://${host}`))).rejects.toMatchObject({
    code: 'services.elsewhere',
  })
})

test('a redirect reaches another host only in checkNetworks, and without credentials', async () => {
  const run = (networks: string[]) =>
    check(
      `${localUrl}/?to=${foreignUrl}`,
      { onRedirect: 'follow', headers: [['authorization', ['Bearer x']]] },
      { targets: new CheckTargets(networks, createHostNetwork()) },
    )
  const first = { address: '127.0.0.1', authorization: 'Bearer x' }
  expect([(await run([])).status, requests.splice(0)]).toEqual(['critical', [first]])
  expect((await run([`${FOREIGN_ADDRESS}/32`])).status).toBe('passing')
  expect(requests).toEqual([first, { address: FOREIGN_ADDRESS }])
})
