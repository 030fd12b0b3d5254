/** Tests `murmur drain` and `murmur leave` against stub agents. */
import { describe, expect, jest, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCli } from '../../src/cli/run.ts'
import { FakeContext, makeHostId, sendJson, withServer } from './fake-context.ts'

const reasons = [{ code: 'ring.frozen', what: 'the ring would be frozen' }]

/** @param status HTTP status of the safety check; 404 simulates an agent without that route */
async function runWithDrainStatus(
  status: number,
  ...args: readonly string[]
): Promise<{ code: number; out: string; err: string; requests: string[] }> {
  const requests: string[] = []
  const context = new FakeContext()
  let code = -1
  await withServer(
    (request, response) => {
      requests.push(`${request.method ?? ''} ${request.url ?? ''}`)
      response.statusCode = request.method === 'POST' ? 202 : status
      const safety = { safe: status === 200, node: 'n5', reasons: status === 200 ? [] : reasons }
      const error = { code: 'route.unknown', message: 'There is nothing.', next: 'See the routes.' }
      response.end(JSON.stringify(status === 404 && request.method === 'GET' ? { error } : safety))
    },
    async (api) => {
      code = await runCli([...args, '--api', api], context)
    },
  )
  return { code, out: context.out.text, err: context.err.text, requests }
}

test('drain --check reports safety through its exit status and stops nothing', async () => {
  const safeResult = await runWithDrainStatus(200, 'drain', '--check')
  const unsafeResult = await runWithDrainStatus(503, 'drain', '--check')
  expect(safeResult).toMatchObject({ code: 0, out: 'n5 is safe to stop.\n' })
  expect(unsafeResult).toMatchObject({ code: 1, err: expect.stringContaining('would be frozen') })
  expect([...safeResult.requests, ...unsafeResult.requests]).toEqual(Array(2).fill('GET /v1/drain'))
  const json = await runWithDrainStatus(503, 'drain', '--check', '--json')
  expect([json.code, JSON.parse(json.out)]).toMatchObject([1, { safe: false, reasons }])
})

test('drain --check lists the locks that stopping would release', async () => {
  const context = new FakeContext()
  const locks = { count: 3, names: ['backup', 'nightly'] }
  await withServer(
    (_, response) => sendJson(response, { safe: true, node: 'n5', reasons: [], locks }),
    async (api) => {
      expect(await runCli(['drain', '--check', '--api', api], context)).toBe(0)
    },
  )
  expect(context.out.text).toContain('backup, nightly and 1 more')
})

test('drain --wait polls until stopping is safe, and prints the reason for waiting', async () => {
  const context = new FakeContext()
  let requestCount = 0
  const handleRequest = (_: IncomingMessage, response: ServerResponse): void => {
    const safe = ++requestCount === 2
    sendJson(response, { safe, node: 'n5', reasons: safe ? [] : reasons }, safe ? 200 : 503)
  }
  await withServer(handleRequest, async (api) => {
    expect(await runCli(['drain', '--check', '--wait', '60', '--api', api], context)).toBe(0)
    expect([requestCount, context.err.text, context.out.text]).toEqual([
      2,
      'Not safe yet: the ring would be frozen.\n',
      'n5 is safe to stop.\n',
    ])
    expect(await runCli(['drain', '--check', '--wait', '0.01', '--api', api], context)).toBe(1)
    expect(requestCount).toBe(4)
    expect(await runCli(['drain', '--wait', '60', '--api', api], context)).toBe(2)
    expect(requestCount).toBe(4)
  })
})

test.each(['--check', '--if-safe'])(
  'drain %s --wait fails after one request if waiting cannot help',
  async (flag) => {
    const methods: unknown[] = []
    const handleRequest = ({ method }: IncomingMessage, response: ServerResponse): void => {
      methods.push(method)
      sendJson(response, { safe: false, node: 'n5', reasons, alwaysNeeded: true }, 503)
    }
    await withServer(handleRequest, async (api) => {
      expect(await runCli(['drain', flag, '--wait', '2', '--api', api], new FakeContext())).toBe(1)
    })
    expect(methods).toEqual(['GET'])
  },
)

test('drain --wait tolerates one failed request, but fails if the agent stays unreachable', async () => {
  const context = new FakeContext()
  let requestCount = 0
  let dropsLeft = 1
  const handleRequest = (_: IncomingMessage, response: ServerResponse): void => {
    const isBroken = ++requestCount > 1 && dropsLeft-- > 0
    if (isBroken) response.destroy()
    else
      sendJson(
        response,
        { safe: requestCount > 2, node: 'n5', reasons },
        requestCount > 2 ? 200 : 503,
      )
  }
  await withServer(handleRequest, async (api) => {
    expect(await runCli(['drain', '--check', '--wait', '60', '--api', api], context)).toBe(0)
    expect([requestCount, context.out.text]).toEqual([3, 'n5 is safe to stop.\n'])
    requestCount = 0
    dropsLeft = Infinity
    expect(await runCli(['drain', '--check', '--wait', '0.6', '--api', api], context)).toBe(1)
    expect(context.err.text).toContain('Cannot reach an agent')
  })
})

test.each([
  { args: ['--wait', '60'], code: 0, methods: ['GET', 'POST', 'GET', 'POST'] },
  { args: [], code: 1, methods: ['GET', 'POST'] },
])(
  'drain --if-safe $args exits with $code if another node stops between its check and its request',
  async ({ args, code, methods }) => {
    const requests: string[] = []
    const handleRequest = ({ method = '' }: IncomingMessage, response: ServerResponse): void => {
      const error = { code: 'stop.unsafe', message: 'It is not safe.', next: '' }
      if (requests.push(method) === 2) sendJson(response, { error }, 409)
      else sendJson(response, { safe: true, node: 'n5', reasons: [] }, method === 'GET' ? 200 : 202)
    }
    await withServer(handleRequest, async (api) => {
      expect(await runCli(['drain', '--if-safe', ...args, '--api', api], new FakeContext())).toBe(
        code,
      )
    })
    expect(requests).toEqual(methods)
  },
)

test('Ctrl-C during the safety check stops no node', async () => {
  const context = new FakeContext()
  const requests: string[] = []
  const handleRequest = ({ method = '' }: IncomingMessage, response: ServerResponse): void => {
    requests.push(method)
    context.interrupt()
    sendJson(response, { safe: true, node: 'n5', reasons: [] })
  }
  await withServer(handleRequest, async (api) => {
    expect(await runCli(['drain', '--if-safe', '--api', api], context)).toBe(1)
  })
  expect(requests).toEqual(['GET'])
  expect(context.err.text).toBe('murmur: Interrupted. The node was not stopped.\n')
})

test.each(['drain', 'leave'])(
  '%s --if-safe stops nothing if it is unsafe or the agent cannot check',
  async (command) => {
    const post = `POST /v1/${command}?safe=true`
    expect((await runWithDrainStatus(200, command, '--if-safe')).requests).toEqual([
      'GET /v1/drain',
      post,
    ])
    for (const status of [503, 404])
      expect(await runWithDrainStatus(status, command, '--if-safe')).toMatchObject({
        code: 1,
        requests: ['GET /v1/drain'],
      })
  },
)

test.each(['drain', 'leave'])(
  '%s without --if-safe stops the node and prints the consequences',
  async (command) => {
    expect(await runWithDrainStatus(503, command)).toMatchObject({
      code: 0,
      out: expect.stringContaining('until it returns: the ring would be frozen.'),
      requests: [`POST /v1/${command}`],
    })
  },
)

describe('drain or leave with a node name', () => {
  interface TargetNode {
    readonly name?: string
    readonly address?: string
    readonly liveness?: string
    /** The API address that the node advertises. */
    readonly api?: string
    /** The host ID of the agent that responds at that address. */
    readonly hostId?: string
  }

  /**
   * Runs a command against n1 that targets n2.
   * @returns the result and the requests that n2 received
   */
  async function stopOtherNode(
    commandLine: string,
    target: TargetNode = {},
  ): Promise<{ code: number; out: string; err: string; requests: string[] }> {
    const requests: string[] = []
    const context = new FakeContext()
    const {
      liveness = 'up',
      address = '127.0.0.1:7947',
      hostId = makeHostId('2'),
      name = 'n2',
    } = target
    const memberFields = {
      dc: 'dc1',
      rack: 'r1',
      gone: null,
      status: null,
      observers: [],
      generation: 1,
      incarnation: 0,
      phi: null,
    }
    const member = { ...memberFields, version: 1, ring: null, facts: [], self: false }
    let code = -1
    await withServer(
      (request, response) => {
        if (request.url === '/livez') {
          requests.push(`GET /livez, token: ${request.headers.authorization ?? 'none'}`)
          return sendJson(response, { alive: true })
        }
        if (request.url !== '/v1/info') {
          requests.push(`${request.method ?? ''} ${request.url ?? ''}`)
          const status = request.method === 'POST' ? 202 : 200
          return sendJson(response, { safe: true, node: 'n2', reasons: [] }, status)
        }
        const memory = {
          uptime: 1,
          rss: 1,
          heapUsed: 1,
          heapTotal: 1,
          heapLimit: 1,
          health: 0,
          pid: 7,
        }
        const ring = { epoch: null, digest: null, members: { up: 2, suspect: 0, down: 0 } }
        const build = { version: '0.12.0', commit: null, featureLevel: 14 }
        const rest = {
          ...memory,
          ...ring,
          tokens: 1,
          build,
          ownKeys: false,
          gossipActive: true,
          release: '1',
          address,
        }
        sendJson(response, { ...memberFields, ...rest, hostId, name: 'n2', cluster: 'demo' })
      },
      (n2Api) =>
        withServer(
          (request, response) => {
            const api = target.api ?? n2Api
            const fact = { key: 'apiAddress', version: 1, size: api.length, text: api }
            const n1 = { ...member, hostId: makeHostId('1'), name: 'n1', address: '127.0.0.1:7946' }
            const n2 = {
              ...member,
              hostId: makeHostId('2'),
              name,
              address,
              liveness,
              facts: [fact],
            }
            const members = [{ ...n1, liveness: 'up', self: true }, n2]
            if (request.url === '/v1/gossip')
              return sendJson(response, { phiThreshold: 8, members })
            if (request.url !== '/v1/explain/n2')
              return sendJson(response, { asked: 'n1 itself' }, 500)
            const explanation = {
              node: 'n2',
              hostId: makeHostId('2'),
              verdict: 'up',
              since: null,
              evidence: [],
            }
            sendJson(response, explanation)
          },
          async (n1Api) => {
            code = await runCli([...commandLine.split(' '), '--api', n1Api], context)
          },
        ),
    )
    return { code, out: context.out.text, err: context.err.text, requests }
  }

  test('stops the named node, not the contacted one', async () => {
    expect(await stopOtherNode('leave n2')).toMatchObject({ code: 0, requests: ['POST /v1/leave'] })
    expect(await stopOtherNode('drain n2')).toMatchObject({ code: 0, requests: ['POST /v1/drain'] })
    const check = await stopOtherNode('drain --check n2')
    expect(check).toMatchObject({
      code: 0,
      out: 'n2 is safe to stop.\n',
      requests: ['GET /v1/drain'],
    })
  })

  test('sends the API token only after the node has responded to plain HTTP without one', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'murmur-stopping-'))
    writeFileSync(join(folder, 'token'), 'secret')
    const env = jest.replaceProperty(process, 'env', {
      ...process.env,
      MURMUR_TOKEN_FILE: join(folder, 'token'),
    })
    try {
      const { requests } = await stopOtherNode('leave n2')
      expect(requests).toEqual(['GET /livez, token: none', 'POST /v1/leave'])
    } finally {
      env.restore()
      rmSync(folder, { recursive: true })
    }
  })

  test.each(['drain --if-safe', 'leave --if-safe --wait 60', 'drain --check --wait 60'])(
    "keeps the safety flags in the command suggested for the node's host: %s",
    async (commandLine) => {
      const { err } = await stopOtherNode(`${commandLine} n2`, { address: '10.0.0.2:7946' })
      expect(err).toContain(
        `Run \`murmur ${commandLine}\` on its host, or \`murmur ${commandLine} --api HOST`,
      )
    },
  )

  test.each([
    ['is down', { liveness: 'down' }, 'n2 is not running'],
    [
      'is down and has a space in its name',
      { liveness: 'down', name: 'my db' },
      "`murmur explain 'my db' --api ",
    ],
    ['advertises no API address', { api: '' }, 'Run `murmur leave` on its host, or'],
    ['has a loopback-only API', { address: '10.0.0.2:7946' }, 'only on loopback'],
    ['has a different host ID by now', { hostId: makeHostId('3') }, 'Nothing was done'],
  ])('stops nothing and suggests a next step if the node %s', async (_, target, expected) => {
    const { code, err, requests } = await stopOtherNode('leave n2', target)
    expect({ code, requests }).toEqual({ code: 1, requests: [] })
    expect(err).toContain(expected)
    expect(err.trimEnd().split('\n')).toHaveLength(1)
  })
})

test('drain --wait pauses longer after a check that took long', async () => {
  const now = performance.now.bind(performance)
  let requestCount = 0
  // The first check takes ten seconds, which leaves time for more than one of the usual pauses.
  const clock = jest
    .spyOn(performance, 'now')
    .mockImplementation(() => now() + (requestCount > 0 ? 10_000 : 0))
  const handleRequest = (_: IncomingMessage, response: ServerResponse): void => {
    requestCount++
    sendJson(response, { safe: false, node: 'n5', reasons }, 503)
  }
  await withServer(handleRequest, async (api) => {
    const args = ['drain', '--check', '--wait', '10.7', '--api', api]
    expect(await runCli(args, new FakeContext())).toBe(1)
  }).finally(() => clock.mockRestore())
  expect(requestCount).toBe(2)
})
