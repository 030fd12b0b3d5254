/** What other users can see of the secrets that pass through a real command. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, fchmodSync, openSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { encodeJoinToken } from '../../src/agent/keys/join-token.ts'
import { generateKey } from '../../src/agent/keys/keyring.ts'
import { readCommandLine } from '../../src/cli/client/local-agents.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'

const cluster = new LiveCluster()
let token = ''

beforeAll(async () => {
  await ensureBuilt()
  const port = await freeBasePort()
  token = encodeJoinToken({ cluster: 'local', seeds: [`127.0.0.1:${port}`], key: generateKey([]) })
  const up = ['local', 'up', '-n', '1', '--expect', '1', '--base-port', String(port), '--detach']
  const flags = ['--join', token, '--kv', '--min-free-disk', '1']
  expect(await cluster.murmur(...up, '--', ...flags)).toMatchObject({ code: 0 })
})

afterAll(() => cluster.close())

test('a join token does not stay in the command line of an agent', () => {
  const line = readCommandLine(cluster.pid('n1')).join(' ')
  expect(line).toContain(' --join murmur1-[redacted] --kv ')
  expect(line).not.toContain(token.slice(-20))
  expect(statSync(join(cluster.dir, 'cluster.json')).mode & 0o777).toBe(0o600)
})

test.each([
  ['cluster join-token --quiet', '600'],
  ['access new tokens alice', '600'],
  ['snapshot save -', '600'],
  ['snapshot save file.snapshot', '644'],
])('%s leaves its output with mode %s', async (command, mode) => {
  const path = join(cluster.folder, 'output')
  const output = openSync(path, 'w')
  fchmodSync(output, 0o644)
  const child = spawn(process.execPath, [cluster.program, ...command.split(' ')], {
    cwd: cluster.folder,
    env: { ...process.env, MURMUR_API: cluster.url('n1') },
    stdio: ['ignore', output, 'ignore'],
  })
  closeSync(output)
  expect(await once(child, 'exit')).toEqual([0, null])
  expect((statSync(path).mode & 0o777).toString(8)).toBe(mode)
})
