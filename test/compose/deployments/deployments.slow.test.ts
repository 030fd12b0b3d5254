/** Runs a few drawn deployments. `npm run soak -- deployments` runs more. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile, spawnSync } from 'node:child_process'
import { promisify } from 'node:util'
import { ensureBuilt } from '../../harness/built.ts'
import { buildCommit, LAST_RELEASE } from '../../harness/release-builds.ts'
import { TEST_TIMEOUT_MS } from '../../harness/until.ts'

/** Two ephemeral scripts; two scripts whose first directory is deleted; an upgrade with a scale-down. */
const SEEDS = [1, 2, 16]
const ISOLATE = ['--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']
const RUN = [process.execPath, 'test/compose/deployments/run.ts']
const testIfIsolated = spawnSync('unshare', [...ISOLATE, 'true']).status === 0 ? test : test.skip

beforeAll(async () => {
  await ensureBuilt()
  buildCommit(LAST_RELEASE)
})

testIfIsolated.each(SEEDS)(
  'the deployment of seed %i keeps its rows, and has one leader whenever a majority runs',
  async (seed) => {
    const run = promisify(execFile)('unshare', [...ISOLATE, ...RUN, '--seed', String(seed)])
    await run
    expect(run.child.exitCode).toBe(0)
  },
  2 * TEST_TIMEOUT_MS,
)
