/** Tests `murmur health` and `murmur doctor --exit-code` against stub agents. */
import { describe, expect, test } from '@jest/globals'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { runCli } from '../../src/cli/run.ts'
import {
  clusterStatus,
  FakeContext,
  makeHostId,
  sendJson,
  nodeStatus,
  withServer,
} from './fake-context.ts'
import { HEALTHY_DOCTOR } from './idle-responses.ts'

async function runCommand(words: string): Promise<{ code: number; out: string; err: string }> {
  const context = new FakeContext()
  const code = await runCli(words.split(' '), context)
  return { code, out: context.out.text, err: context.err.text }
}

const READY = { ready: true, reasons: [] }
const NOT_READY = { ready: false, reasons: [{ code: 'seed.silent', message: 'A seed is silent.' }] }

/**
 * Returns a request handler for an agent that knows these members and reports the given readiness.
 */
function createStubAgent(nodes: readonly Member[], ready: typeof READY | typeof NOT_READY) {
  return (request: IncomingMessage, response: ServerResponse): void => {
    switch (request.url) {
      case '/readyz':
        return sendJson(response, ready, ready.ready ? 200 : 503)
      case '/v1/status':
        return sendJson(response, clusterStatus(nodes.map(({ node }) => node)))
      case '/v1/gossip': {
        const members = nodes.map(({ node, api, self }) => {
          const facts = [{ key: 'apiAddress', version: 1, size: 9, text: api }]
          return {
            ...node,
            gone: null,
            status: null,
            observers: [],
            version: 1,
            ring: null,
            facts,
            self: self === true,
          }
        })
        return sendJson(response, { phiThreshold: 8, members })
      }
      default:
        return sendJson(response, {}, 404)
    }
  }
}

interface Member {
  readonly node: ReturnType<typeof nodeStatus>
  readonly api: string
  readonly self?: true
}

/**
 * Runs `health --all` against n1.
 * @param extraMembers members in addition to n1 and n2, which are both reachable
 */
async function runHealthAll(
  n2Readiness: typeof READY | typeof NOT_READY,
  extraMembers: readonly Member[] = [],
  flags = '',
): ReturnType<typeof runCommand> {
  let result = { code: -1, out: '', err: '' }
  await withServer(createStubAgent([], n2Readiness), async (n2Api) => {
    const nodes: Member[] = [
      { node: nodeStatus(2), api: n2Api },
      { node: nodeStatus(1), api: '', self: true },
      ...extraMembers,
    ]
    await withServer(createStubAgent(nodes, READY), async (n1Api) => {
      result = await runCommand(`health --all --api ${n1Api}${flags}`)
      result.out = result.out.replaceAll(n1Api, 'ONE').replaceAll(n2Api, 'TWO')
    })
  })
  return result
}

describe('health --all', () => {
  test('prints one sorted line per agent and exits with 0 if all are ready', async () => {
    const { code, out, err } = await runHealthAll(READY)
    expect({ code, err }).toEqual({ code: 0, err: '' })
    expect(out).toBe('n1  ONE  healthy  0 ms\nn2  TWO  healthy  0 ms\n')
  })

  test('exits with 1 and names the agents that are not ready, down or unreachable', async () => {
    const extraMembers = [
      { node: nodeStatus(3, { liveness: 'down' }), api: '127.0.0.1:2' },
      { node: nodeStatus(4), api: '127.0.0.1:2' },
    ] as const
    const { code, out, err } = await runHealthAll(NOT_READY, extraMembers)
    expect(code).toBe(1)
    expect(out).toMatch(/^n2 +TWO +unhealthy +A seed is silent\.$/m)
    expect(out).toMatch(/^n3 +- +unhealthy +down$/m)
    expect(out).toMatch(/^n4 +127\.0\.0\.1:2 +unhealthy +Cannot reach an agent/m)
    expect(err).toContain('3 of 4 agents not healthy (n2, n3, n4)')
  })

  test("does not call an agent healthy whose API listens only on its host's loopback", async () => {
    const remoteMember = {
      node: nodeStatus(3, { address: '10.0.0.3:7946' }),
      api: '127.0.0.1:7980',
    }
    const { code, out } = await runHealthAll(READY, [remoteMember], ' --json')
    expect(code).toBe(1)
    const [, , third] = JSON.parse(out) as unknown[]
    const says = expect.stringMatching(/^up according to gossip; .* only on loopback/)
    expect(third).toMatchObject({
      name: 'n3',
      hostId: makeHostId('3'),
      api: null,
      healthy: false,
      says,
    })
    expect((await runHealthAll(READY, [remoteMember])).out).toMatch(/^n3 +- +unknown /m)
  })
})

test('health works without a token against an agent that requires one', async () => {
  const missing = { code: 'token.missing', message: 'A token is missing.', next: 'Show one.' }
  const requireToken = (request: IncomingMessage, response: ServerResponse): void =>
    request.url === '/readyz'
      ? sendJson(response, READY)
      : sendJson(response, { error: missing }, 401)
  await withServer(requireToken, async (api) => {
    const { code, out } = await runCommand(`health --api ${api}`)
    expect([code, out]).toEqual([0, `${api}  ${api}  healthy  0 ms\n`])
  })
})

test('health fails for an agent that is ready but serves no rows', async () => {
  const warnings = [{ code: 'rows.unconfirmed', message: 'No rows.' }]
  const readiness = { ...READY, warnings }
  const { code, out } = await runHealthAll(readiness, [], ' --json')
  expect(code).toBe(1)
  expect(JSON.parse(out)).toMatchObject([{ healthy: true }, { healthy: false, says: 'No rows.' }])
})

describe('health --wait', () => {
  type Answer = (response: ServerResponse) => void
  const hangUp: Answer = (response) => void response.destroy()
  const reject = (code: string, status: number): Answer => {
    return (response) => sendJson(response, { error: { code, message: 'No.', next: '' } }, status)
  }
  const report = (readiness: typeof READY | typeof NOT_READY): Answer => {
    return (response) =>
      response.req.url === '/readyz'
        ? sendJson(response, readiness, readiness.ready ? 200 : 503)
        : reject('token.missing', 401)(response)
  }

  /** Runs the command against an agent that gives one answer for each check, and repeats the last. */
  async function runAgainst(answers: readonly Answer[], flags: string) {
    let checks = 0
    let result = { code: -1, out: '', err: '' }
    await withServer(
      (request, response) => {
        if (request.url === '/v1/info') checks += 1
        answers[Math.min(checks, answers.length) - 1]?.(response)
      },
      async (api) => void (result = await runCommand(`health --api ${api} --json ${flags}`)),
    )
    return { ...result, checks }
  }

  test('outlasts an agent that does not respond and then is not ready, and prints only the last result', async () => {
    const { code, out, err, checks } = await runAgainst(
      [hangUp, report(NOT_READY), report(NOT_READY), report(READY)],
      '--wait 600',
    )
    expect({ code, checks }).toEqual({ code: 0, checks: 4 })
    expect(JSON.parse(out)).toMatchObject([{ healthy: true }])
    expect(err.split('A seed is silent.')).toHaveLength(2)
  })

  test('checks once more when the time is up, and exits with 1', async () => {
    const { code, out, checks } = await runAgainst([report(NOT_READY)], '--wait 0.01')
    expect({ code, checks }).toEqual({ code: 1, checks: 2 })
    expect(JSON.parse(out)).toMatchObject([{ healthy: false }])
    expect(await runAgainst([hangUp], '--wait 0.01')).toMatchObject({ code: 1, out: '' })
  })

  test('fails immediately if the agent rejects the request', async () => {
    const result = await runAgainst([reject('request.host', 403)], '--wait 600')
    expect(result).toMatchObject({ code: 1, checks: 1 })
  })

  test('rejects a value that is no time', async () => {
    expect(await runAgainst([report(READY)], '--wait soon')).toMatchObject({ code: 2, checks: 0 })
  })
})

describe('doctor --exit-code', () => {
  const finding = { code: 'ring.frozen', what: 'the ring is frozen', next: 'Bring nodes back.' }

  test.each([
    { grave: true, flag: '', code: 0 },
    { grave: true, flag: ' --exit-code', code: 1 },
    { grave: false, flag: ' --exit-code', code: 0 },
  ])('with critical=$grave and flags "$flag" exits with $code', async ({ grave, flag, code }) => {
    await withServer(
      (_, response) =>
        sendJson(response, { ...HEALTHY_DOCTOR, well: !grave, findings: [{ ...finding, grave }] }),
      async (api) => {
        const result = await runCommand(`doctor --api ${api}${flag}`)
        expect(result).toMatchObject({ code, err: '' })
        expect(result.out).toContain('the ring is frozen')
      },
    )
  })
})
