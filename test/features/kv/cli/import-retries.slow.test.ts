/** Tests the retries of `kv import` and `snapshot restore` against the rows of a real agent. */
import { expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { runCli } from '../../../../src/cli/run.ts'
import { Client } from '../../../../src/client/index.ts'
import type { Agent } from '../../../../src/compose/agent.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { until } from '../../../harness/until.ts'
import { FakeContext, sendJson, withServer } from '../../../cli/fake-context.ts'

const KEYS = ['a', 'b', 'c']
const CLOCK_ERROR_MS = 600_000
const { base, start } = setUpAgentFixture({ api: '127.0.0.1:0', expect: 1, kv: true })

/** Handles the first batch of writes. `forward` sends it to the agent and returns the response. */
type Interference = (response: ServerResponse, forward: () => Promise<string>) => Promise<void>

async function startAgent(): Promise<{ agent: Agent; client: Client }> {
  const agent = await start('n1')
  const client = new Client({ agents: agent.api })
  const getEpoch = (): number => agent.node.status(0).epoch ?? 0
  await until(() => getEpoch() > 0)
  if (getEpoch() === 1)
    await client.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 1 } })
  await until(async () => (await fetch(`http://${agent.api}/v1/kv/shop/none`)).ok)
  return { agent, client }
}

function writeImportFile(): string[] {
  const file = join(base, 'rows.csv')
  writeFileSync(file, KEYS.map((key) => `${key},new\n`).join(''))
  return ['kv', 'import', 'shop', file, '--no-header']
}

async function saveSnapshot(agent: Agent, client: Client): Promise<string[]> {
  const file = join(base, 'rows.snapshot')
  for (const key of KEYS) await client.put('shop', key, 'new')
  expect(await runCli(['snapshot', 'save', file, '--api', agent.api], new FakeContext())).toBe(0)
  return ['snapshot', 'restore', file]
}

/** Runs a command through a proxy that interferes once, and requires it to succeed. */
async function runThroughProxy(
  agent: Agent,
  args: string[],
  interfere: Interference,
): Promise<void> {
  let batches = 0
  await withServer(
    (request, response) =>
      void text(request).then(async (body) => {
        const { method = 'GET', url = '' } = request
        const headers = { 'content-type': 'application/json' }
        const forward = async (): Promise<string> => {
          const reply = await fetch(`http://${agent.api}${url}`, {
            method,
            headers,
            body: body || null,
          })
          return reply.text()
        }
        if (body.startsWith('{"put"') && batches++ === 0) await interfere(response, forward)
        else response.end(await forward())
      }),
    async (api) => {
      const context = new FakeContext()
      const code = await runCli([...args, '--api', api], context)
      expect({ code, err: code === 0 ? '' : context.err.text }).toEqual({ code: 0, err: '' })
    },
  )
  expect(batches).toBeGreaterThan(1)
}

async function readValues(client: Client): Promise<(string | null)[]> {
  return Promise.all(KEYS.map(async (key) => (await client.get('shop', key)).value))
}

test.each([
  ['kv import', writeImportFile],
  ['snapshot restore', saveSnapshot],
])(
  '%s overwrites rows with future timestamps, also after a broken connection',
  async (_, prepare) => {
    const before = await startAgent()
    const args = await prepare(before.agent, before.client)
    // The first key is left out, because the loader reads it and the agent's clock might follow.
    const stamp = `${Date.now() + CLOCK_ERROR_MS}.0`
    for (const key of KEYS.slice(1)) {
      const url = `http://${before.agent.api}/v1/kv/shop/${key}?stamp=${stamp}`
      expect((await fetch(url, { method: 'PUT', body: 'old' })).status).toBe(200)
    }
    // After a restart, the agent's clock is behind those rows.
    await before.agent.stop('now')
    const { agent, client } = await startAgent()
    await runThroughProxy(agent, args, (response) => Promise.resolve(void response.destroy()))
    expect(await readValues(client)).toEqual(['new', 'new', 'new'])
  },
)

test('kv import does not undo a later write when it retries a row that timed out', async () => {
  const { agent, client } = await startAgent()
  await runThroughProxy(agent, writeImportFile(), async (response, forward) => {
    const { results } = JSON.parse(await forward()) as { results: { stamp: string }[] }
    await client.put('shop', 'b', 'later')
    const errors = results.map(({ stamp }) => ({
      error: { code: 'kv.timeout', message: '', stamp },
    }))
    sendJson(response, { results: errors })
  })
  expect(await readValues(client)).toEqual(['new', 'later', 'new'])
})
