/**
 * A member's name contains terminal escape codes, a forged status row and a bidirectional override.
 * Output for humans must escape the name, and JSON must preserve it.
 */
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { runAgent } from '../../src/agent/agent.js'
import { configurationOf } from '../../src/agent/configuration/configuration.js'
import { openLog } from '../../src/agent/events/agent-log.js'
import type { Agent } from '../../src/agent/running-agent.js'
import { runCli } from '../../src/cli/run.js'
import { coming } from '../until.js'
import { FakeWorld } from './fake-world.js'

const HOSTILE = 'n9\u001b[31m\u009b5m\u202e\nUN  forged-row'
/** Matches any unescaped part of the name, including the forged row after the line break. */
const RAW = /[\u001b\u009b\u202e]|^UN {2}forged-row/m

let folder = ''
const agents: Agent[] = []
let log = ''

async function agent(name: string, seeds: readonly string[]): Promise<Agent> {
  const dataDir = join(folder, String(agents.length))
  const pace = { expect: 2, probePeriod: 200, gossipPeriod: 50, rankDelay: 50 }
  const places = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir, seeds }
  const out = new PassThrough().on('data', (piece: Buffer) => (log += piece.toString()))
  const options = { log: openLog({ format: 'text', level: 'debug', out, err: out }) }
  const started = await runAgent({ ...configurationOf({ ...places, ...pace }), name }, options)
  agents.push(started)
  await started.ready
  return started
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-hostile-'))
  const first = await agent('n1', [])
  const whole = new Promise<void>((resolve) => {
    first.subscribe(({ event }) => (event === 'ring.changed' ? resolve() : undefined))
  })
  await agent(HOSTILE, [first.address])
  await coming(whole, 'a ring of both')
})

afterAll(async () => {
  await Promise.all(agents.map((each) => each.stop('now')))
  rmSync(folder, { recursive: true })
})

async function said(...args: readonly string[]): Promise<string> {
  const world = new FakeWorld()
  world.cwd = folder
  await runCli(args, world)
  return world.out.text + world.err.text
}

const api = (): string => agents[0]?.api ?? ''

const NAMING = ['status', 'ring', 'explain', 'gossipinfo', 'remove']

test.each([
  ['status', '-r'],
  ['ring', '-r'],
  ['ring', '--draw'],
  ['explain', HOSTILE],
  ['explain', `${HOSTILE}?`],
  ['gossipinfo'],
  ['failuredetector'],
  ['describecluster'],
  ['endpoints', 'shop', 'key', '--replication', 'dc1=2'],
  ['remove', HOSTILE, '--dry-run'],
  ['moves'],
  ['doctor'],
  ['info'],
])('%s %s escapes a hostile node name', async (...args) => {
  const text = await said(...args, '--api', api())
  expect(text).not.toMatch(RAW)
  if (NAMING.includes(args[0]))
    expect(text).toContain('n9\\u001b[31m\\u009b5m\\u202e\\u000aUN  forged-row')
})

test('JSON preserves a hostile name, while the log and the metrics escape it', async () => {
  const status = JSON.parse(await said('status', '--json', '--api', api())) as {
    nodes: { name: string }[]
  }
  expect(status.nodes.map(({ name }) => name).sort()).toEqual(['n1', HOSTILE].sort())
  expect(log).toContain('member.up n9\\u001b[31m')
  expect(log).not.toMatch(RAW)
  expect(await (await fetch(`http://${api()}/metrics`)).text()).not.toMatch(RAW)
})

test('plan escapes a hostile name from a topology file in text, SVG and HTML', async () => {
  const nodes = ['a', HOSTILE].map((name, i) => ({
    ...{ name, dc: 'dc1', rack: `r${i}` },
    tokens: [String(i * 1000)],
  }))
  const file = join(folder, 'topology.json')
  writeFileSync(file, JSON.stringify({ strategy: 'SimpleStrategy', replication: 1, nodes }))
  const drawn = ['--svg', 'ring.svg', '--html', 'ring.html', '--write', 'after.json']
  const texts = [
    await said('plan', 'replicas', '--topology', file),
    await said('plan', 'ownership', '--topology', file),
    await said('plan', 'change', '--topology', file, '--add', 'new:dc1:r1', ...drawn),
    ...['ring.svg', 'ring.html'].map((name) => readFileSync(join(folder, name), 'utf8')),
  ]
  for (const text of texts) {
    expect(text).toContain('n9\\u001b')
    expect(text).not.toMatch(RAW)
  }
  const after = JSON.parse(readFileSync(join(folder, 'after.json'), 'utf8')) as typeof nodes
  expect(JSON.stringify(after)).toContain(JSON.stringify(HOSTILE).slice(1, -1))
})

test('completion never prints a hostile name unescaped', async () => {
  const one = { name: HOSTILE, pid: null, bind: '127.0.0.1:1', api: '127.0.0.1:2' }
  const written = jest.spyOn(console, 'log').mockImplementation(() => undefined)
  const state = { format: 1, basePort: 1, flags: [], agents: [{ ...one, name: 'n7' }, one] }
  mkdirSync(join(folder, '.murmur'))
  writeFileSync(join(folder, '.murmur', 'cluster.json'), JSON.stringify(state))
  await said('complete', '--', 'explain', '')
  expect(written.mock.calls.length).toBeGreaterThan(0)
  expect(written.mock.calls.join('\n')).not.toMatch(RAW)
  written.mockRestore()
})
