/** A join token in a file that all users can read. */
import { afterAll, expect, test } from '@jest/globals'
import { chmodSync, existsSync, mkdirSync, mkdtempSync } from 'node:fs'
import { rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { hasStoredRing, readNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { encodeJoinToken } from '../../../src/agent/keys/join-token.ts'
import { generateKey } from '../../../src/agent/keys/keyring.ts'
import { runCli } from '../../../src/cli/run.ts'
import { Client } from '../../../src/client/client.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const { base, start } = setUpAgentFixture({ api: '127.0.0.1:0' })
const TOKEN = encodeJoinToken({ cluster: 'orders', seeds: [], key: generateKey([]) })

/** In /tmp, because a user's own temporary directory may be private. */
const folder = mkdtempSync('/tmp/murmur-token-')
chmodSync(folder, 0o755)
afterAll(() => rmSync(folder, { recursive: true }))

/** Saves a file two levels below a directory with the given mode. */
function save(text: string, mode: number, directoryMode = 0o755): string {
  const outer = mkdtempSync(join(folder, 'outer-'))
  const file = join(outer, 'inner/file')
  mkdirSync(join(outer, 'inner'))
  writeFileSync(file, text)
  chmodSync(file, mode)
  chmodSync(join(outer, 'inner'), 0o755)
  chmodSync(outer, directoryMode)
  return file
}

async function listProblems(...flags: string[]): Promise<string[]> {
  const context = new FakeContext()
  const own = ['--bind', '127.0.0.1:0', '--api', 'off', '--data-dir', join(base, 'a')]
  await runCli(['agent', '--check', '--json', ...own, ...flags], context)
  return (JSON.parse(context.out.text) as { problems: string[] }).problems
}

test.each([
  ['644', '755', ['join.open']],
  ['444', '711', ['join.open']],
  ['440', '755', []],
  ['644', '750', []],
])('a token with mode %s below a directory with mode %s has the problems %j', async (...row) => {
  const mode = parseInt(row[0], 8)
  const directoryMode = parseInt(row[1], 8)
  const file = save(TOKEN, mode, directoryMode)
  symlinkSync(file, join(base, 'link'))
  for (const flags of [
    ['--join', file],
    ['--join', join(base, 'link')],
    ['--config', save(`join: ${TOKEN}`, mode, directoryMode)],
  ])
    expect(await listProblems(...flags)).toEqual(row[2])
})

test('all users may read a configuration that only names the file', async () => {
  expect(await listProblems('--config', save(`join: ${save(TOKEN, 0o600)}`, 0o644))).toEqual([])
})

test.each([false, true])(
  'an agent without a ring refuses it (ephemeral: %s)',
  async (ephemeral) => {
    const file = save(TOKEN, 0o644)
    await expect(start('a', { join: file, ephemeral })).rejects.toMatchObject({ code: 'join.open' })
    expect(existsSync(join(base, 'a'))).toBe(false)
    chmodSync(file, 0o600)
    await start('a', { join: file, ephemeral })
  },
)

test('a member starts, and reports it until the file is private', async () => {
  const first = await start('a', { new: true })
  await until(async () => hasStoredRing(await readNodeManifest(join(base, 'a'))))
  const file = save(await first.joinToken(), 0o644)
  await first.stop('now')
  expect(await listProblems('--join', file)).toEqual([])
  const member = await start('a', { bind: first.address, join: relative('.', file) })
  const client = new Client({ agents: member.api })
  const isReported = async () =>
    (await client.doctor()).findings.some(({ code }) => code === 'join.open')
  await until(isReported)
  // The advice is followed in another directory than the agent's.
  expect((await client.doctor()).findings).toContainEqual(
    expect.objectContaining({ code: 'join.open', evidence: expect.objectContaining({ file }) }),
  )
  chmodSync(file, 0o600)
  await until(async () => !(await isReported()))
})
