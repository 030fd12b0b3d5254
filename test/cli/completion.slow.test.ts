/**
 * Runs the completion script in a real bash with the built command, to check that TAB completes
 * words and never evaluates the command line.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { runCli } from '../../src/cli/run.ts'
import { runAgent } from '../../src/compose/agent.ts'
import { ensureBuilt } from '../harness/built.ts'
import { waitForExit } from '../harness/live-cluster.ts'
import { freePort } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'

let folder = ''
let api = ''

beforeAll(async () => {
  await ensureBuilt()
  folder = mkdtempSync(join(tmpdir(), 'murmur-tab-'))
  api = `127.0.0.1:${await freePort()}`
  const context = new FakeContext()
  expect(await runCli(['completion', 'bash'], context)).toBe(0)
  writeFileSync(join(folder, 'murmur.bash'), context.out.text)
  symlinkSync(resolve('dist/murmur.js'), join(folder, 'murmur'))
})

afterAll(() => rmSync(folder, { recursive: true }))

/**
 * Simulates TAB after these words, split as bash would split them, and returns the candidates.
 *
 * @param joinedWord the last word as the bash-completion package would rejoin it, if that package
 *   is simulated
 */
async function pressTab(words: readonly string[], joinedWord?: string): Promise<string[]> {
  const script = `
    . ./murmur.bash
    . ./murmur.bash
    ${joinedWord === undefined ? '' : `_get_comp_words_by_ref() { cur=${joinedWord} words=(murmur lock ${joinedWord}) cword=2; }`}
    COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
    __murmur_complete
    printf '%s\\n' "\${COMPREPLY[@]}"`
  const PATH = `${folder}:${dirname(process.execPath)}:${process.env['PATH']}`
  const options = { cwd: folder, env: { ...process.env, PATH, MURMUR_API: api } }
  const { out, err } = await waitForExit(spawn('bash', ['-c', script, 'bash', ...words], options))
  expect(err).toBe('')
  return out.split('\n').filter((word) => word !== '')
}

test('completion offers the candidates of the command that have the typed prefix', async () => {
  expect(await pressTab(['murmur', 'status', '--j'])).toEqual(['--json'])
  expect(await pressTab(['murmur', 'explain', ''])).toEqual(['lock', 'database'])
  expect(await pressTab(['murmur', 'agent', '--profile', '=', 'la'])).toEqual(['lan'])
  expect(await pressTab(['murmur', 'agent', '--profile', '='])).toContain('lan')
})

test('completion of a name with a colon offers only the part after the colon', async () => {
  const dataDir = join(folder, 'data')
  const agent = await runAgent(configurationOf({ bind: '127.0.0.1:0', api, dataDir, expect: 1 }))
  try {
    await agent.lock('doc:17')
    for (const [words, joinedWord] of [
      [['doc', ':', '1'], 'doc:1'],
      [['doc', ':'], 'doc:'],
      [['doc', ':', '1'], undefined],
    ] as const) {
      let offered: string[] = []
      // Completion offers nothing if the agent is slow to respond.
      await until(async () => {
        offered = await pressTab(['murmur', 'lock', ...words], joinedWord)
        return offered.length > 0
      })
      expect(offered).toEqual(['17'])
    }
  } finally {
    await agent.stop('now')
  }
})

test('completion does not evaluate substitutions, globs or redirections', async () => {
  writeFileSync(join(folder, 'old.txt'), 'precious')
  writeFileSync(join(folder, 'status'), '')
  const before = readdirSync(folder)
  const lines = [
    ['murmur', 'status', '>', 'old.txt', '--j'],
    ['murmur', 'explain', '$(touch ran)', '--j'],
    ['murmur', 'explain', '`touch ran`', ';', 'touch', 'ran', '--j'],
  ]
  for (const line of lines) expect(await pressTab(line)).toEqual(['--json'])
  // The glob would match the file `status`, and that command has the flag.
  expect(await pressTab(['murmur', 'status', '--versi'])).toContain('--versions')
  expect(await pressTab(['murmur', 'stat*', '--versi'])).not.toContain('--versions')
  expect(readFileSync(join(folder, 'old.txt'), 'utf8')).toBe('precious')
  expect(readdirSync(folder)).toEqual(before)
})
