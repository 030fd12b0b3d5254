/** Runs `operator.sh`, which follows the manual from the installation to a restore. */
import { expect, test } from '@jest/globals'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'
import { canCreateHosts, runScript, TOOLS } from './host-scripts.ts'

const testWithHosts = canCreateHosts ? test : test.skip

testWithHosts(
  `the operator pages work in order on one cluster (needs root, ${TOOLS.join(', ')})`,
  async () => {
    expect(await runScript('test/deploy/operator.sh')).toMatch(/^13 passed, 0 failed$/m)
  },
  3 * TEST_TIMEOUT_MS,
)
