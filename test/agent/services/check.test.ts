/** Tests that an HTTP health check always returns a result. An exception would crash the agent. */
import { expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { checkHttp } from '../../../src/features/services/agent/check.js'

test.each(['http://127.0.0.1:99999/health', 'http://[a:b]:80/', 'http://1.2.3.4.5:80/'])(
  'the check of the invalid URL %s fails',
  async (url) => {
    const result = await checkHttp(url, 1000, new AbortController().signal)
    expect(result).toEqual({ ok: false, output: `GET ${url}: invalid URL` })
  },
)

test('the check fails on a 101 protocol upgrade', async () => {
  const answer =
    'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n'
  const server = createServer((socket) => socket.resume().end(answer)).unref()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const at = server.address()
  const url = `http://127.0.0.1:${at !== null && typeof at === 'object' ? at.port : 0}/`
  const result = await checkHttp(url, 60_000, new AbortController().signal)
  server.close()
  expect(result).toEqual({ ok: false, output: `GET ${url}: 101` })
})
