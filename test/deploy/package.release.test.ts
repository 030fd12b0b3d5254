/**
 * Tests the package as npm builds, packs and installs it from a git URL. The examples of the entry
 * points run in that installation. The other tests use a copy with only the declared dependencies.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { copyFileSync, cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { existsSync, realpathSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, posix, relative, resolve } from 'node:path'
import ts from 'typescript'
import * as v from 'valibot'
import { listFiles } from '../../scripts/files.ts'
import {
  DECLARATION_FILES,
  getExamplePath,
  getExpectedOutput,
  SUBPATHS,
} from '../examples/entry-points.ts'
import { TEST_TIMEOUT_MS, until } from '../harness/until.ts'
import { waitForExit } from '../harness/live-cluster.ts'
import { commitWorkingTree, copyRuntimeDependencies, installFromGit } from './installation.ts'

const Manifest = v.object({
  dependencies: v.record(v.string(), v.string()),
  peerDependencies: v.record(v.string(), v.string()),
  exports: v.record(v.string(), v.object({ types: v.string() })),
})

const PACKAGE_PATH = 'node_modules/murmuration-cluster'
const COMPILER_OPTIONS = {
  strict: true,
  skipLibCheck: false,
  module: 'nodenext',
  target: 'es2022',
  types: ['node'],
  outDir: 'out',
}

const read = (path: string): string => readFileSync(path, 'utf8')
const folder = mkdtempSync(join(tmpdir(), 'murmur-package-'))
/** The project into which npm installs the package, with what the examples need. */
const examples = join(folder, 'examples')
/** A project with only the package and its declared dependencies. */
const project = join(folder, 'project')
const installed = join(project, PACKAGE_PATH)
let commit = ''
let files: readonly string[] = []

beforeAll(() => {
  const repository = join(folder, 'repository')
  commit = commitWorkingTree(repository)
  installFromGit(examples, repository, ['@types/node', 'socket.io'])
  cpSync(join(examples, PACKAGE_PATH), installed, { recursive: true })
  files = listFiles(installed).map((path) => relative(installed, path))
  copyRuntimeDependencies(project)
  writeFileSync(join(project, 'package.json'), '{ "type": "module" }')
}, 2 * TEST_TIMEOUT_MS)

afterAll(() => rmSync(folder, { recursive: true, force: true }))

function readFirstSample(page: string): string {
  return /```ts\n(.*?)```/s.exec(read(page))?.[1] ?? ''
}

/** Returns the modules and packages that `entry` imports, transitively. */
function collectImports(entry: string) {
  const packages = new Set<string>()
  const modules = new Set<string>()
  const visit = (path: string): void => {
    if (modules.has(path)) return
    modules.add(path)
    const imports = /^(?:import|export) .*from '([^']+)'|\b(?:import|require)\(['"]([^'"]+)['"]\)/gm
    for (const [, staticImport, dynamicImport] of read(join(installed, path)).matchAll(imports)) {
      const from = staticImport ?? dynamicImport ?? ''
      const file = entry.endsWith('.d.ts') ? from.replace(/\.js$/, '.d.ts') : from
      if (from.startsWith('.')) visit(join(dirname(path), file))
      else if (!from.startsWith('node:'))
        packages.add(from.split('/', from.startsWith('@') ? 2 : 1).join('/'))
    }
  }
  visit(entry)
  return { modules: [...modules], packages: [...packages].sort() }
}

describe('the package', () => {
  test('runs the sample of the README in a JavaScript project', async () => {
    writeFileSync(join(project, 'sample.js'), readFirstSample('README.md'))
    // A private home directory hides other instances on this machine.
    const env = { ...process.env, HOME: project }
    const program = spawn(process.execPath, ['sample.js'], {
      cwd: project,
      env,
      timeout: TEST_TIMEOUT_MS,
    })
    program.stdout.once('data', () => program.kill())
    const { out, err } = await waitForExit(program)
    expect({ out, err }).toEqual({ out: 'This instance is the leader\n', err: '' })
  })

  test('lets a leader hand over before SIGTERM ends the process', async () => {
    writeFileSync(
      join(project, 'lead.js'),
      `import { configurationOf, runAgent } from 'murmuration-cluster'
      const agent = await runAgent(configurationOf({ api: 'off', bind: '127.0.0.1:0', dataDir: 'lead', expect: 1 }))
      await agent.lead('timer', async ({ signal }) => {
        console.log('leads')
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
        console.log('hands over')
      })`,
    )
    const program = spawn(process.execPath, ['lead.js'], { cwd: project })
    let output = ''
    program.stdout.on('data', (chunk) => {
      output += String(chunk)
      if (output === 'leads\n') program.kill()
    })
    const signal = await new Promise((resolve) =>
      program.on('close', (_, exitSignal) => resolve(exitSignal)),
    )
    expect([output, signal]).toEqual(['leads\nhands over\n', 'SIGTERM'])
  })

  const modules = {
    nodenext: { module: 'nodenext' },
    'a bundler': { module: 'esnext', moduleResolution: 'bundler' },
  }
  for (const [name, module] of Object.entries(modules))
    test(`compiles in a strict TypeScript project for ${name}`, () => {
      const types = join(project, 'node_modules/@types/node')
      cpSync('node_modules/@types/node', types, { recursive: true })
      cpSync('node_modules/undici-types', join(project, 'node_modules/undici-types'), {
        recursive: true,
      })
      const strict = { strict: true, exactOptionalPropertyTypes: true, skipLibCheck: false }
      const compilerOptions = {
        ...module,
        ...strict,
        target: 'es2022',
        noEmit: true,
        types: ['node'],
      }
      const config = join(project, `tsconfig.${name.replace(' ', '-')}.json`)
      writeFileSync(config, JSON.stringify({ compilerOptions, files: ['sample.ts', 'client.ts'] }))
      writeFileSync(join(project, 'sample.ts'), readFirstSample('README.md'))
      writeFileSync(join(project, 'client.ts'), readFirstSample('docs/clients.md'))
      const compiler = join(process.cwd(), 'node_modules/typescript-native/bin/tsc')
      const { stdout } = spawnSync(process.execPath, [compiler, '-p', config], { encoding: 'utf8' })
      expect(stdout).toBe('')
    })

  test('includes a CLI that can start an agent', async () => {
    const flags = ['--bind', '127.0.0.1:0', '--api', '127.0.0.1:0', '--kv', '--expect', '1']
    // The README's sample has already bootstrapped a ring in the default data directory.
    flags.push('--data-dir', 'command')
    const args = [join(installed, 'dist/murmur.js'), 'agent', ...flags, '--log-format', 'json']
    const agent = spawn(process.execPath, args, { cwd: project })
    let output = ''
    agent.stdout.on('data', (chunk) => (output += String(chunk)))
    agent.stderr.on('data', (chunk) => (output += String(chunk)))
    try {
      await until(() => /"event":"ring.founded"/.test(output) || agent.exitCode !== null, 'a ring')
      expect(output).toContain('"event":"ring.founded"')
    } finally {
      agent.kill()
    }
  })

  test('declares exactly the dependencies that its library modules import', () => {
    const manifest = v.parse(Manifest, JSON.parse(read(join(installed, 'package.json'))))
    const imported = Object.values(manifest.exports).flatMap(
      ({ types }) => collectImports(types.replace(/\.d\.ts$/, '.js')).packages,
    )
    const declared = Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies })
    expect(new Set(imported)).toEqual(new Set(declared))
  })

  test('has declarations that need no development dependency', () => {
    const { packages } = collectImports('dist/index.d.ts')
    const untyped = packages.filter((name) => existsSync(`node_modules/@types/${name}`))
    expect([packages.length > 0, untyped]).toEqual([true, []])
  })

  test('has declarations for compilers that ignore `exports`', () => {
    const manifest = v.parse(Manifest, JSON.parse(read(join(installed, 'package.json'))))
    // oxlint-disable-next-line typescript/no-deprecated -- the test is about this old resolution
    const options = { moduleResolution: ts.ModuleResolutionKind.Node10 }
    for (const [subpath, { types }] of Object.entries(manifest.exports)) {
      const name = posix.join('murmuration-cluster', subpath)
      const { resolvedModule } = ts.resolveModuleName(name, join(project, 'a.ts'), options, ts.sys)
      expect(resolvedModule?.resolvedFileName).toBe(realpathSync(join(installed, types)))
    }
  })

  test('has a client entry point that imports no agent code', () => {
    const { modules, packages } = collectImports('dist/client/index.js')
    expect(packages).toEqual(['valibot'])
    expect(modules.filter((path) => !/^dist\/(client|base)\//.test(path))).toEqual([])
  })

  test('includes every file that its pages link to, and no source maps or tests', () => {
    const pages = files.filter((path) => path.endsWith('.md'))
    const brokenLinks = pages.flatMap((page) =>
      [...read(join(installed, page)).matchAll(/\]\(([^)#\s]+)[^)]*\)/g)]
        .map(([, link = '']) => link)
        .filter((link) => !/^https?:/.test(link))
        .filter((link) => {
          const path = posix.join(posix.dirname(page), link)
          return !files.some((each) => each === path || each.startsWith(`${path}/`))
        })
        .map((link) => `${page}: ${link}`),
    )
    expect(pages).toContain('README.md')
    expect(brokenLinks).toEqual([])
    expect(
      files.filter((path) => /\.map$|^dist\/\.|^test\/|_test\.go$|testdata/.test(path)),
    ).toEqual([])
  })

  test('lists the licence of every bundled package', () => {
    const text = read(join(installed, 'dist/LICENSES.txt'))
    for (const name of ['commander', '@observablehq/plot', 'd3-scale', 'linkedom', 'valibot'])
      expect(text).toMatch(new RegExp(`^${name} \\d+\\.\\d+\\.\\d+ \\(`, 'm'))
    expect(text).toContain('Permission is hereby granted')
  })
})

describe('the installed package', () => {
  let diagnostics = ''

  // The compiler's output is what the other tests run.
  beforeAll(() => {
    const tsconfig = JSON.stringify({ compilerOptions: COMPILER_OPTIONS })
    writeFileSync(join(examples, 'tsconfig.json'), tsconfig)
    for (const path of SUBPATHS.map(getExamplePath))
      copyFileSync(path, join(examples, basename(path)))
    const tsc = resolve('node_modules/typescript/bin/tsc')
    const result = spawnSync(process.execPath, [tsc], { cwd: examples, encoding: 'utf8' })
    diagnostics = result.stdout + result.stderr
  })

  test('compiles every example in strict mode without skipLibCheck', () => {
    expect(diagnostics).toBe('')
  })

  test.each(SUBPATHS)('runs the example of the entry point %s', (subpath) => {
    const script = join('out', `${basename(getExamplePath(subpath), '.ts')}.js`)
    const { status, stdout, stderr } = spawnSync(process.execPath, [script], {
      cwd: examples,
      encoding: 'utf8',
      timeout: TEST_TIMEOUT_MS,
    })
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
    expect(stdout).toMatch(getExpectedOutput(subpath))
  })

  test('has its command, and every entry point with its types', () => {
    const options = { cwd: examples, encoding: 'utf8' } as const
    expect(DECLARATION_FILES.filter((path) => !existsSync(join(installed, path)))).toEqual([])
    const imports = SUBPATHS.map((subpath) => `import 'murmuration-cluster${subpath.slice(1)}'`)
    execFileSync(process.execPath, ['--input-type=module', '--eval', imports.join('\n')], options)
    const version = execFileSync('node_modules/.bin/murmur', ['version', '--json'], options)
    expect(JSON.parse(version)).toMatchObject({ commit: commit.slice(0, 8) })
  })
})
