/**
 * Runs the same request sequences against an agent and a real Consul, and compares the responses.
 * Without `consul` on the PATH, only the agent's half runs.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { assertDefined } from '../../../src/base/assert.ts'
import { sample } from '../../harness/soak.ts'
import { initialPem } from '../security/api/certificates.ts'
import { listen } from '../services/servers.ts'
import {
  consulProgram,
  startAgentPeer,
  startRealConsul,
  type ApiResponse,
  type RunningPeer,
} from './consul-peers.ts'
import { BEHAVIOUR_DIFFERENCES, normalize } from './differences.ts'
import { createCheckHandler, SCENARIOS, type ScenarioContext } from './scenarios.ts'

/** The discard port, which no test can be assigned. */
const CLOSED_PORT = 9

/** In the soak, longer than the default timeout of the agent's own checks. */
const SLOW_RESPONSE_MS = sample(6000, 100)

const service = createServer(createCheckHandler(SLOW_RESPONSE_MS))
const tlsService = createTlsServer(initialPem, createCheckHandler(SLOW_RESPONSE_MS))
let port = 0
let tlsPort = 0
let agent: RunningPeer | undefined
let consul: RunningPeer | undefined

beforeAll(async () => {
  port = await listen(service)
  tlsPort = await listen(tlsService)
  agent = await startAgentPeer()
  if (consulProgram !== null) consul = await startRealConsul(consulProgram)
})

afterAll(async () => {
  await Promise.all([agent?.stop(), consul?.stop()])
  for (const server of [service, tlsService]) server.close().closeAllConnections()
})

/** Runs a sequence on a server without services. Returns its result and the recorded responses. */
async function runSequence(
  server: RunningPeer | undefined,
  run: (context: ScenarioContext) => Promise<unknown>,
) {
  const { peer } = assertDefined(server, 'the server')
  for (const id of Object.keys((await peer.get('agent/services')).body as object))
    await peer.put(`agent/service/deregister/${encodeURIComponent(id)}`)
  const transcript: unknown[] = []
  const record = (path: string, { status, body }: ApiResponse): number => {
    // Error messages are worded differently.
    const isMessage = typeof body === 'string' && status >= 400 && !/^\w+$/.test(body)
    transcript.push({ path, status, body: isMessage ? undefined : normalize(body, path) })
    return status
  }
  const put = async (path: string, body?: unknown): Promise<number> =>
    record(path, await peer.put(path, body))
  const result = await run({
    peer,
    port,
    tlsPort,
    closedPort: CLOSED_PORT,
    put,
    register: async (body, query = '') =>
      expect(await put(`agent/service/register${query}`, body)).toBe(200),
    observe: async (...paths) => {
      for (const path of paths) record(path, await peer.get(path))
    },
  })
  return { result, transcript }
}

const testWithConsul = consulProgram === null ? test.skip : test
const suffix = consulProgram === null ? ' (consul is missing)' : ''

describe.each(SCENARIOS)('$name', (scenario) => {
  let agentTranscript: unknown[] | undefined
  const runOn = async (server: RunningPeer | undefined): Promise<unknown[]> =>
    (await runSequence(server, (context) => scenario.run(context))).transcript

  test('the agent gives the expected results', async () => {
    agentTranscript = await runOn(agent)
  })

  testWithConsul(`Consul gives the same responses${suffix}`, async () => {
    expect(agentTranscript ?? (await runOn(agent))).toEqual(await runOn(consul))
  })
})

describe.each(BEHAVIOUR_DIFFERENCES)('intended difference: $name', (difference) => {
  const runOn = async (server: RunningPeer | undefined): Promise<unknown> =>
    (await runSequence(server, (context) => difference.run(context))).result

  test('in the agent', async () => {
    expect(await runOn(agent)).toEqual(difference.agent)
  })

  testWithConsul(`in Consul${suffix}`, async () => {
    expect(await runOn(consul)).toEqual(difference.consul)
  })
})
