/** Runs `operator.sh`, which follows the manual from the installation to a restore. */
import { expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { dirname } from 'node:path'
import { findOnPath } from '../../scripts/mdbook.mjs'
import { ensureBuilt } from '../harness/built.js'
import { waitForExit } from '../harness/live-cluster.js'
import { TEST_TIMEOUT_MS } from '../harness/until.js'

const TOOLS = ['ip', 'curl', 'nsenter', 'openssl', 'setpriv', 'useradd']
const PATH = `${dirname(process.execPath)}:${process.env['PATH']}:/usr/sbin:/sbin`

const canRun =
  spawnSync('unshare', ['--net', '--pid', '--fork', 'true']).status === 0 &&
  TOOLS.every((tool) => findOnPath(tool, PATH) !== null)
const testWithHosts = canRun ? test : test.skip

testWithHosts(
  `the operator pages work in order on one cluster (needs root, ${TOOLS.join(', ')})`,
  async () => {
    await ensureBuilt()
    const script = spawn('bash', ['test/deploy/operator.sh'], { env: { ...process.env, PATH } })
    const { out, err } = await waitForExit(script)
    expect(out + err).toMatch(/^13 passed, 0 failed$/m)
  },
  3 * TEST_TIMEOUT_MS,
)
