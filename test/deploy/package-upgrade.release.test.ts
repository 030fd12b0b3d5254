/** Runs `package-upgrade.sh` with a .deb of the last release, and one of this build. */
import { expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { buildCommit, LAST_RELEASE } from '../harness/release-builds.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'
import { canCreateHosts, runScript, TOOLS } from './host-scripts.ts'

/** Builds a checkout's .deb without its help files. Its Node is a script that runs this one. */
function buildPackage(checkout: string, version: string, folder: string): string {
  const work = mkdtempSync(join(folder, 'build-'))
  const content = join(work, 'content')
  const node = join(work, 'node')
  execFileSync('sh', [join(checkout, 'deploy/pack.sh'), content], { stdio: 'pipe' })
  mkdirSync(join(content, 'share'))
  for (const kind of ['1', 'bash', 'zsh', 'fish'])
    writeFileSync(join(content, `share/murmur.${kind}`), '')
  mkdirSync(join(node, 'bin'), { recursive: true })
  writeFileSync(join(node, 'LICENSE'), '')
  writeFileSync(join(node, 'bin/node'), '#!/bin/sh\nexec /run/operator/bin/node "$@"\n')
  const args = ['--only=deb', content, node, folder, version, process.arch]
  execFileSync('python3', [join(checkout, 'scripts/linux.py'), ...args])
  return join(folder, `murmur_${version}_${process.arch === 'x64' ? 'amd64' : process.arch}.deb`)
}

const hasDpkg = spawnSync('dpkg', ['--version']).status === 0
const testWithDpkg = canCreateHosts && hasDpkg ? test : test.skip

testWithDpkg(
  `dpkg upgrades and rolls back a cluster under load (needs root, dpkg, ${TOOLS.join(', ')})`,
  async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'murmur-debs-'))
    const old = buildPackage(dirname(dirname(buildCommit(LAST_RELEASE))), '1', folder.path)
    const current = buildPackage('.', '2', folder.path)
    const output = await runScript('test/deploy/package-upgrade.sh', old, current)
    expect(output).toMatch(/^12 passed, 0 failed$/m)
  },
  4 * TEST_TIMEOUT_MS,
)
