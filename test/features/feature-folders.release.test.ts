/**
 * Deletes features from a copy of the source, and adds the example in CONTRIBUTING.md. The copy must
 * pass the type check and build, and its agent must join the ring of a complete agent.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { FEATURES } from '../../src/features/list.ts'
import { until } from '../harness/until.ts'
import { setUpAgentFixture } from '../agent/agent-fixture.ts'

const BUILD_INPUTS = [
  ...['src', 'simulations', 'scripts', 'docs', 'README.md', 'LICENSE'],
  ...['package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json'],
]
/** The files outside a feature's folder that may import it. */
const FACADE_FILES = ['src/index.ts', 'src/compose/agent.ts']

const { start } = setUpAgentFixture({ api: 'off' })
/** Not the fixture's folder, because it can be removed only after the child process has ended. */
const base = mkdtempSync(join(tmpdir(), 'murmur-features-'))
const copy = join(base, 'copy')
const apiAddress = `unix:${join(base, 'api.sock')}`
let child: ChildProcess | undefined

beforeEach(() => {
  for (const path of BUILD_INPUTS) cpSync(path, join(copy, path), { recursive: true })
  symlinkSync(resolve('node_modules'), join(copy, 'node_modules'))
})

afterEach(async () => {
  if (child?.kill('SIGKILL') === true) await once(child, 'exit')
  rmSync(base, { recursive: true, force: true })
})

function edit(path: string, change: (text: string) => string): void {
  writeFileSync(join(copy, path), change(readFileSync(join(copy, path), 'utf8')))
}

/** Runs Node in the copy, and returns its output. The output is also part of the error. */
async function runNode(...args: readonly string[]): Promise<string> {
  const running = promisify(execFile)(process.execPath, args, { cwd: copy })
  const { stdout } = await running.catch((error: unknown) => {
    throw new Error(`${String(error)}${(error as { stdout: string }).stdout}`)
  })
  return stdout
}

async function query(...args: readonly string[]): Promise<unknown> {
  return JSON.parse(await runNode('dist/murmur.js', ...args, '--json', '--api', apiAddress))
}

/** Deletes a feature's folder, its line in the list, its part of the facades, and its dependents. */
function deleteFeature(name: string): void {
  for (const dependent of FEATURES.filter(({ requires }) => requires?.includes(name)))
    deleteFeature(dependent.name)
  rmSync(join(copy, 'src/features', name), { recursive: true, force: true })
  const line = new RegExp(`^  { name: '${name}',.*\n`, 'm')
  edit('src/features/list.ts', (text) => text.replace(line, ''))
  const statements = new RegExp(
    `^(import|export)( type)? {[^}]*} from '.*/features/${name}/.*\n`,
    'gm',
  )
  const facadeType = new RegExp(`,\\s+${name}Facade`, 'i')
  for (const path of FACADE_FILES)
    edit(path, (text) => text.replace(statements, '').replace(facadeType, ''))
}

/** Builds the copy, and starts its agent as the second member of a ring. */
async function buildAndJoinRing(): Promise<void> {
  const entries = [
    'src/index.ts',
    'src/cli/main.ts',
    'src/features/*/cli/index.ts',
    'src/entry',
    'simulations/**/*.d.ts',
  ]
  const config = { extends: './tsconfig.json', include: entries }
  writeFileSync(join(copy, 'tsconfig.check.json'), JSON.stringify(config))
  await runNode('node_modules/typescript-native/bin/tsc', '-p', 'tsconfig.check.json')
  const script = "import { build } from './scripts/build.ts'; console.log(await build({}))"
  expect(await runNode('--input-type=module', '--eval', script)).toBe('true\n')

  const seed = await start('complete', { expect: 1 })
  await until(() => seed.node.status(seed.now()).epoch !== null)
  const flags = [
    ...['--name', 'changed', '--bind', '127.0.0.1:0', '--api', apiAddress],
    ...['--data-dir', join(base, 'changed'), '--seeds', seed.address],
  ]
  child = spawn(process.execPath, [join(copy, 'dist/murmur.js'), 'agent', ...flags], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  await until(() => seed.ring().members.length === 2, 'the join')
  await until(() => seed.node.status(seed.now()).nodes.every(({ state }) => state === 'normal'))
  expect(await query('status')).toMatchObject({
    epoch: expect.any(Number),
    nodes: expect.arrayContaining([
      expect.objectContaining({ name: 'changed', liveness: 'up' }),
      expect.objectContaining({ name: 'complete', state: 'normal' }),
    ]),
  })
}

/** Adds one folder and one line. */
function addExampleFeature(): void {
  const section = readFileSync('CONTRIBUTING.md', 'utf8').split('## Add a feature')[1] ?? ''
  const [code = '', commands = '', line = ''] = [...section.matchAll(/```ts\n(.*?)```/gs)].map(
    (match) => match[1],
  )
  mkdirSync(join(copy, 'src/features/load/cli'), { recursive: true })
  writeFileSync(join(copy, 'src/features/load/cli/index.ts'), commands)
  writeFileSync(join(copy, 'src/features/load/index.ts'), code)
  edit('src/features/list.ts', (text) => text.replace(/^]$/m, `${line}]`))
}

// One build serves all changes. test/repository/contributing.medium.test.ts shows for each feature on its
// own which other code refers to it.
test('an agent builds and joins a ring without services and monitoring, and with the example in CONTRIBUTING.md', async () => {
  for (const name of ['services', 'monitoring']) deleteFeature(name)
  addExampleFeature()
  await buildAndJoinRing()
  const help = await runNode('dist/murmur.js', 'help', '--all')
  expect(help.match(/^ +(services|top) /gm)).toBeNull()
  expect(await query('explain', 'changed')).toMatchObject({
    evidence: expect.arrayContaining([expect.objectContaining({ kind: 'load', by: 'changed' })]),
  })
  expect(JSON.parse(await runNode('dist/murmur.js', 'loadavg'))).toHaveLength(3)
})
