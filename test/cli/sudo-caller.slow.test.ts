/** Which agent a command chooses under `sudo`, which is imitated by root with its variable. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { readProcStat } from '../../src/agent/system/proc-stat.ts'
import { resolveTargetUrl } from '../../src/cli/client/target.ts'
import { CommandFailure } from '../../src/cli/failure.ts'
import { FakeContext } from './fake-context.ts'

const CALLER = 4002
const DEFAULT = '127.0.0.1:7980'
const MOVED = '127.0.0.1:7981'
const testAsRoot = process.getuid?.() === 0 ? test : test.skip
const context = new FakeContext()
let folder = ''

beforeEach(() => {
  folder = context.cwd = mkdtempSync(join(os.tmpdir(), 'murmur-sudo-'))
  chmodSync(folder, 0o755)
  context.env = { SUDO_UID: `${CALLER}` }
  jest.spyOn(os, 'homedir').mockReturnValue(join(folder, 'root'))
  jest.spyOn(os, 'tmpdir').mockReturnValue(folder)
  const findUser = () => ({ homedir: join(folder, `home-${process.geteuid?.()}`) })
  jest.spyOn(os, 'userInfo').mockImplementation(findUser as never)
  syncBuiltinESMExports()
})

afterEach(() => {
  jest.restoreAllMocks()
  syncBuiltinESMExports()
  rmSync(folder, { recursive: true })
})

/** Records this process as an ephemeral agent of the working directory. */
function writeAgent(userDirectory: string, user: number, address: string): void {
  const { pid } = process
  const startTime = readProcStat(pid)[19]
  const content = { address, cluster: address, directory: folder, pid, startTime }
  mkdirSync(join(folder, userDirectory, 'apis'), { recursive: true })
  writeFileSync(join(folder, userDirectory, 'apis/1.json'), JSON.stringify(content))
  execFileSync('chown', ['-R', `${user}`, userDirectory.split('/')[0] ?? ''], { cwd: folder })
}

/** Returns the address that a command would call, or the code of its refusal. */
function chooseTarget(apiFlag?: string): unknown {
  try {
    return new URL(resolveTargetUrl(apiFlag, context)).host
  } catch (error) {
    return error instanceof CommandFailure ? error.toErrorObject().code : error
  }
}

testAsRoot.each([`home-${CALLER}/.murmur`, `murmur-${CALLER}`])(
  "it refuses beside its caller's moved agent, whose file is in %s",
  (userDirectory) => {
    writeAgent(userDirectory, CALLER, MOVED)
    expect(chooseTarget()).toBe('api.unclear')
    expect(process.geteuid?.()).toBe(0)
    expect(chooseTarget(DEFAULT)).toBe(DEFAULT)
    context.env = {}
    expect(chooseTarget()).toBe(DEFAULT)
  },
)

testAsRoot.each([
  [DEFAULT, MOVED],
  [MOVED, DEFAULT],
])("it refuses if root's agent is at %s, and its caller's at %s", (ofRoot, ofCaller) => {
  writeAgent('root/.murmur', 0, ofRoot)
  writeAgent(`home-${CALLER}/.murmur`, CALLER, ofCaller)
  expect(chooseTarget()).toBe('api.unclear')
})

testAsRoot.each([`${CALLER}`, '0', '', 'x', '1.5', '99999999999'])(
  'it reaches the default agent if the caller %j has no home',
  (caller) => {
    context.env = { SUDO_UID: caller }
    expect(chooseTarget()).toBe(DEFAULT)
  },
)
