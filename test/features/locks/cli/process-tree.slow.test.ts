/** Stopping a command's children on a system without /proc, such as macOS. The processes are real. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import childProcess, { type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { text } from 'node:stream/consumers'
import { terminateProcessTree } from '../../../../src/features/locks/cli/process-tree.ts'

const { spawn, spawnSync } = childProcess

beforeEach(() => {
  for (const name of ['existsSync', 'readdirSync', 'readFileSync'] as const) {
    const original = fs[name] as (...args: unknown[]) => never
    const hide = (path: unknown): unknown => (String(path).startsWith('/proc/') ? '/nowhere' : path)
    jest
      .spyOn(fs, name)
      .mockImplementation((path: unknown, ...rest: unknown[]) => original(hide(path), ...rest))
  }
})

afterEach(() => {
  jest.restoreAllMocks()
  syncBuiltinESMExports()
})

/** @param run starts the process that stands for `ps` */
function replacePs(run: (args: string[], options: object) => unknown): void {
  const replacement = (_: string, args: string[], options: object): unknown => run(args, options)
  jest.spyOn(childProcess, 'spawnSync').mockImplementation(replacement as never)
  syncBuiltinESMExports()
}

/** As on a terminal, the script has no process group of its own. */
async function startScript(script: string) {
  const child = spawn('sh', ['-c', script], { stdio: ['ignore', 'pipe', 'ignore'] })
  await once(child.stdout, 'readable')
  return child
}

const terminate = ({ pid = NaN }: ChildProcess): Promise<void> => terminateProcessTree(pid)

test("a script's grandchild is stopped too, even if it ignores SIGTERM", async () => {
  // Without a timeout, so that the test also holds on a busy machine.
  replacePs((args) => spawnSync('/bin/ps', args))
  const inner = `trap \\"\\" TERM; echo started; sleep 5; echo survived`
  const script = await startScript(`sh -c 'sh -c "${inner}"; true'; true`)
  const output = text(script.stdout)
  await terminate(script)
  expect(await output).toBe('started\n')
})

test.each([
  ['is missing', ['/nowhere']],
  ['hangs', ['sleep', '600']],
])('the command itself is stopped if ps %s', async (_, [program = '', ...args]) => {
  replacePs((_args, options) => spawnSync(program, args, options))
  const script = await startScript('echo started; exec sleep 600')
  const exit = once(script, 'exit')
  await terminate(script)
  expect(await exit).toEqual([null, 'SIGTERM'])
})
