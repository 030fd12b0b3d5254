/** Runs the examples unchanged and checks their output against examples/README.md. */
import { afterAll, describe, expect, test } from '@jest/globals'
import { execFile, spawn, type ChildProcessByStdio } from 'node:child_process'
import { readFileSync } from 'node:fs'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { assertDefined } from '../../src/base/assert.ts'
import { loadConfiguration } from '../../src/agent/configuration/configuration.ts'
import { bundleTestProgram } from '../harness/bundled.ts'
import { awaitWithTimeout, TEST_TIMEOUT_MS, until } from '../harness/until.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'

const root = fileURLToPath(new URL('../../', import.meta.url))

test('embed.ts runs two agents in one process and reports up and left events', async () => {
  const program = fileURLToPath(await bundleTestProgram('examples/embed.ts'))
  const run = promisify(execFile)(process.execPath, [program], {
    cwd: root,
    timeout: TEST_TIMEOUT_MS,
  })
  const { stdout } = await awaitWithTimeout(run, `the end of ${program}`)
  const lines = stdout.trim().split('\n')
  expect([...lines].sort()).toEqual(
    [
      'ada sees ada up, bob up',
      'ada: ada is up, send it work',
      'ada: bob has left',
      'ada: bob is up, send it work',
      'bob: ada is up, send it work',
      'bob: bob is up, send it work',
    ].sort(),
  )
  expect(lines.at(-1)).toBe('ada: bob has left')
  const page = readFileSync(`${root}examples/README.md`, 'utf8')
  for (const line of lines) expect(page).toContain(line)
})

describe('sharding over a live ring', () => {
  const cluster = new LiveCluster()
  let shard: ChildProcessByStdio<null, Readable, null> | undefined
  afterAll(() => {
    shard?.kill()
    return cluster.close()
  })

  test('shard.ts moves only the words of a node that joins or leaves', async () => {
    await ensureBuilt()
    const basePort = String(await freeBasePort())
    await cluster.murmur('local', 'up', '-n', '3', '--detach', '--base-port', basePort)
    const api = cluster.url('n1').replace('http://', '')
    const args = [fileURLToPath(await bundleTestProgram('examples/shard.ts')), api, 'docs/api.md']
    shard = spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'pipe', 'ignore'] })
    const output = new OutputMatcher(shard.stdout)
    const [, words = ''] = await output.match(/^(\d+) words over 3 nodes$/m)
    expect(Number(words)).toBeGreaterThan(300)
    await cluster.murmur('local', 'add')
    const createMovePattern = (change: string, nodeCount: string): RegExp =>
      new RegExp(
        `^${change}: (\\d+) of \\d+ words move.*\\n((?: {2}.*\\n)+)\\d+ words over ${nodeCount}`,
        'm',
      )
    const [, joined, toJoiner = ''] = await output.match(createMovePattern('n4 joined', '4 nodes'))
    expect(toJoiner).toMatch(/^( {2}n[123] → n4 .*\n)+$/)
    expect(sumMovedWords(toJoiner)).toBe(Number(joined))
    await cluster.murmur('leave', '--api', 'n2')
    const [, left, fromLeaver = ''] = await output.match(createMovePattern('n2 left', '3 nodes'))
    expect(fromLeaver).toMatch(/^( {2}n2 → n[134] .*\n)+$/)
    expect(sumMovedWords(fromLeaver)).toBe(Number(left))
  })
})

/** Sums the counts in lines such as `  n1 → n4   179  16.2 %`. */
function sumMovedWords(lines: string): number {
  return [...lines.matchAll(/ (\d+) {2}/g)].reduce((total, [, count]) => total + Number(count), 0)
}

/** Collects the output of a process and waits for patterns in it. */
class OutputMatcher {
  private text = ''

  constructor(stream: Readable) {
    stream.on('data', (chunk) => (this.text += String(chunk)))
  }

  async match(pattern: RegExp): Promise<RegExpExecArray> {
    await until(() => pattern.test(this.text) && this.text.endsWith('\n'), String(pattern))
    return assertDefined(pattern.exec(this.text), 'a match')
  }
}

test('the example configuration is valid, with and without its commented-out settings', async () => {
  const text = readFileSync(`${root}examples/agent.yaml`, 'utf8')
  const uncommented = text.replace(/^# (?=[a-zA-Z]+:( \S+)?$| {2}- )/gm, '')
  const load = (content: string) =>
    loadConfiguration({
      flags: { config: 'agent.yaml' },
      env: {},
      readFile: () => Promise.resolve(content),
    })
  const configuration = { join: '/etc/murmur/join', dataDir: '/var/lib/murmur' }
  expect(await load(text)).toMatchObject({ kind: 'settled', configuration, warnings: [] })
  const uncommentedSettings = { name: 'db1', cluster: 'orders', rack: 'r1', bind: '10.0.0.1:7946' }
  expect(await load(uncommented)).toMatchObject({
    kind: 'settled',
    configuration: { ...configuration, ...uncommentedSettings, seeds: { length: 3 } },
    warnings: [],
  })
})
