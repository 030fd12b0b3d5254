/** A command's request may reach a proxy, or a server that is not an agent. */
import { afterEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { callAgent, sendAgentRequest } from '../../src/cli/client/api.ts'
import { CommandFailure } from '../../src/cli/failure.ts'
import { readTextBody } from '../../src/client/request.ts'

let server: Server

async function serve(listener: RequestListener): Promise<string> {
  server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

afterEach(() => {
  server.close().closeAllConnections()
})

test('a command closes an endless response with an undeclared status, so that it can exit', async () => {
  let closed: Promise<unknown> | undefined
  const url = await serve((_, response) => {
    closed = once(response, 'close')
    response.writeHead(202).write('{')
  })
  const call = callAgent(url, 'GET /v1/status', {}, { withoutToken: true })
  await expect(call).rejects.toThrow(CommandFailure)
  await expect(closed).resolves.toEqual([])
}, 10_000)

test('a command follows a redirect on the same server with its API token', async () => {
  const url = await serve((request, response) => {
    if (request.url === '/moved') response.end(request.headers.authorization)
    else response.writeHead(307, { location: '/moved' }).end()
  })
  const response = await sendAgentRequest(url, '/v1/status', { apiToken: 'secret' })
  expect(await readTextBody(response)).toBe('Bearer secret')
})
