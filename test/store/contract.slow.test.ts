/**
 * Runs `murmur contract --store` on the example stores, and checks how it fails and how it stops.
 * The runs mostly wait, so they all start at once.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { build } from 'esbuild'
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { assertDefined } from '../../src/base/assert.js'
import { shellQuote } from '../../src/base/shell-quote.js'
import { ensureBuilt } from '../harness/built.js'
import { waitForExit, type CommandResult } from '../harness/live-cluster.js'
import { until } from '../harness/until.js'

const EXAMPLES = ['examples/store/store.ts', 'go/store/example/main.go']
const MAX_EXAMPLE_LINES = 120
const RULE_COUNT = 17
const EPOCH_CHECK = /\w+\.epoch < since\b/g

const run = promisify(execFile)
const hasGo = spawnSync('go', ['version']).error === undefined
const testWithGo = hasGo ? test : test.skip
const folder = mkdtempSync(join(tmpdir(), 'murmur-stores-'))
const runs = new Map<string, { child: ChildProcess; result: Promise<CommandResult> }>()

/** Each run has its own temporary directory, `folder`/`name`. */
function startContract(name: string, command: string, ...flags: string[]) {
  const env = { ...process.env, TMPDIR: join(folder, name) }
  mkdirSync(env.TMPDIR)
  const args = ['dist/murmur.js', 'contract', '--store', command, ...flags]
  const child = spawn(process.execPath, args, { env })
  const started = { child, result: waitForExit(child) }
  runs.set(name, started)
  return started
}

const getResult = (name: string) => assertDefined(runs.get(name), name).result
const getNodeCommand = (file: string): string =>
  [process.execPath, join(folder, file)].map(shellQuote).join(' ')

beforeAll(async () => {
  await ensureBuilt()
  const outfile = join(folder, 'store.mjs')
  const options = { bundle: true, platform: 'node', format: 'esm' } as const
  await build({ ...options, entryPoints: ['examples/store/store.ts'], outfile })
  const bundle = readFileSync(outfile, 'utf8')
  expect(bundle.match(EPOCH_CHECK)).toHaveLength(1)
  writeFileSync(join(folder, 'faulty.mjs'), bundle.replace(EPOCH_CHECK, 'false'))
  startContract('typescript', getNodeCommand('store.mjs'), '--json')
  startContract('faulty', getNodeCommand('faulty.mjs'), '--json')
  if (!hasGo) return
  const program = join(folder, 'go-store')
  await run('go', ['build', '-C', 'go/store', '-buildvcs=false', '-o', program, './example'])
  startContract('go', shellQuote(program), '--json')
})

afterAll(async () => {
  for (const { child } of runs.values()) child.kill()
  await Promise.all([...runs.values()].map(({ result }) => result))
  rmSync(folder, { recursive: true, force: true })
})

test.each(EXAMPLES)(`%s has at most ${MAX_EXAMPLE_LINES} lines`, (path) => {
  const lines = readFileSync(path, 'utf8').trimEnd().split('\n')
  expect(lines.length).toBeLessThanOrEqual(MAX_EXAMPLE_LINES)
})

testWithGo('the Go module is formatted, and passes go vet and its tests (needs Go)', async () => {
  const options = { cwd: 'go/store' }
  expect((await run('gofmt', ['-l', '.'], options)).stdout).toBe('')
  await run('go', ['vet', './...'], options)
  await run('go', ['test', '.'], options)
})

test('a command that cannot start is a usage error, which shows its output', async () => {
  const { code, err } = await startContract('broken', 'echo no-such-store; exit 3').result
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('no-such-store') })
  expect(readdirSync(join(folder, 'broken'))).toEqual([])
})

test('Ctrl-C ends all agents and stores, and deletes their data', async () => {
  const { child, result } = startContract('interrupted', getNodeCommand('store.mjs'))
  let output = ''
  child.stdout.on('data', (chunk) => (output += String(chunk)))
  await until(() => output.includes('PASS'))
  const list = (...args: string[]): string[] =>
    spawnSync('pgrep', args, { encoding: 'utf8' }).stdout.split('\n').filter(Boolean)
  const groups = list('-P', String(child.pid))
  expect(groups.length).toBeGreaterThan(0)
  child.kill('SIGINT')
  expect((await result).code).toBe(1)
  await until(() => list('-g', groups.join(), '-r', 'R,S,D,T').length === 0)
  expect(readdirSync(join(folder, 'interrupted'))).toEqual([])
})

test('a store without the epoch check fails, with the rule, the key and the section', async () => {
  const { code, out } = await getResult('faulty')
  expect((JSON.parse(out) as unknown[]).at(-1)).toMatchObject({
    code: 'epoch.stale-write',
    problem: expect.any(String),
    key: expect.stringMatching(/^stale-write-/),
    section: 'docs/own-data.md#route-requests-by-epoch',
  })
  expect(code).toBe(1)
})

async function expectToPass(name: string): Promise<void> {
  const { code, out, err } = await getResult(name)
  expect(code === 0 ? err : `${code}: ${out}${err}`).toBe('')
  const results = JSON.parse(out) as { problem: string | null; section: string }[]
  expect(results.map(({ problem }) => problem)).toEqual(Array(RULE_COUNT).fill(null))
  const headings = readFileSync('docs/own-data.md', 'utf8').match(/(?<=^#+ ).+/gm) ?? []
  const anchors = headings.map((text) => text.toLowerCase().replace("'", '').replaceAll(' ', '-'))
  for (const { section } of results) expect(anchors).toContain(section.split('#')[1])
  expect(readdirSync(join(folder, name))).toEqual([])
}

test('the TypeScript example passes every rule', () => expectToPass('typescript'))

testWithGo('the Go example passes every rule (needs Go)', () => expectToPass('go'))
