/** Tests the dependency installer in a mount namespace. */
import { expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const testWithMounts = spawnSync('unshare', ['-rm', 'true']).status === 0 ? test : test.skip
testWithMounts('the dependency installer works if node_modules is a mounted volume', () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-bare-'))
  for (const name of ['scripts', '.npmrc']) cpSync(name, join(folder, name), { recursive: true })
  const manifest = { name: 'x', version: '1.0.0' }
  const lock = { ...manifest, lockfileVersion: 3, packages: { '': manifest } }
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ ...manifest, type: 'module' }))
  writeFileSync(join(folder, 'package-lock.json'), JSON.stringify(lock))
  mkdirSync(join(folder, 'node_modules'))
  const install = "import('./scripts/install.mjs').then(({ install }) => install())"
  const script = `mount -t tmpfs none node_modules && touch node_modules/old && node -e "${install}" && ls -A . node_modules`
  const { stdout, status } = spawnSync('unshare', ['-rm', 'sh', '-c', script], {
    cwd: folder,
    encoding: 'utf8',
  })
  rmSync(folder, { recursive: true })
  expect([status, stdout.match(/\.installing|old/g)]).toEqual([0, null])
})
