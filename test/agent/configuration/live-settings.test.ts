/** Tests changing the settings of a running agent. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { openLog } from '../../../src/agent/events/agent-log.ts'
import { runCli as run } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { until } from '../../harness/until.ts'

let base = ''
let agent: Agent
let logged = ''

beforeAll(async () => {
  base = mkdtempSync(join(tmpdir(), 'murmur-live-'))
  const out = new Writable({
    write: (text: Buffer, _, done) => {
      logged += text.toString()
      done()
    },
  })
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, 'n1') }
  const log = openLog({ format: 'text', level: 'info', out, err: out })
  agent = await runAgent(configurationOf({ name: 'n1', ...addresses }), { log })
  await agent.ready
})

afterAll(async () => {
  await agent.stop('now')
  rmSync(base, { recursive: true, force: true })
})

async function runCli(line: string): Promise<string> {
  const context = new FakeContext()
  context.env = { MURMUR_API: agent.api }
  await run(line.split(' '), context)
  return context.out.text + context.err.text
}

test('logLevel debug logs requests with their IDs until the setting is reset', async () => {
  const sendRequest = (id: string) =>
    fetch(`http://${agent.api}/livez`, { headers: { 'x-request-id': id } })
  await sendRequest('not-logged')
  expect(await runCli('config set log-level debug --node n1')).toBe(
    'logLevel on n1 is debug until the agent restarts.\n',
  )
  expect((await sendRequest('custom-id')).headers.get('x-request-id')).toBe('custom-id')
  expect((await sendRequest('no id')).headers.get('x-request-id')).toMatch(/^[0-9a-f]{16}$/)
  await until(
    () => /debug Request custom-id: GET \/livez, 200 after \d+ ms/.test(logged),
    'the line',
  )
  expect(await runCli('config reset logLevel --node n1')).toBe(
    'logLevel on n1 is info again, its value at startup.\n',
  )
  await sendRequest('not-logged')
  expect(logged).not.toContain('not-logged')
})

test('an invalid setting or value is rejected with the valid choices', async () => {
  expect(await runCli('config set logLevel loud --node n1')).toContain('one of error, warn, info')
  expect(await runCli('config set streamThroughput 5 --node n1')).toContain('only logLevel')
  expect(await runCli('config set streamThroughput 5')).toContain('--node NODE')
  expect(await runCli('config get --node n1')).toContain('logLevel is info (one of')
})
