/** Runs `operator.sh`, which follows the manual from the installation to a restore. */
import { expect } from '@jest/globals'
import { TEST_TIMEOUT_MS } from '../harness/until.js'
import { runScript, testWithHosts, TOOLS } from './host-scripts.js'

testWithHosts(
  `the operator pages work in order on one cluster (needs root, ${TOOLS.join(', ')})`,
  async () => {
    expect(await runScript('test/deploy/operator.sh')).toMatch(/^13 passed, 0 failed$/m)
  },
  3 * TEST_TIMEOUT_MS,
)
