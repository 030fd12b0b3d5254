/** Tests the local token with a host name that leads to two servers. Only Linux has 127.0.0.2. */
import { expect, jest, test } from '@jest/globals'
import dns from 'node:dns'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { runCli } from '../../../../src/cli/run.ts'
import { createGrant } from '../../../../src/features/security/api/grants.ts'
import { setUpAgentFixture } from '../../../agent/agent-fixture.ts'
import { FakeContext, sendJson } from '../../../cli/fake-context.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip
const { base, start } = setUpAgentFixture({ api: '127.0.0.1:0' })

/** Makes every name resolve to these addresses, for the rest of this file. */
function resolveNamesTo(...hosts: string[]): void {
  const addresses = hosts.map((address) => ({ address, family: 4 }))
  const lookup = (_: string, __: object, callback: (error: null, all: unknown) => void): void =>
    callback(null, addresses)
  jest.spyOn(dns, 'lookup').mockImplementation(lookup as never)
  jest.spyOn(dns.promises, 'lookup').mockResolvedValue(addresses as never)
  syncBuiltinESMExports()
}

testOnLinux(
  'the local token goes only to the agent if its name leads to another server first',
  async () => {
    const tokensFile = join(base, 'tokens')
    await writeFile(tokensFile, `${createGrant('reader', 'read').line}\n`)
    const agent = await start('n1', { tokensFile })
    await agent.ready
    const { port } = new URL(`http://${agent.api}`)
    const localTokenFile = join(base, 'n1', 'local-token.json')
    const received = new Set<unknown>()
    const other = createServer((request, response) => {
      received.add(request.headers.authorization)
      sendJson(response, { error: { code: 'token.missing', message: 'No.' }, localTokenFile }, 401)
    })
    await once(other.listen(Number(port), '127.0.0.2'), 'listening')
    resolveNamesTo('127.0.0.2', '127.0.0.1')
    const running = runCli(['drain', '--check', '--api', `localhost:${port}`], new FakeContext())
    const exitCode = await running.finally(() => other.close())
    expect({ exitCode, received: [...received] }).toEqual({ exitCode: 0, received: [undefined] })
  },
)
