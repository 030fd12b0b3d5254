/** Calls real agents through clients that are generated from their OpenAPI document. */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { Client } from '../../../src/client/client.ts'
import type { RouteDeclaration } from '../../../src/client/api/route-declaration.ts'
import { routes } from '../../../src/client/api/routes.ts'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { until } from '../../harness/until.ts'
import { GENERATORS, type Driver } from './generated-clients/generators.ts'

const MAX_INT32 = 2 ** 31 - 1
const Submitted = v.object({ ids: v.strictTuple([v.string()]) })

/** The operations that return JSON with the status 200, and need neither a parameter nor a quorum. */
const REPORTS = Object.entries<RouteDeclaration>(routes)
  .filter(([route, { responses }]) => /^GET [^:]+$/.test(route) && !(503 in responses))
  .filter(([, { responses }]) =>
    [responses[200]].flat().every((each) => each && !('media' in each)),
  )
  .map(([, { name }]) => name)
  .filter((name) => !['endpoints', 'ranges', 'databases', 'topKeys', 'latency'].includes(name))

let folder = ''
const agents: Agent[] = []
let healthy: Agent
/** The fencing tokens of an ephemeral ring exceed 32 bits. */
let ephemeral: Agent
/** Changes stay pending here, and reports have findings and advice. */
let withoutQuorum: Agent

async function startAgent(
  name: string,
  settings: Parameters<typeof configurationOf>[0],
): Promise<Agent> {
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0' }
  const agent = await runAgent(configurationOf({ name, ...addresses, ...settings }))
  agents.push(agent)
  return agent
}

const clientOf = (agent: Agent): Client => new Client({ agents: [agent.api] })

async function hasKeyspace(keyspace: string): Promise<boolean> {
  const { keyspaces } = await clientOf(healthy).cluster()
  return keyspaces.some(({ name }) => name === keyspace)
}

/** Holds a lock session open during an action. Generated clients cannot read its stream. */
async function withSession<T>(agent: Agent, action: (session: string) => Promise<T>): Promise<T> {
  const { body } = await fetch(`http://${agent.api}/v1/sessions`, { method: 'POST' })
  let text = ''
  for await (const chunk of assertDefined(body, 'a stream').pipeThrough(new TextDecoderStream())) {
    text += chunk
    const [, session] = /"session":"([^"]+)"/.exec(text) ?? []
    if (session !== undefined) return await action(session)
  }
  throw new Error(`No session: ${text}`)
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-clients-'))
  healthy = await startAgent('n1', { dataDir: join(folder, 'n1'), expect: 1, kv: true })
  ephemeral = await startAgent('n2', { ephemeral: true, expect: 1 })
  const pair = { expect: 2, kv: true }
  withoutQuorum = await startAgent('n3', { dataDir: join(folder, 'n3'), ...pair })
  const seeds = [withoutQuorum.address]
  const voter = await startAgent('n4', { dataDir: join(folder, 'n4'), seeds, ...pair })
  await until(() => agents.every((agent) => (agent.node.status(0).epoch ?? 0) > 0))
  await voter.stop('now')
  await writeFile(join(folder, 'openapi.json'), JSON.stringify(await clientOf(healthy).openApi()))
})

afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  await rm(folder, { recursive: true, force: true })
})

for (const { language, isInstalled, generate } of GENERATORS) {
  const describeIfInstalled = isInstalled ? describe : describe.skip
  describeIfInstalled(`the generated ${language} client`, () => {
    let driver: Driver
    beforeAll(async () => {
      driver = await generate(folder)
    })

    async function call(agent: Agent, ...args: string[]): Promise<unknown> {
      return JSON.parse((await driver([`http://${agent.api}`, ...args])).stdout)
    }

    test('previews and submits a new keyspace, then writes and reads a row in it', async () => {
      expect(await call(healthy, 'create', language, 'dry')).toEqual({ verdict: 'done' })
      expect(await hasKeyspace(language)).toBe(false)
      expect(await call(healthy, 'create', language, 'submit')).toEqual({
        ids: [expect.any(String)],
      })
      await until(() => hasKeyspace(language))
      expect(await call(healthy, 'rows', language, 'fruit/apple', '0.80 €')).toBe('0.80 €')
    })

    test('lists a pending change', async () => {
      const [id] = v.parse(Submitted, await call(withoutQuorum, 'create', language, 'submit')).ids
      const findIntent = async () =>
        (await clientOf(withoutQuorum).moves()).intents.find((each) => each.id === id)
      await until(async () => (await findIntent()) !== undefined)
      const stamp = (await findIntent())?.stamp
      expect(stamp).toBeGreaterThan(MAX_INT32)
      expect(await call(withoutQuorum, 'pending')).toMatchObject({ [id]: stamp })
    })

    test('acquires, lists, explains and releases a lock whose fencing token exceeds 32 bits', async () => {
      const tokens = await withSession(ephemeral, (id) => call(ephemeral, 'lock', language, id))
      const [granted] = v.parse(v.array(v.number()), tokens)
      expect(granted).toBeGreaterThan(MAX_INT32)
      expect(tokens).toEqual([granted, granted, granted])
    })

    test('decodes an error', async () => {
      expect(await call(healthy, 'error', 'n9')).toBe('node.unknown')
    })

    test('decodes the reports of a healthy cluster, and of one without a quorum', async () => {
      await until(async () => {
        const { findings } = await clientOf(withoutQuorum).doctor()
        return findings.some(({ code }) => code === 'ring.frozen')
      })
      expect(REPORTS).toContain('doctor')
      expect(await call(healthy, 'reports', ...REPORTS)).toEqual({})
      expect(await call(withoutQuorum, 'reports', ...REPORTS)).toEqual({})
    })
  })
}
