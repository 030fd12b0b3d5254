/**
 * A member's name contains terminal escape codes, a forged status row and a bidirectional override.
 * Output for humans must escape the name, and JSON must preserve it.
 */
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { openLog } from '../../src/agent/events/agent-log.ts'
import { runCli } from '../../src/cli/run.ts'
import { awaitWithTimeout, until } from '../harness/until.ts'
import { FakeContext } from './fake-context.ts'

const HOSTILE_NAME = 'n9\u001b[31m\u009b5m\u202e\nUN  forged-row'
/** Matches any unescaped part of the name, including the forged row after the line break. */
const UNESCAPED_PATTERN = /[\u001b\u009b\u202e]|^UN {2}forged-row/m

let folder = ''
const agents: Agent[] = []
let log = ''

async function startTestAgent(name: string, seeds: readonly string[]): Promise<Agent> {
  const dataDir = join(folder, String(agents.length))
  const timing = { expect: 2, probePeriod: 200, gossipPeriod: 50, proposerDelay: 50 }
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir, seeds }
  const out = new PassThrough().on('data', (chunk: Buffer) => (log += chunk.toString()))
  const options = { log: openLog({ format: 'text', level: 'debug', out, err: out }) }
  const started = await runAgent({ ...configurationOf({ ...addresses, ...timing }), name }, options)
  agents.push(started)
  await started.ready
  return started
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-hostile-'))
  const first = await startTestAgent('n1', [])
  const ringFormed = new Promise<void>((resolve) => {
    first.subscribe(({ event }) => (event === 'ring.changed' ? resolve() : undefined))
  })
  await startTestAgent(HOSTILE_NAME, [first.address])
  await awaitWithTimeout(ringFormed, 'a ring of both')
})

afterAll(async () => {
  await Promise.all(agents.map((each) => each.stop('now')))
  rmSync(folder, { recursive: true })
})

async function runForOutput(...args: readonly string[]): Promise<string> {
  const context = new FakeContext()
  context.cwd = folder
  await runCli(args, context)
  return context.out.text + context.err.text
}

const getApi = (): string => agents[0]?.api ?? ''

const COMMANDS_LISTING_MEMBERS = ['status', 'ring', 'explain', 'gossipinfo', 'remove']

test.each([
  ['status', '-r'],
  ['ring', '-r'],
  ['ring', '--draw'],
  ['explain', HOSTILE_NAME],
  ['explain', `${HOSTILE_NAME}?`],
  ['gossipinfo'],
  ['failuredetector'],
  ['describecluster'],
  ['keyspace', 'sizes'],
  ['endpoints', 'shop', 'key', '--replication', 'dc1=2'],
  ['remove', HOSTILE_NAME, '--dry-run'],
  ['moves'],
  ['doctor'],
  ['info'],
])('%s %s escapes a hostile node name', async (...args) => {
  const text = await runForOutput(...args, '--api', getApi())
  expect(text).not.toMatch(UNESCAPED_PATTERN)
  if (args[1] === '--draw') expect(text).toContain('n9… forged-row')
  else if (COMMANDS_LISTING_MEMBERS.includes(args[0]))
    expect(text).toContain('n9\\u001b[31m\\u009b5m\\u202e\\u000aUN  forged-row')
})

test.each([
  { args: ['ring', '--draw', '--watch'], shows: /\[\w\] n1 / },
  { args: ['failuredetector', '--watch'], shows: / s ago +\[[#.]+\] [\d.]+ of 8 +n1/ },
])(
  '$args.0 --watch escapes the name, and restores the screen on Ctrl-C',
  async ({ args, shows }) => {
    const context = new FakeContext()
    context.out.terminal = true
    context.out.columns = 120
    context.env = { NO_COLOR: '1' }
    const exit = runCli([...args, '--api', getApi()], context)
    await until(() => shows.test(context.out.text))
    context.interrupt()
    expect(await exit).toBe(0)
    expect(context.out.chunks.at(-1)).toContain('\u001b[?1049l')
    const text = context.out.text.replace(/\u001b\[[\d;?]*[HJKhl]/g, '')
    expect(text).not.toMatch(UNESCAPED_PATTERN)
  },
)

test.each([
  ['ring', '--watch'],
  ['ring', '--draw', '--watch', '--json'],
  ['failuredetector', '--watch', '--json'],
])('%s rejects a --watch that it cannot honour (case %#)', async (...args) => {
  expect(await runCli([...args, '--api', getApi()], new FakeContext())).toBe(2)
})

test("without a terminal, failuredetector keeps nodetool's layout for scripts", async () => {
  const readAddresses = async (...args: string[]) =>
    (await runForOutput(...args, '--api', getApi()))
      .split('\n', 2)
      .map((line) => line.split(',')[0])
  const expected = ['  Endpoint', agents[1]?.address]
  expect(await readAddresses('failuredetector')).toEqual(expected)
  expect(await readAddresses('nodetool', 'failuredetector')).toEqual(expected)
})

test('JSON preserves a hostile name, while the log and the metrics escape it', async () => {
  const status = JSON.parse(await runForOutput('status', '--json', '--api', getApi())) as {
    nodes: { name: string }[]
  }
  expect(status.nodes.map(({ name }) => name).sort()).toEqual(['n1', HOSTILE_NAME].sort())
  expect(log).toContain('member.up n9\\u001b[31m')
  expect(log).not.toMatch(UNESCAPED_PATTERN)
  expect(await (await fetch(`http://${getApi()}/metrics`)).text()).not.toMatch(UNESCAPED_PATTERN)
})

test('plan escapes a hostile name from a topology file in text, SVG and HTML', async () => {
  const nodes = ['a', HOSTILE_NAME].map((name, i) => ({
    ...{ name, dc: 'dc1', rack: `r${i}` },
    tokens: [String(i * 1000)],
  }))
  const file = join(folder, 'topology.json')
  writeFileSync(file, JSON.stringify({ strategy: 'SimpleStrategy', replication: 1, nodes }))
  const outputFlags = ['--svg', 'ring.svg', '--html', 'ring.html', '--write', 'after.json']
  const texts = [
    await runForOutput('plan', 'replicas', '--topology', file),
    await runForOutput('plan', 'ownership', '--topology', file),
    await runForOutput('plan', 'change', '--topology', file, '--add', 'new:dc1:r1', ...outputFlags),
    ...['ring.svg', 'ring.html'].map((name) => readFileSync(join(folder, name), 'utf8')),
  ]
  for (const text of texts) {
    expect(text).toContain('n9\\u001b')
    expect(text).not.toMatch(UNESCAPED_PATTERN)
  }
  const after = JSON.parse(readFileSync(join(folder, 'after.json'), 'utf8')) as typeof nodes
  expect(JSON.stringify(after)).toContain(JSON.stringify(HOSTILE_NAME).slice(1, -1))
})

test('completion never prints a hostile name unescaped', async () => {
  const hostileAgent = { name: HOSTILE_NAME, pid: null, bind: '127.0.0.1:1', api: '127.0.0.1:2' }
  const consoleLog = jest.spyOn(console, 'log').mockImplementation(() => undefined)
  const state = {
    format: 1,
    basePort: 1,
    flags: [],
    agents: [{ ...hostileAgent, name: 'n7' }, hostileAgent],
  }
  mkdirSync(join(folder, '.murmur'))
  writeFileSync(join(folder, '.murmur', 'cluster.json'), JSON.stringify(state))
  await runForOutput('complete', '--', 'explain', '')
  expect(consoleLog.mock.calls.length).toBeGreaterThan(0)
  expect(consoleLog.mock.calls.join('\n')).not.toMatch(UNESCAPED_PATTERN)
  consoleLog.mockRestore()
})
