/**
 * Installs the package into an empty TypeScript project, once from `npm pack` and once from a git
 * URL. Then compiles the example of each entry point with `strict` and without `skipLibCheck`, and
 * runs it. Needs an npm registry. The git URL covers only committed changes.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as v from 'valibot'
import { TEST_TIMEOUT_MS } from '../harness/until.js'
import { getExamplePath, getExpectedOutput, SUBPATHS } from './entry-points.js'

const COMPILER_OPTIONS = {
  strict: true,
  skipLibCheck: false,
  module: 'nodenext',
  target: 'es2022',
  types: ['node'],
  outDir: 'out',
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-entry-points-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

function run(cwd: string, program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { cwd, encoding: 'utf8', stdio: 'pipe' }).trim()
}

/** Returns `NAME@VERSION` for the version that this project is developed with. */
function withInstalledVersion(name: string): string {
  const manifest: unknown = JSON.parse(readFileSync(`node_modules/${name}/package.json`, 'utf8'))
  return `${name}@${v.parse(v.object({ version: v.string() }), manifest).version}`
}

function createTarball(): string {
  const output = run('.', 'npm', 'pack', '--silent', '--pack-destination', folder)
  return join(folder, output.split('\n').at(-1) ?? '')
}

function getGitUrl(): string {
  return `git+${pathToFileURL(process.cwd()).href}#${run('.', 'git', 'rev-parse', 'HEAD')}`
}

describe.each([
  { source: 'tarball', getSpecifier: createTarball },
  { source: 'git', getSpecifier: getGitUrl },
])('the package installed from $source', ({ source, getSpecifier }) => {
  const project = join(folder, source)

  beforeAll(() => {
    mkdirSync(project)
    writeFileSync(join(project, 'package.json'), JSON.stringify({ type: 'module' }))
    const tsconfig = JSON.stringify({ compilerOptions: COMPILER_OPTIONS })
    writeFileSync(join(project, 'tsconfig.json'), tsconfig)
    for (const path of SUBPATHS.map(getExamplePath))
      copyFileSync(path, join(project, basename(path)))
    const others = ['typescript', '@types/node', 'socket.io'].map(withInstalledVersion)
    run(project, 'npm', 'install', '--no-audit', '--no-fund', getSpecifier(), ...others)
  })

  // The compiler's output is what the other tests run.
  let diagnostics = ''
  beforeAll(() => {
    const tsc = 'node_modules/typescript/bin/tsc'
    const result = spawnSync(process.execPath, [tsc], { cwd: project, encoding: 'utf8' })
    diagnostics = result.stdout + result.stderr
  })

  test('compiles every example in strict mode without skipLibCheck', () => {
    expect(diagnostics).toBe('')
  })

  test.each(SUBPATHS)('runs the example of the entry point %s', (subpath) => {
    const script = join('out', `${basename(getExamplePath(subpath), '.ts')}.js`)
    const { status, stdout, stderr } = spawnSync(process.execPath, [script], {
      cwd: project,
      encoding: 'utf8',
      timeout: TEST_TIMEOUT_MS,
    })
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(stdout).toMatch(getExpectedOutput(subpath))
  })
})
