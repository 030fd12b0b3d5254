/**
 * Tests the build and install scripts, which run before any dependency is installed, and checks
 * package-lock.json.
 */
import { describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import * as v from 'valibot'
import { findDifference } from '../../scripts/install.ts'

/** Copies the given project files into a new temporary directory. */
function copyToTempDir(...names: readonly string[]): string {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-bare-'))
  for (const name of names) cpSync(name, join(folder, name), { recursive: true })
  return folder
}

test('a build step reruns only if its input hash changed or an output is missing', () => {
  const folder = copyToTempDir('scripts', 'package.json')
  for (const name of ['src', 'node_modules']) symlinkSync(resolve(name), join(folder, name))
  const script = `
    import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
    import { once } from './scripts/build.ts'
    const file = process.cwd() + '/dist/made.js'
    const work = async () => { console.log('made'); mkdirSync('dist', { recursive: true }); writeFileSync(file, ''); return true }
    for (const hash of ['a', 'a', 'b', 'b']) await once('part', hash, work, () => [file])
    rmSync(file)
    await once('part', 'b', work, () => [file])`
  const args = ['--input-type=module', '--eval', script]
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
  rmSync(folder, { recursive: true })
  expect([stdout, stderr]).toEqual(['made\n'.repeat(3), ''])
})

describe('the dependency installer', () => {
  const lock = {
    '': { version: '0.1.0' },
    'node_modules/a': { version: '1.0.0', integrity: 'sha512-a' },
    'node_modules/b': { version: '2.0.0', integrity: 'sha512-b', optional: true },
  }
  const a = lock['node_modules/a']

  test.each([
    { scenario: 'everything', installed: { ...lock }, difference: null },
    { scenario: 'all but what is optional', installed: { 'node_modules/a': a }, difference: null },
    { scenario: 'nothing', installed: null, difference: 'none is installed yet' },
    {
      scenario: 'too little',
      installed: { 'node_modules/b': lock['node_modules/b'] },
      difference: 'node_modules/a is missing',
    },
    {
      scenario: 'another version',
      installed: { 'node_modules/a': { ...a, version: '1.0.1' } },
      difference: 'node_modules/a is not the one of the lock file',
    },
    {
      scenario: 'other content',
      installed: { 'node_modules/a': { ...a, integrity: 'sha512-x' } },
      difference: 'node_modules/a is not the one of the lock file',
    },
  ])(
    'compares the lock file with an installation that has $scenario',
    ({ installed, difference }) => {
      expect(findDifference(lock, installed)).toBe(difference)
    },
  )

  test('loads without any installed packages', () => {
    const folder = copyToTempDir('scripts', 'package.json')
    const args = ['--input-type=module', '--eval', "await import('./scripts/install.ts')"]
    const { stderr } = spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8' })
    rmSync(folder, { recursive: true })
    expect(stderr).toBe('')
  })

  test('reports a missing lock file', () => {
    expect(findDifference(null, lock)).toBe('there is no lock file')
  })
})

describe('the lock file', () => {
  const Lock = v.object({
    packages: v.record(
      v.string(),
      v.object({
        version: v.optional(v.string()),
        integrity: v.optional(v.string()),
        optionalDependencies: v.optional(v.record(v.string(), v.string())),
      }),
    ),
  })
  const text = readFileSync('package-lock.json', 'utf8')
  const entries = Object.entries(v.parse(Lock, JSON.parse(text)).packages)
  const packages = entries.filter(([path]) => path !== '')

  test('contains no registry URLs', () => {
    expect(text).not.toMatch(/"resolved"|https?:\/\/[^"]*\.tgz/)
  })

  test('has an integrity hash for every package', () => {
    expect(packages.length).toBeGreaterThan(100)
    expect(packages.filter(([, entry]) => entry.integrity === undefined)).toEqual([])
  })

  test('lists the optional packages of every platform, as npm ci requires', () => {
    const known = new Set(packages.map(([path]) => path.replace(/^.*node_modules\//, '')))
    const optionalNames = packages.flatMap(([, entry]) =>
      Object.keys(entry.optionalDependencies ?? {}),
    )
    expect(optionalNames.length).toBeGreaterThan(10)
    expect(optionalNames.filter((name) => !known.has(name))).toEqual([])
  })
})
