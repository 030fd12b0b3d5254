/** Runs the example of each entry point against the built library. */
import { beforeAll, expect, test } from '@jest/globals'
import { transform } from 'esbuild'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { ensureBuilt } from '../harness/built.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'
import { getExamplePath, getExpectedOutput, SUBPATHS } from './entry-points.ts'

/** These examples start full agents or a simulation. `../deploy/package.release.test.ts` runs them. */
const SLOW_SUBPATHS = ['.', './client', './socket.io', './simulate', './store']

const readExample = (subpath: string): string => readFileSync(getExamplePath(subpath), 'utf8')

beforeAll(ensureBuilt)

test.each(SUBPATHS)('the entry point %s has an example that imports it', (subpath) => {
  expect(readExample(subpath)).toContain(`from 'murmuration-cluster${subpath.slice(1)}'`)
})

test.each(SUBPATHS.filter((subpath) => !SLOW_SUBPATHS.includes(subpath)))(
  'the example of the entry point %s prints its result and exits',
  async (subpath) => {
    const { code } = await transform(readExample(subpath), { loader: 'ts', target: 'node26' })
    // Inside the package, Node resolves the package's own name through `exports`.
    const { status, stdout, stderr } = spawnSync(process.execPath, ['--input-type=module'], {
      input: code,
      encoding: 'utf8',
      timeout: TEST_TIMEOUT_MS,
    })
    // One assertion, so that a failure shows how far the example got.
    expect({ status, stdout, stderr }).toEqual({
      status: 0,
      stdout: expect.stringMatching(getExpectedOutput(subpath)),
      stderr: expect.any(String),
    })
  },
)
