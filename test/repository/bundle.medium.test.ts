/** Tests the bundled build. In particular, dynamic imports must behave as they do in plain Node. */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { spawnSync, type SpawnSyncReturns } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { agentOptions, bundleOptions, gossipEntryOptions } from '../../scripts/bundle.ts'
import { readCommit } from '../../scripts/commit.ts'
import { manifest } from '../../scripts/node-version.mjs'
import { ensureBuilt } from '../harness/built.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const program = `
declare const MURMUR_VERSION: string
const { ClassicLevel } = await import('classic-level')
const { parse } = await import('yaml')
console.log(typeof ClassicLevel, parse('[1, 2]').length)
console.log(MURMUR_VERSION)
const level = new ClassicLevel(process.argv[2])
await level.put('a', 'b')
console.log(await level.get('a'))
`

function runNode(...args: readonly string[]): SpawnSyncReturns<string> {
  return spawnSync(process.execPath, args, { encoding: 'utf8', timeout: TEST_TIMEOUT_MS })
}

describe('the bundle', () => {
  let folder = ''

  beforeAll(async () => {
    await ensureBuilt()
    // Created under node_modules so that packages resolve as they do from dist/.
    folder = mkdtempSync(join('node_modules', '.bundle-'))
    writeFileSync(join(folder, 'program.ts'), program)
  })

  afterAll(() => rmSync(folder, { recursive: true }))

  test('resolves named exports of CommonJS packages and the native LevelDB binding', async () => {
    const outdir = join(folder, 'out')
    const entry = join(folder, 'program.ts')
    await build({ ...bundleOptions(entry), outdir, write: true })
    const args = [join(outdir, 'murmur.js'), join(folder, 'level')]
    const { stdout, stderr } = runNode(...args)
    expect(stderr).toBe('')
    expect(stdout.split('\n')).toEqual(['function 2', manifest.version, 'b', ''])
    expect(readdirSync(join(outdir, 'chunks')).length).toBeGreaterThan(2)
  })

  test('starts an agent with the API routes, and without an import of a built-in module', async () => {
    const { metafile } = await build({ ...agentOptions(), metafile: true })
    const processChunk = Object.keys(metafile.outputs).filter(
      (file) => 'src/compose/agent-process.ts' in (metafile.outputs[file]?.inputs ?? {}),
    )
    const staticImports = new Set(['dist/murmur-agent.js', ...processChunk])
    for (const file of staticImports)
      for (const { path, kind } of metafile.outputs[file]?.imports ?? [])
        if (kind === 'import-statement') staticImports.add(path)
    const inputs = [...staticImports].flatMap((file) =>
      Object.keys(metafile.outputs[file]?.inputs ?? {}),
    )
    // An upgrade replaces the files of a running agent, and then asks it whether it may stop.
    expect(inputs).toEqual(
      expect.arrayContaining(['src/agent/api/router.ts', 'src/reports/stop-safety.ts']),
    )
    // An import of node:http, for example, would load fetch.
    expect([...staticImports].filter((path) => path.startsWith('node:'))).toEqual([])
  })

  test('runs a query without loading fetch or node:crypto', () => {
    const report = `process.on('exit', () => console.log(process.moduleLoadList.join()))`
    const preload = join(folder, 'report.cjs')
    writeFileSync(preload, report)
    const args = ['dist/murmur.js', 'status', '--api', `unix:./${folder}/absent.sock`]
    const { stdout } = runNode('--require', `./${preload}`, ...args)
    expect(stdout).toContain('NativeModule _http_client')
    expect(stdout).not.toMatch(/undici|NativeModule crypto/)
  })

  test('starts as a command', () => {
    expect(readFileSync('dist/murmur.js', 'utf8')).toMatch(/^#!\/usr\/bin\/env node\n/)
    const { stdout } = runNode('dist/murmur.js', '--version')
    expect(stdout).toContain(manifest.version)
  })

  test('reports the commit from which it was built', () => {
    const { stdout } = runNode('dist/murmur.js', 'version', '--json')
    expect(JSON.parse(stdout)).toMatchObject({ version: manifest.version, commit: readCommit() })
  })

  test('reports an unsupported Node version before loading anything else', () => {
    const fakeOldNode =
      'data:text/javascript,Object.defineProperty(process, "versions", { value: { node: "18.20.8" } })'
    const { stderr, status } = runNode('--import', fakeOldNode, 'dist/murmur.js', 'agent', '--new')
    expect(stderr).toMatch(/^Murmuration needs Node .* this is Node 18\.20\.8: install .*\.\n$/)
    expect(status).toBe(1)
  })

  test('prints a short report for an uncaught error, without minified source lines', () => {
    // Throws only after the command has installed its uncaughtException handler.
    const throwLater =
      'data:text/javascript,const timer = setInterval(() => {' +
      'if (process.listenerCount("uncaughtException") === 0) return;' +
      'clearInterval(timer); throw new Error("odd") }, 10)'
    const args = [
      '--import',
      throwLater,
      'dist/murmur.js',
      'simulate',
      'convergence',
      '--nodes',
      '200',
    ]
    const { stderr, status } = runNode(...args)
    expect(stderr).toMatch(/murmur: internal error.*\nError: odd\n {4}at /)
    expect(stderr.split('\n').every((line) => line.length < 500)).toBe(true)
    expect(status).toBe(1)
  })

  test('comes with the library and its types', () => {
    expect(existsSync('dist/index.js')).toBe(true)
    expect(existsSync('dist/index.d.ts')).toBe(true)
  })
})

test('the bundle of /gossip imports no package or HTTP module, and files only for the loopback key', async () => {
  const { metafile } = await build({ ...gossipEntryOptions(), metafile: true })
  const inputs = Object.keys(metafile.inputs)
  expect(inputs).toContain('builtin:node:dgram')
  expect(inputs.filter((name) => name.startsWith('builtin:node:http'))).toEqual([])
  const usingFiles = inputs.filter((name) =>
    metafile.inputs[name]?.imports.some(({ path }) => path.startsWith('builtin:node:fs')),
  )
  const names = ['disk/loopback-key', 'disk/private-files', 'disk/user-directory']
  expect(usingFiles.toSorted()).toEqual(names.map((name) => `src/agent/${name}.ts`))
  expect(inputs.filter((path) => !/^(src\/|builtin:)/.test(path))).toEqual([])
})
