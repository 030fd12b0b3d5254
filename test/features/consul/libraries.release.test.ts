/**
 * Tests how Patroni's Consul client interprets each error response. Uses Debian's python3-consul.
 * To test py-consul instead, run `pip install --target FOLDER py-consul` and set
 * `PYTHONPATH=FOLDER`.
 */
import { expect, test } from '@jest/globals'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { promisify } from 'node:util'
import { findMissingProgram } from '../../../examples/postgresql/hosts.js'
import { createErrorBody } from '../../../src/agent/api/error-response.ts'

/** The interpreter that Debian's Patroni uses, regardless of PATH. */
const PYTHON = '/usr/bin/python3'
const SCRIPT = 'test/features/consul/library.py'

const ERROR_BODY = JSON.stringify(
  createErrorBody('api.closed', 'This agent stops.', 'Ask another.'),
)
const STATUSES = [400, 401, 403, 404, 408, 413, 415, 500, 501, 503]

/**
 * The failures that the Consul listener can produce: these statuses, no response and a truncated
 * response. It uses 404 only for a missing key or session.
 */
const POSSIBLE_FAILURES = ['400', '401', '403', '500', '501', 'nothing', 'half']

const cannedResponses = new Map([
  ...STATUSES.map((status): [string, string] => [
    String(status),
    formatResponse(status, ERROR_BODY),
  ]),
  ['nothing', ''],
  ['half', formatResponse(200, 'true').slice(0, -1)],
])

function formatResponse(status: number, body: string): string {
  return `HTTP/1.1 ${status} Said\r\ncontent-length: ${body.length}\r\n\r\n${body}`
}

/** Returns Patroni's outcome for each kind of request and each canned response. */
async function collectPatroniOutcomes(): Promise<
  Readonly<Record<string, Readonly<Record<string, string>>>>
> {
  const ports: string[] = []
  const servers = [...cannedResponses.values()].map((output) =>
    createServer((socket: Socket) => {
      socket.on('error', () => undefined).once('data', () => socket.end(output))
    }),
  )
  for (const server of servers) {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const address = server.address()
    ports.push(String(typeof address === 'object' ? address?.port : address))
  }
  const { stdout } = await promisify(execFile)(PYTHON, [SCRIPT, ...ports])
  for (const server of servers) server.close()
  const output = JSON.parse(stdout) as Readonly<Record<string, readonly string[]>>
  return Object.fromEntries(
    Object.entries(output).map(([request, outcomes]) => [
      request,
      Object.fromEntries([...cannedResponses.keys()].map((name, at) => [name, outcomes[at] ?? ''])),
    ]),
  )
}

const testWithPatroni = findMissingProgram() === '' ? test : test.skip

testWithPatroni(
  'Patroni never mistakes an error from the Consul listener for a result',
  async () => {
    const table = await collectPatroniOutcomes()
    expect(Object.keys(table)).toHaveLength(9)
    for (const [request, outcomes] of Object.entries(table)) {
      const actual = POSSIBLE_FAILURES.map((name) => `${request}, ${name}: ${outcomes[name] ?? ''}`)
      expect(actual).toEqual(
        POSSIBLE_FAILURES.map((name) => {
          const isRetried = ['500', 'nothing', 'half'].includes(name)
          return `${request}, ${name}: ${isRetried ? 'asks again' : 'refused'}`
        }),
      )
    }
    // For a write, 404 must only ever mean that the session has expired.
    expect(table['renew']?.['404']).toBe('NotFound')
    // The listener never sends 408, 413 or 415, because python3-consul returns their body, which
    // Patroni treats as success.
    const acquired = ['408', '413', '415'].map((name) => table['acquire']?.[name])
    if (process.env['PYTHONPATH'] === undefined)
      expect(acquired).toEqual(acquired.map(() => ERROR_BODY))
  },
)
