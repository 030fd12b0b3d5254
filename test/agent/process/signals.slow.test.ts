/**
 * Tests signal handling in an application that embeds agents and uses other packages with signal
 * listeners.
 */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { TEST_TIMEOUT_MS } from '../../harness/until.ts'

const PROGRAM_ARGS = [fileURLToPath(new URL('signals.ts', import.meta.url))]
const SPAWN_OPTIONS = { encoding: 'utf8', timeout: TEST_TIMEOUT_MS, killSignal: 'SIGKILL' } as const

function runProgram(...args: readonly string[]): unknown[] {
  const { stdout, stderr, signal } = spawnSync(
    process.execPath,
    [...PROGRAM_ARGS, ...args],
    SPAWN_OPTIONS,
  )
  return [stdout.trim().split('\n'), stderr, signal]
}

test('SIGTERM stops all agents and then the process, although signal-exit listens and SIGHUP is handled', () => {
  expect(runProgram('reloads')).toEqual([['drain', 'drain', 'cleaned up'], '', 'SIGTERM'])
})

const UNSHARE_FLAGS = ['--map-root-user', '--pid', '--kill-child']
const testWithUnshare =
  spawnSync('unshare', [...UNSHARE_FLAGS, 'true']).status === 0 ? test : test.skip
testWithUnshare(
  'a process with PID 1 also exits, although the kernel ignores its default signal action',
  () => {
    const { stdout, status } = spawnSync(
      'unshare',
      [...UNSHARE_FLAGS, process.execPath, ...PROGRAM_ARGS],
      SPAWN_OPTIONS,
    )
    expect([stdout, status]).toEqual(['drain\ndrain\ncleaned up\n', 143])
  },
)

/** The cause of the warning, once for each of the two agents. */
const WARNINGS = ['signal listener', 'signal listener']

test('an application that adds its own signal handler later is warned, and keeps control', () => {
  expect(runProgram('listens')).toEqual([[...WARNINGS, 'mine', 'cleaned up'], '', null])
})

test('an application with a once handler registered before the agents is warned, and keeps control', () => {
  expect(runProgram('once')).toEqual([[...WARNINGS, 'mine'], '', null])
})

test('resources that depend on the agents are closed before the agents stop', () => {
  const expected = ['closed', 'closed', 'drain', 'drain', 'cleaned up']
  expect(runProgram('closes')).toEqual([expected, '', 'SIGTERM'])
})
