/** `murmur agent --check` prints what the agent would do, without starting it. */
import { expect, test } from '@jest/globals'
import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { writeLeftMarker } from '../../src/agent/disk/node-manifest.ts'
import { encodeJoinToken } from '../../src/agent/keys/join-token.ts'
import { generateKey } from '../../src/agent/keys/keyring.ts'
import { checkAgent } from '../../src/cli/agent-check.ts'
import { runCli } from '../../src/cli/run.ts'
import { FakeContext } from './fake-context.ts'

const formatAgentCheck = async (...args: Parameters<typeof checkAgent>): Promise<string[]> =>
  (await checkAgent(...args)).lines

const resolver = {
  addresses: (host: string) =>
    host === 'n2' ? Promise.resolve(['10.0.0.2']) : Promise.reject(new Error(`ENOTFOUND ${host}`)),
  services: () => Promise.resolve([]),
}

test('agent --check prints addresses, resolved seeds, files and warnings, and creates nothing', async () => {
  const dataDir = './no-such-data'
  const seeds = ['n2:7946', 'n3:7946']
  const configuration = configurationOf({
    name: 'n1',
    bind: '127.0.0.1:7000',
    seeds,
    dataDir,
    encryption: 'off',
  })
  const lines = await formatAgentCheck(configuration, ['agent.yaml is empty.'], resolver)
  expect(lines).toEqual([
    'The agent would start with:',
    '  name            n1',
    '  cluster         murmuration',
    '  location        dc1, rack1, 16 tokens',
    '  listens at      127.0.0.1:7000, UDP and TCP',
    '  advertises      127.0.0.1:7000',
    '  API             127.0.0.1:7980',
    '  authentication  off',
    '  encryption      off',
    '  store           none: this agent stores no rows',
    '  seeds           n2:7946 (10.0.0.2:7946)',
    '                  n3:7946 (not resolved: ENOTFOUND n3)',
    '  configuration   no file',
    `  data            ${resolve(dataDir)}, new node`,
    'Note: agent.yaml is empty.',
    'Nothing was started.',
  ])
  expect(existsSync(dataDir)).toBe(false)
})

test.each([
  ['127.0.0.1:7001', '127.0.0.1:7001'],
  ['off', null],
])('agent --check --json prints the effective settings with --api %s', async (flag, api) => {
  const context = new FakeContext()
  const flags = ['--name', 'n1', '--dc', 'east', '--bind', '127.0.0.1:7000', '--api', flag]
  expect(await runCli(['agent', '--check', '--json', ...flags], context)).toBe(0)
  expect(JSON.parse(context.out.text)).toEqual({
    name: 'n1',
    cluster: 'murmuration',
    dc: 'east',
    rack: 'rack1',
    tokens: 16,
    role: 'storing',
    bind: '127.0.0.1:7000',
    advertise: '127.0.0.1:7000',
    api,
    notes: [],
    problems: [],
  })
})

test('agent --check gives an application host its role, and no tokens', async () => {
  const configuration = configurationOf({ standby: true, ephemeral: true, encryption: 'off' })
  const { summary } = await checkAgent(configuration, [], resolver)
  expect(summary).toMatchObject({ role: 'application-host', tokens: 0 })
})

test.each(['--json', '--strict'])('agent %s is a usage error without --check', async (flag) => {
  expect(await runCli(['agent', flag], new FakeContext())).toBe(2)
})

test('agent --check notes that the address may differ if --bind is not set', async () => {
  const note = 'Note: If another agent is running on this host'
  expect(await formatAgentCheck(configurationOf({}), [], resolver)).toEqual(
    expect.arrayContaining([expect.stringContaining(note)]),
  )
})

test('agent --check warns that a node that left the ring cannot rejoin with its data directory', async () => {
  using dataDir = mkdtempDisposableSync(join(tmpdir(), 'murmur-check-'))
  const listNotes = async (): Promise<string[]> =>
    (
      await formatAgentCheck(
        configurationOf({ bind: '127.0.0.1:7000', dataDir: dataDir.path }),
        [],
        resolver,
      )
    ).filter((line) => line.startsWith('Note:'))
  expect(await listNotes()).toEqual([])
  await writeLeftMarker(dataDir.path)
  expect(await listNotes()).toEqual([expect.stringMatching(/left the ring.*empty directory/)])
})

test('agent --check lists each service on one line', async () => {
  const service = ['web:80 tag=blue', { name: 'db', port: 5432, command: 'true\ntrue' }]
  const settings: Record<string, unknown> = { service }
  const lines = await formatAgentCheck(configurationOf(settings), [], resolver)
  expect(lines.filter((line) => /web:80|db:5432/.test(line))).toEqual([
    '  services        web:80 tag=blue',
    expect.stringMatching(/^ +db:5432 command="true.+true"$/),
  ])
})

test('agent --check fails if the keyring is missing or the tokens file is invalid', async () => {
  const check = (settings: Readonly<Record<string, string>>) =>
    formatAgentCheck(configurationOf({ bind: '127.0.0.1:7000', ...settings }), [], resolver)
  await expect(check({ keyring: 'no-such-file' })).rejects.toMatchObject({
    code: 'keyring.missing',
  })
  await expect(check({ tokensFile: 'package.json' })).rejects.toMatchObject({
    code: 'tokens.damaged',
  })
})

test.each([
  [{}, 'built-in, LevelDB'],
  [{ kv: false }, 'none'],
  [{ ephemeral: true }, 'none'],
  [{ externalData: true }, 'external'],
])(
  'with the join token of a ring that stores rows and %j, the store is %s',
  async (more, store) => {
    using dataDir = mkdtempDisposableSync(join(tmpdir(), 'murmur-check-'))
    const tokensFile = join(dataDir.path, 'tokens')
    writeFileSync(tokensFile, '')
    const token = { cluster: 'c', seeds: [], key: generateKey([]), ring: 'ab', kv: true }
    const settings = {
      bind: '127.0.0.1:7000',
      join: encodeJoinToken(token),
      dataDir: dataDir.path,
      tokensFile,
    }
    const lines = await formatAgentCheck(configurationOf({ ...settings, ...more }), [], resolver)
    expect(lines).toEqual(
      expect.arrayContaining([
        `  authentication  API tokens in ${tokensFile}`,
        `  encryption      require, keys in ${join(dataDir.path, 'keyring')}`,
        expect.stringContaining(`  store           ${store}`),
      ]),
    )
  },
)
