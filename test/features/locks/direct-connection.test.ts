import { expect, test } from '@jest/globals'
import { resolve } from 'node:path'
import { isDirectConnection } from '../../../src/features/locks/agent/direct-connection.js'

test.each([
  ['http://127.0.0.1:7980', '127.0.0.1', '127.0.0.1', true],
  ['https://localhost:7980', '::ffff:127.0.0.1', '::ffff:127.0.0.1', true],
  ['http://[::1]:7980', '::1', '::1', true],
  ['http://10.0.0.3:7980', '10.0.0.3', '10.0.0.3', true],
  ['http://10.0.0.3:7980', '10.0.0.3', '10.0.0.4', false],
  ['http://127.0.0.1:8080', '127.0.0.1', '127.0.0.1', false],
  ['http://127.0.0.1:7980', '172.17.0.2', '172.17.0.1', false],
  ['http://127.0.0.1:7980/agent', '127.0.0.1', '127.0.0.1', false],
  ['unix:/run/proxy.sock', '127.0.0.1', '127.0.0.1', false],
])('%s, accepted at %s from %s, is direct: %s', (url, localAddress, remoteAddress, expected) => {
  const socket = { localAddress, localPort: 7980, remoteAddress }
  expect(isDirectConnection(encodeURI(url), socket, '0.0.0.0:7980')).toBe(expected)
})

test("a Unix connection is direct only at the agent's own path", () => {
  const socket = { remoteAddress: undefined }
  const verdicts = ['ä.sock', 'proxy.sock'].map((name) =>
    isDirectConnection(encodeURI(`unix:${resolve(name)}`), socket, 'unix:./ä.sock'),
  )
  expect(verdicts).toEqual([true, false])
})
