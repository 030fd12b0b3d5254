/** A signal ends the built command even while a run cannot yield, and loses no finished run. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { ensureBuilt } from '../../harness/built.ts'
import { until } from '../../harness/until.ts'

const COMMAND = fileURLToPath(new URL('../../../dist/murmur.js', import.meta.url))

/** Creates the file `stuck`, and then never returns from the setup of its run. */
const ENDLESS_PROTOCOL = `
  import { writeFileSync } from 'node:fs'
  export function start() {
    writeFileSync('stuck', '')
    for (;;);
  }`

const SILENT_PROTOCOL = `
  export const start = () => ({ wakeAt: Infinity, wake: () => [], receive: () => [] })`

let root = ''
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'murmur-interrupt-'))
  await ensureBuilt()
}, 120_000)
afterAll(() => rmSync(root, { recursive: true }))

test.each(['SIGINT', 'SIGTERM'] as const)('%s ends a sweep whose run is stuck', async (signal) => {
  const cwd = mkdtempSync(join(root, 'sweep-'))
  writeFileSync(join(cwd, 'endless.mjs'), ENDLESS_PROTOCOL)
  const args = 'simulate small --seeds 1-2 --compare ./endless.mjs --data data'.split(' ')
  const child = spawn(process.execPath, [COMMAND, ...args], { cwd, stdio: 'ignore' })
  const exited = once(child, 'exit')
  const countRuns = (): number =>
    readFileSync(join(cwd, 'data/runs.jsonl'), 'utf8').split('\n').length - 1
  try {
    await until(() => existsSync(join(cwd, 'stuck')) && countRuns() === 2)
    child.kill(signal)
    expect(await exited).toEqual([1, null])
    expect(countRuns()).toBe(2)
  } finally {
    child.kill('SIGKILL')
  }
})

test('an interrupted sweep without --data keeps its runs in a folder that can be resumed', async () => {
  const cwd = mkdtempSync(join(root, 'sweep-'))
  const temporary = join(cwd, 'tmp')
  mkdirSync(temporary)
  writeFileSync(join(cwd, 'endless.mjs'), ENDLESS_PROTOCOL)
  const args = [COMMAND, ...'simulate small --seeds 1 --compare ./endless.mjs --csv'.split(' ')]
  const env = { ...process.env, TMPDIR: temporary }
  const child = spawn(process.execPath, args, { cwd, env })
  const exited = once(child, 'exit')
  const stderr = text(child.stderr)
  try {
    // The first row is printed when the first run has finished.
    await once(child.stdout, 'data')
    child.kill('SIGINT')
    expect(await exited).toEqual([1, null])
  } finally {
    child.kill('SIGKILL')
  }
  const folder = join(temporary, readdirSync(temporary).join())
  expect(await stderr).toContain(`--data ${folder}`)
  const saved = readFileSync(join(folder, 'runs.jsonl'), 'utf8')
  expect(JSON.parse(saved)).toMatchObject({ run: 1, protocol: 'murmur' })

  writeFileSync(join(cwd, 'endless.mjs'), SILENT_PROTOCOL)
  expect(spawnSync(process.execPath, [...args, '--data', folder], { cwd }).status).toBe(0)
  expect(readFileSync(join(folder, 'runs.jsonl'), 'utf8').split('\n')).toEqual([
    saved.trim(),
    expect.stringContaining('"run":2'),
    '',
  ])
})

test.each([
  { situation: 'exists', subfolder: '' },
  { situation: 'is missing', subfolder: 'missing' },
])('a complete sweep leaves no files if the temporary directory $situation', ({ subfolder }) => {
  const cwd = mkdtempSync(join(root, 'sweep-'))
  const env = { ...process.env, TMPDIR: join(cwd, subfolder) }
  const args = [COMMAND, 'simulate', 'small', '--seeds', '1']
  expect(spawnSync(process.execPath, args, { cwd, env }).status).toBe(0)
  expect(readdirSync(cwd)).toEqual([])
})
