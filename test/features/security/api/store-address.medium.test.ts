/** The address of an external store may contain credentials, which only other stores need. */
import { expect, test } from '@jest/globals'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { redactStoreAddress } from '../../../../src/base/store-status.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { Client } from '../../../../src/client/client.ts'
import { routes } from '../../../../src/client/api/routes.ts'
import { createGrant } from '../../../../src/features/security/api/grants.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'

const PASSWORD = 'hunter2'
const ADDRESS = `http://store:${PASSWORD}@127.0.0.1:9001/peer?s=${PASSWORD}`
const SHOWN_ADDRESS = 'http://127.0.0.1:9001/peer'

const { base, start } = setUpAgentFixture({
  api: '127.0.0.1:0',
  externalData: true,
  proposerDelay: 100,
})

test.each([
  [ADDRESS, SHOWN_ADDRESS],
  ['grpc://user:p@ss/word@host:9000', 'grpc://host:9000'],
  ['user:password@host:9000', 'host:9000'],
  ['host:9000?key', 'host:9000'],
  [`host:9000/murmur_${'A'.repeat(43)}`, 'host:9000/murmur_[redacted]'],
  ['[::1]:9000', '[::1]:9000'],
  ['store@host', 'store@host'],
])('the store address %s is shown as %s', (address, shown) => {
  expect(redactStoreAddress(address)).toBe(shown)
})

/** Starts a ring of one node, whose store has reported `ADDRESS`. */
async function startWithAddress(settings: object, token?: string, operatorToken?: string) {
  const agent = await start('n1', { expect: 1, ...settings })
  const client = new Client({ agents: agent.api, token })
  await until(async () => (await client.moves()).epoch !== null)
  const operator = new Client({ agents: agent.api, token: operatorToken })
  await operator.change({ kind: 'create', keyspace: 'shop', replication: { dc1: 1 } })
  await until(async () => (await client.moves()).epoch === 2)
  await client.reportStoreEpoch(2, { id: 'a', address: ADDRESS })
  await until(async () => (await client.ranges('shop')).writers?.[0]?.store?.address === ADDRESS)
  return agent
}

test('no route shows the credentials in the address of a store to the role read', async () => {
  const tokensFile = join(base, 'tokens')
  const reader = createGrant('reader', 'read')
  const admin = createGrant('admin', 'rows,operate')
  writeFileSync(tokensFile, `${reader.line}\n${admin.line}\n`)
  const agent = await startWithAddress({ tokensFile }, admin.token, admin.token)
  const bodies = new Map<string, string>()
  for (const [route, declared] of Object.entries(routes)) {
    if (!route.startsWith('GET ')) continue
    const parameters = Object.entries({ keyspace: 'shop', key: 'apple' }).filter(
      ([name]) => 'query' in declared && name in declared.query,
    )
    const path = route.slice('GET '.length).replace(/:\w+/g, 'n1')
    const url = `http://${agent.api}${path}?${new URLSearchParams(parameters).toString()}`
    const response = await fetch(url, { headers: { authorization: `Bearer ${reader.token}` } })
    if (response.headers.get('content-type')?.includes('event-stream'))
      await response.body?.cancel()
    else bodies.set(path, (await response.text()).replace(/(?<="base64": ?")[^"]+/g, atob))
  }
  const findPaths = (text: string) =>
    [...bodies.keys()].filter((p) => bodies.get(p)?.includes(text))
  expect(findPaths(PASSWORD)).toEqual([])
  expect(findPaths(SHOWN_ADDRESS)).toEqual(
    expect.arrayContaining(['/v1/status', '/v1/ranges', '/v1/endpoints', '/v1/gossip']),
  )
})

test('no command prints the credentials in the address of a store', async () => {
  const agent = await startWithAddress({})
  for (const command of ['status', 'describering shop', 'endpoints shop apple']) {
    const context = new FakeContext()
    await runCli([...command.split(' '), '--json', '--api', agent.api], context)
    expect(context.out.text).toContain(SHOWN_ADDRESS)
    expect(context.out.text).not.toContain(PASSWORD)
  }
})
