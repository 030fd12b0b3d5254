/** Tests the responses to requests that the HTTP parser rejects. */
import { expect, test } from '@jest/globals'
import { createServer } from 'node:http'
import { PassThrough } from 'node:stream'
import { ConnectionGate } from '../../../src/agent/api/connection-gate.ts'

test.each([
  {
    code: 'ERR_HTTP_REQUEST_TIMEOUT',
    closesSilently: false,
    expected: /^HTTP\/1.1 408 .*"request\.unreadable"/s,
  },
  { code: 'ERR_HTTP_REQUEST_TIMEOUT', closesSilently: true, expected: /^$/ },
  {
    code: 'HPE_HEADER_OVERFLOW',
    closesSilently: true,
    expected: /^HTTP\/1.1 400 .*"request\.too-long".* \d+ bytes/s,
  },
  {
    code: 'HPE_INVALID_METHOD',
    closesSilently: false,
    expected: /^HTTP\/1.1 400 .*"request\.unreadable"/s,
  },
])(
  'the client error $code gets the expected response (closesSilently: $closesSilently)',
  async ({ code, closesSilently, expected }) => {
    const server = createServer()
    new ConnectionGate(server, () => undefined, { closesSilently })
    const socket = new PassThrough({ encoding: 'utf8' })
    server.emit('clientError', Object.assign(new Error(code), { code }), socket)
    expect((await socket.toArray()).join('')).toMatch(expected)
  },
)
