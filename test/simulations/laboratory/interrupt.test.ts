/** A signal ends the built command even while a run cannot yield, and loses no finished run. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { buildCommand } from '../../built.js'
import { until } from '../../until.js'

const COMMAND = new URL('../../../dist/murmur.js', import.meta.url).pathname

/** Creates the file `stuck`, and then never returns from the setup of its run. */
const ENDLESS_PROTOCOL = `
  import { writeFileSync } from 'node:fs'
  export function start() {
    writeFileSync('stuck', '')
    for (;;);
  }`

let root = ''
beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'murmur-interrupt-'))
  await buildCommand()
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
