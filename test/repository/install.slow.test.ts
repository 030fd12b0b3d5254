/** Runs the dependency installer, in a project whose only dependency is a local archive. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const INSTALL = `node -e "import('./scripts/install.ts').then(({ install }) => install())"`

let folder = ''

const run = (script: string, env: NodeJS.ProcessEnv = {}): string =>
  execFileSync('sh', ['-ec', script], {
    cwd: folder,
    env: { ...process.env, ...env },
    encoding: 'utf8',
    stdio: 'pipe',
  })

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-bare-'))
  for (const name of ['scripts', '.npmrc']) cpSync(name, join(folder, name), { recursive: true })
  mkdirSync(join(folder, 'package'))
  writeFileSync(join(folder, 'package/package.json'), '{ "name": "tool", "version": "1.0.0" }')
  const manifest = { scripts: { prepare: 'exit 1' }, devDependencies: { tool: 'file:tool.tgz' } }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  run('tar -czf tool.tgz package; npm install --package-lock-only --ignore-scripts')
})

afterEach(() => rmSync(folder, { recursive: true }))

test('installs the tools even for production, runs no script, and does so only once', () => {
  const script = `${INSTALL}; touch node_modules/mark; ${INSTALL}; ls node_modules`
  expect(run(script, { NODE_ENV: 'production' })).toBe('mark\ntool\n')
})

test('leaves the packages of another checkout alone, if node_modules links to them', () => {
  mkdirSync(join(folder, 'other/theirs'), { recursive: true })
  symlinkSync('other', join(folder, 'node_modules'))
  expect(run(`${INSTALL}; ls node_modules`)).toBe('tool\n')
  expect(readdirSync(join(folder, 'other'))).toEqual(['theirs'])
})

const testWithMounts = spawnSync('unshare', ['-rm', 'true']).status === 0 ? test : test.skip
testWithMounts('works if node_modules is a mounted volume', () => {
  const mount = 'mkdir node_modules; mount -t tmpfs none node_modules; touch node_modules/old'
  const env = { SCRIPT: `${mount}; ${INSTALL}; ls node_modules` }
  expect(run('unshare -rm sh -ec "$SCRIPT"', env)).toBe('tool\n')
})
