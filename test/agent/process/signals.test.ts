/**
 * Tests signal handling in an application that embeds agents and uses other packages with signal
 * listeners.
 */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'

const PROGRAM = ['--import', 'tsx', new URL('signals.ts', import.meta.url).pathname]
const OPTIONS = { encoding: 'utf8', timeout: 20_000, killSignal: 'SIGKILL' } as const

function run(...words: readonly string[]): unknown[] {
  const { stdout, stderr, signal } = spawnSync(process.execPath, [...PROGRAM, ...words], OPTIONS)
  return [stdout.trim().split('\n'), stderr, signal]
}

test('SIGTERM stops all agents and then the process, although signal-exit also listens', () => {
  expect(run()).toEqual([['drain', 'drain', 'cleaned up'], '', 'SIGTERM'])
})

const alone = ['--map-root-user', '--pid', '--kill-child']
const here = spawnSync('unshare', [...alone, 'true']).status === 0 ? test : test.skip
here(
  'a process with PID 1 also exits, although the kernel ignores its default signal action',
  () => {
    const { stdout, status } = spawnSync(
      'unshare',
      [...alone, process.execPath, ...PROGRAM],
      OPTIONS,
    )
    expect([stdout, status]).toEqual(['drain\ndrain\ncleaned up\n', 143])
  },
)

test('an application with its own signal handler keeps control', () => {
  expect(run('listens')).toEqual([['mine', 'cleaned up'], '', null])
})

test('an application with a once handler registered before the agents keeps control', () => {
  expect(run('once')).toEqual([['mine'], '', null])
})

test('resources that depend on the agents are closed before the agents stop', () => {
  const said = ['closed', 'closed', 'drain', 'drain', 'cleaned up']
  expect(run('closes')).toEqual([said, '', 'SIGTERM'])
})
