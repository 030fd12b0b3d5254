/** The paths of `--report` and `--figure` are checked before the first run. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'

const SINGLE_RUN = 'convergence --nodes 3 --compare none'
const SWEEP = 'convergence --nodes 3 --seeds 1 --protocols push --data data'

let cwd: string
beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'murmur-output-'))
  mkdirSync(join(cwd, 'folder'))
  writeFileSync(join(cwd, 'file'), '')
})
afterEach(() => rmSync(cwd, { recursive: true }))

async function simulate(commandLine: string) {
  const context = new FakeContext()
  context.cwd = cwd
  const code = await runCli(['simulate', ...commandLine.split(' ')], context)
  return { code, out: context.out.text, err: context.err.text }
}

const OUTPUTS = [`${SWEEP} --report`, `${SWEEP} --figure`, `${SINGLE_RUN} --report`]

test.each([...OUTPUTS, 'paper swim --figure'])(
  'simulate %s fails before its first run if the file cannot be written',
  async (commandLine) => {
    for (const path of ['folder', 'file/below']) {
      const err = expect.stringContaining(path)
      expect(await simulate(`${commandLine} ${path}`)).toEqual({ code: 1, out: '', err })
    }
    expect(existsSync(join(cwd, 'data'))).toBe(false)
  },
)

test.each(OUTPUTS)(
  'simulate %s creates a missing folder, and names the file',
  async (commandLine) => {
    const err = expect.stringContaining('new/output')
    expect(await simulate(`${commandLine} new/output`)).toMatchObject({ code: 0, err })
    expect(existsSync(join(cwd, 'new/output'))).toBe(true)
  },
)
