/**
 * Packs the current build, and uses it beside only the declared dependencies.
 * `package.release.test.ts` installs the package as a user does, and tests it in full.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { execFileSync, spawn } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { existsSync, globSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SUBPATHS } from '../examples/entry-points.ts'
import { ensureBuilt } from '../harness/built.ts'
import { waitForExit } from '../harness/live-cluster.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'
import { copyRuntimeDependencies } from './installation.ts'

const project = mkdtempSync(join(tmpdir(), 'murmur-packed-'))
const installed = join(project, 'node_modules/murmuration-cluster')
afterAll(() => rmSync(project, { recursive: true, force: true }))

/** Packs a copy without scripts, because `prepare` would rebuild dist/ under other tests. */
function installPackedBuild(): void {
  const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as object
  const source = join(project, 'source')
  cpSync('dist', join(source, 'dist'), { recursive: true })
  writeFileSync(join(source, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }))
  const report = execFileSync('npm', ['pack', '--json'], { cwd: source, encoding: 'utf8' })
  const [{ filename }] = Object.values(JSON.parse(report) as object) as [{ filename: string }]
  mkdirSync(installed, { recursive: true })
  execFileSync('tar', ['xzf', join(source, filename), '-C', installed, '--strip-components=1'])
  copyRuntimeDependencies(project)
}

beforeAll(async () => {
  await ensureBuilt()
  installPackedBuild()
})

test('every packed module imports only packed files and declared packages', () => {
  const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as Record<string, object>
  const declared = Object.keys({ ...manifest['dependencies'], ...manifest['peerDependencies'] })
  const modules = globSync('dist/**/*.js', { cwd: installed, exclude: ['dist/chunks/**'] })
  const missing = modules.flatMap((path) => {
    const isMissing = (name: string): boolean =>
      name.startsWith('.')
        ? !existsSync(join(installed, path, '..', name))
        : !isBuiltin(name) && !declared.some((each) => `${name}/`.startsWith(`${each}/`))
    return [
      ...readFileSync(join(installed, path), 'utf8').matchAll(/^import .* from ['"](.*)['"];$/gm),
    ]
      .filter(([, name = '']) => isMissing(name))
      .map(([, name]) => `${path}: ${name}`)
  })
  expect(modules).toContain('dist/index.js')
  expect(missing).toEqual([])
})

test('the packed package has its command and entry points, and its agent with a store grants a lock', async () => {
  // The socket.io adapter needs an optional peer.
  const imports = SUBPATHS.filter((subpath) => subpath !== './socket.io').map(
    (subpath) => `import 'murmuration-cluster${subpath.slice(1)}'`,
  )
  const script = `${imports.join('\n')}
    import { runAgent } from 'murmuration-cluster'
    const settings = { api: 'off', bind: '127.0.0.1:0', dataDir: 'data', expect: 1, kv: true }
    const agent = await runAgent(settings)
    const lock = await agent.lock('packed')
    console.log(lock.token)
    await lock.release()
    await agent.stop()`
  const run = (...args: string[]) =>
    waitForExit(spawn(process.execPath, args, { cwd: project, timeout: TEST_TIMEOUT_MS }))

  expect(await run('--input-type=module', '--eval', script)).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^\d{14,}\n$/),
  })
  const { out } = await run(join(installed, 'dist/murmur.js'), 'version', '--json')
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
  expect(JSON.parse(out)).toMatchObject({ version })
})
