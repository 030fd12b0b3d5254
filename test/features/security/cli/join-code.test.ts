/** Tests `murmur cluster join-token` against a stub agent whose keyring file is on this host. */
import { afterAll, expect, test } from '@jest/globals'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openKeyring } from '../../../../src/agent/disk/keyring-file.ts'
import { formatKeyLabel } from '../../../../src/agent/keys/keyring.ts'
import { runCli } from '../../../../src/cli/run.ts'
import {
  agentInfo,
  clusterStatus,
  FakeContext,
  makeHostId,
  sendJson,
  nodeStatus,
  withServer,
} from '../../../cli/fake-context.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-code-'))
afterAll(() => rmSync(folder, { recursive: true }))

interface StubOptions {
  /** Whether the agents manage the keyring themselves. */
  readonly ownKeys?: boolean
  readonly hasKeys?: boolean
  /** The encryption mode. */
  readonly mode?: string
}

/**
 * Creates a keyring file.
 * @returns the request handler of an agent that uses it
 */
async function createStubAgent(
  keyring: string,
  { ownKeys = true, hasKeys = true, mode = 'require' }: StubOptions = {},
) {
  expect(await runCli(['key', 'new', keyring], new FakeContext())).toBe(0)
  const text = `${mode} ${formatKeyLabel((await openKeyring(keyring)).keys[0])}`
  const member = {
    ...{ hostId: makeHostId('1'), name: 'n1', address: '10.0.0.1:7946', dc: 'dc1', rack: 'r1' },
    ...{ liveness: 'up', gone: null, generation: 1, incarnation: 0, phi: null, version: 1 },
    ...{ status: null, observers: [] },
    ...{ ring: null, self: true },
    facts: [
      { key: 'encryption', version: 1, size: text.length, text },
      { key: 'keeps', version: 2, size: 2, text: 'kv' },
    ],
  }
  const responses: Readonly<Record<string, unknown>> = {
    '/v1/info': {
      ...agentInfo({ keyring: hasKeys ? keyring : null, address: member.address }),
      ownKeys,
    },
    '/v1/gossip': { phiThreshold: 8, members: [member] },
    '/v1/status': clusterStatus([nodeStatus(1)]),
  }
  return ({ url = '' }: IncomingMessage, response: ServerResponse): void =>
    sendJson(response, responses[url])
}

test.each([
  [true, 'Rotating the cluster key'],
  [false, 'The old join token still works'],
])(
  '--exchange reports whether the agents rotate the key themselves (agent-managed keys: %s)',
  async (ownKeys, expected) => {
    await withServer(
      await createStubAgent(join(folder, String(ownKeys)), { ownKeys }),
      async (api) => {
        const context = new FakeContext()
        expect(await runCli(['cluster', 'join-token', '--exchange', '--api', api], context)).toBe(0)
        expect(context.out.text + context.err.text).toMatch(new RegExp(`^${expected}`))
        expect(context.out.text + context.err.text).not.toMatch(/`murmur [a-z ]+`/)
      },
    )
  },
)

test.each([
  [true, /murmur agent --join \S+ --kv\n/],
  [false, '`murmur agent --seeds 10.0.0.1:7946 --bind 0.0.0.0:7946 --cluster demo --kv`'],
])(
  'the printed command for new hosts has all required flags (keyring: %s)',
  async (hasKeys, line) => {
    await withServer(
      await createStubAgent(join(folder, `line-${hasKeys}`), { ownKeys: true, hasKeys }),
      async (api) => {
        const context = new FakeContext()
        await runCli(['cluster', 'join-token', '--api', api], context)
        expect(context.out.text + context.err.text).toMatch(line)
      },
    )
  },
)

test('the printed command includes --encryption accept while the cluster is in that mode', async () => {
  await withServer(
    await createStubAgent(join(folder, 'accept'), { ownKeys: true, mode: 'accept' }),
    async (api) => {
      const context = new FakeContext()
      await runCli(['cluster', 'join-token', '--api', api], context)
      expect(context.out.text).toMatch(/murmur agent --join \S+ --encryption accept --kv\n/)
    },
  )
})

test('--json prints JSON, with a null code after --exchange', async () => {
  const keyring = join(folder, 'keyring')
  await withServer(await createStubAgent(keyring), async (api) => {
    const fetchToken = async (...flags: readonly string[]): Promise<unknown> => {
      const context = new FakeContext()
      const status = await runCli(
        ['cluster', 'join-token', '--json', '--api', api, ...flags],
        context,
      )
      expect([status, context.err.text]).toEqual([0, ''])
      return JSON.parse(context.out.text)
    }
    const commonFields = { cluster: 'demo', seeds: ['10.0.0.1:7946'] }
    expect(await fetchToken()).toEqual({
      code: expect.stringMatching(/^murmur1-/),
      ...commonFields,
    })
    expect(await fetchToken('--exchange')).toEqual({ code: null, ...commonFields })
  })
  expect((await openKeyring(keyring)).keys).toHaveLength(2)
})

test('key new accepts an empty file, and access new warns if its file is a keyring', async () => {
  const keyring = join(folder, 'empty')
  writeFileSync(keyring, '', { mode: 0o600 })
  const context = new FakeContext()
  expect(await runCli(['key', 'new', keyring], context)).toBe(0)
  expect((await openKeyring(keyring)).keys).toHaveLength(1)
  expect(await runCli(['access', 'new', keyring, 'alice'], context)).toBe(0)
  expect(context.err.text).toContain('delete the line just added')
})
