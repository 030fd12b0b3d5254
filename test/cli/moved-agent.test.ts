/** Which files of the agents in its directory keep a command from calling the default address. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { API_FILE } from '../../src/agent/disk/api-file.ts'
import { resolveTargetUrl } from '../../src/cli/client/target.ts'
import { CommandFailure } from '../../src/cli/failure.ts'
import { FakeContext } from './fake-context.ts'

const DEFAULT = '127.0.0.1:7980'
const MOVED = '127.0.0.1:7981'
const context = new FakeContext()

beforeEach(() => {
  context.cwd = mkdtempSync(join(tmpdir(), 'murmur-moved-'))
  for (const name of ['murmur-data', 'murmur-data-2']) mkdirSync(join(context.cwd, name))
})

afterEach(() => rmSync(context.cwd, { recursive: true }))

/** Without a `startTime`, this process counts as the agent. */
function writeAgent(dataDir: string, address: string, cluster: string, startTime?: string): void {
  const content = { address, cluster, directory: context.cwd, pid: process.pid, startTime }
  writeFileSync(join(context.cwd, dataDir, API_FILE), JSON.stringify(content))
}

/** Returns the address that a command would call, or the code of its refusal. */
function chooseTarget(): unknown {
  try {
    return new URL(resolveTargetUrl(undefined, context)).host
  } catch (error) {
    return error instanceof CommandFailure ? error.toErrorObject().code : error
  }
}

test.each([
  { address: DEFAULT, second: undefined, target: DEFAULT },
  { address: MOVED, second: undefined, target: 'api.unclear' },
  { address: MOVED, second: 'shop', target: DEFAULT },
  { address: MOVED, second: 'blog', target: 'api.unclear' },
])('with shop at $address, and a second agent of $second, it gets $target', (row) => {
  writeAgent('murmur-data', row.address, 'shop')
  if (row.second) writeAgent('murmur-data-2', DEFAULT, row.second)
  expect(chooseTarget()).toBe(row.target)
})

test('the file of a killed agent does not count, although its PID is in use again', () => {
  writeAgent('murmur-data', MOVED, 'shop', 'earlier')
  expect(chooseTarget()).toBe(DEFAULT)
})
