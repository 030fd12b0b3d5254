/** Tests the responses to requests that the HTTP parser rejects. */
import { expect, test } from '@jest/globals'
import { createServer } from 'node:http'
import { PassThrough } from 'node:stream'
import { ConnectionGate } from '../../../src/agent/api/connection-gate.js'

test.each([
  ['ERR_HTTP_REQUEST_TIMEOUT', false, /^HTTP\/1.1 408 .*"request\.unreadable"/s],
  ['ERR_HTTP_REQUEST_TIMEOUT', true, /^$/],
  ['HPE_HEADER_OVERFLOW', true, /^HTTP\/1.1 400 .*"request\.too-long".* \d+ bytes/s],
  ['HPE_INVALID_METHOD', false, /^HTTP\/1.1 400 .*"request\.unreadable"/s],
])(
  'the client error %s gets the expected response (closesSilently: %s)',
  async (code, closesSilently, answer) => {
    const server = createServer()
    new ConnectionGate(server, () => undefined, { closesSilently })
    const socket = new PassThrough({ encoding: 'utf8' })
    server.emit('clientError', Object.assign(new Error(code), { code }), socket)
    expect((await socket.toArray()).join('')).toMatch(answer)
  },
)
