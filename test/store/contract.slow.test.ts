/**
 * Runs `murmur contract --store` on the example stores, and checks how it fails and how it stops.
 * The runs mostly wait, so they all start at once.
 */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { assertDefined } from '../../src/base/assert.ts'
import { ensureBuilt } from '../harness/built.ts'
import { freeBasePort } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { hasGo, setUpContractRuns, type ContractRun } from './contract-runs.ts'

const testWithGo = hasGo ? test : test.skip

const EXAMPLES = [
  'examples/store/store.ts',
  'go/store/example/main.go',
  'go/store/example/engine.go',
]
const MAX_EXAMPLE_LINES = 120
const RULE_COUNT = 29
/** Scripts depend on these codes of version 0.3.0. */
const RELEASED_CODES = `start rows tokens crash epoch.stale-write epoch.later quorum.write quorum.read
  stream join epoch.stale-read drop drop.stale stream.cancelled decommission epoch.unreported replace`

const run = promisify(execFile)
const { folder, buildNodeStore, buildGoExample, startContract } = setUpContractRuns()
const commands = { typescript: '', go: '' }
const runs = new Map<string, ContractRun>()

beforeAll(async () => {
  await ensureBuilt()
  commands.typescript = await buildNodeStore('examples/store/store.ts')
  runs.set('typescript', startContract(commands.typescript, '--json'))
  if (!hasGo) return
  commands.go = await buildGoExample()
  runs.set('go', startContract(commands.go, '--json'))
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
  const { result, directory } = startContract('echo no-such-store; exit 3')
  const { code, err } = await result
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining('no-such-store') })
  expect(readdirSync(directory)).toEqual([])
})

test('Ctrl-C ends all agents and stores, and deletes their data', async () => {
  const { child, result, directory } = startContract(commands.typescript)
  let output = ''
  child.stdout?.on('data', (chunk) => (output += String(chunk)))
  await until(() => output.includes('PASS'))
  const list = (...args: string[]): string[] =>
    spawnSync('pgrep', args, { encoding: 'utf8' }).stdout.split('\n').filter(Boolean)
  const groups = list('-P', String(child.pid))
  expect(groups.length).toBeGreaterThan(0)
  child.kill('SIGINT')
  expect((await result).code).toBe(1)
  await until(() => list('-g', groups.join(), '-r', 'R,S,D,T').length === 0)
  expect(readdirSync(directory)).toEqual([])
})

/** The store has no agent, so an admitted message gets a reply that reports an error. */
async function expectSecretCheck(command: string): Promise<void> {
  const port = await freeBasePort()
  const cwd = mkdtempSync(join(folder, 'secret-'))
  const env = { ...process.env, MURMUR_API: `127.0.0.1:${port + 1}`, STORE_PORT: String(port) }
  const child = spawn('/bin/sh', ['-c', `exec ${command}`], { cwd, env, stdio: 'ignore' })
  const exited = once(child, 'exit')
  const post = async (authorization?: string): Promise<number | undefined> => {
    const init = {
      method: 'POST',
      body: '{}',
      headers: { ...(authorization && { authorization }) },
    }
    return (await fetch(`http://127.0.0.1:${port}/peer`, init).catch(() => undefined))?.status
  }
  try {
    await until(async () => (await post()) !== undefined)
    const secret = readFileSync(join(cwd, 'store.secret'), 'utf8').trim()
    const headers = [undefined, 'Bearer ', 'Bearer wrong', `Bearer ${secret}`]
    expect(await Promise.all(headers.map(post))).toEqual([401, 401, 401, 200])
    expect(readdirSync(cwd).sort()).toEqual([`store-${port}`, 'store.secret'])
  } finally {
    child.kill()
    await exited
  }
}

test('the TypeScript example rejects a message without the shared secret', () =>
  expectSecretCheck(commands.typescript))

testWithGo('the Go example rejects a message without the shared secret (needs Go)', () =>
  expectSecretCheck(commands.go),
)

async function expectToPass(name: string): Promise<void> {
  const { result, directory } = assertDefined(runs.get(name), name)
  const { code, out, err } = await result
  expect(code === 0 ? err : `${code}: ${out}${err}`).toBe('')
  const results = JSON.parse(out) as { code: string; section: string }[]
  const passed = expect.objectContaining({ problem: null, key: null, skipped: null })
  expect(results).toEqual(Array(RULE_COUNT).fill(passed))
  expect(results.map((each) => each.code)).toEqual(
    expect.arrayContaining(RELEASED_CODES.split(/\s+/)),
  )
  const headings = readFileSync('docs/own-data.md', 'utf8').match(/(?<=^#+ ).+/gm) ?? []
  const anchors = headings.map((text) => text.toLowerCase().replace("'", '').replaceAll(' ', '-'))
  for (const { section } of results) expect(anchors).toContain(section.split('#')[1])
  expect(readdirSync(directory)).toEqual([])
}

test('the TypeScript example passes every rule', () => expectToPass('typescript'))

testWithGo('the Go example passes every rule (needs Go)', () => expectToPass('go'))
