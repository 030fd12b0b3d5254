/**
 * Runs `test/end-to-end/rolling-upgrade.ts`, which upgrades a cluster of the last release under load
 * while nodes join, leave and are removed. The release is built from the git history; see README.md.
 */
import { expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { bundleTestProgram } from '../harness/bundled.ts'
import { LAST_RELEASE } from '../harness/release-builds.ts'
import { waitForExit } from '../harness/live-cluster.ts'

test(`a rolling upgrade from ${LAST_RELEASE} under load loses no row and rejects no request`, async () => {
  const script = fileURLToPath(await bundleTestProgram('test/end-to-end/rolling-upgrade.ts'))
  const args = [script, '--seed', '1', '--rows', '500', '--pause', '50']
  const { code, out, err } = await waitForExit(spawn(process.execPath, args))
  // The output is included only to make a failure readable.
  expect({ code, output: code === 0 ? '' : err + out }).toEqual({ code: 0, output: '' })
})
