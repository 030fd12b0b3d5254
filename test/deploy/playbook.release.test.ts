/** Runs the example playbook on the same kind of hosts as `operator.sh`. */
import { expect, test } from '@jest/globals'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'
import { canCreateHosts, hasAnsible, runScript } from './host-scripts.ts'

const testWithAnsible = canCreateHosts && hasAnsible ? test : test.skip

testWithAnsible(
  'the example playbook builds a ring, restarts and exchanges hosts, and then changes nothing (needs root, ansible-core)',
  async () => {
    expect(await runScript('test/deploy/ansible.sh', '--short')).toMatch(/^3 passed, 0 failed$/m)
  },
  3 * TEST_TIMEOUT_MS,
)
