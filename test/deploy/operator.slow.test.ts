/**
 * Runs `operator.sh`, which follows the manual from the installation to a restore, and the example
 * playbook on the same kind of hosts.
 */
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
const testWithAnsible = findOnPath('ansible-playbook', PATH) === null ? test.skip : testWithHosts

async function runScript(...args: string[]): Promise<string> {
  await ensureBuilt()
  const { out, err } = await waitForExit(spawn('bash', args, { env: { ...process.env, PATH } }))
  return out + err
}

testWithHosts(
  `the operator pages work in order on one cluster (needs root, ${TOOLS.join(', ')})`,
  async () => {
    expect(await runScript('test/deploy/operator.sh')).toMatch(/^13 passed, 0 failed$/m)
  },
  3 * TEST_TIMEOUT_MS,
)

testWithAnsible(
  'the example playbook builds a ring, restarts and exchanges hosts, and then changes nothing (needs root, ansible-core)',
  async () => {
    expect(await runScript('test/deploy/ansible.sh', '--short')).toMatch(/^3 passed, 0 failed$/m)
  },
  3 * TEST_TIMEOUT_MS,
)
