/** Runs `embedded-upgrade.ts`, which upgrades an application of the last release under PM2. */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { canCreateHosts, runScript } from '../deploy/host-scripts.ts'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const IN_NAMESPACES = `exec unshare --net --pid --fork --kill-child --mount-proc sh -ec \
  'ip link set lo up; node test/compose/embedded-upgrade.ts "$@"; echo passed' - "$@"`

const hasPm2 = spawnSync('sh', ['-c', 'command -v pm2']).status === 0
const testWithPm2 = canCreateHosts && hasPm2 ? test : test.skip

testWithPm2.each(['disk', 'ephemeral'])(
  'PM2 upgrades and rolls back embedded agents (%s) with one ring and one leader (needs root, pm2)',
  async (kind) => {
    // This may install packages, which is impossible in the network namespace of the script.
    buildCommit(LAST_RELEASE)
    using home = mkdtempDisposableSync(join(tmpdir(), 'murmur-pm2-'))
    expect(await runScript('-c', IN_NAMESPACES, '-', kind, home.path)).toMatch(/^passed$/m)
  },
  3 * TEST_TIMEOUT_MS,
)
