/** Tests `murmur on` with real child processes against a stub agent. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCli } from '../../../../src/cli/run.ts'
import { until } from '../../../harness/until.ts'
import { FakeContext, makeHostId } from '../../../cli/fake-context.ts'
import { StubAgent } from '../../../cli/stub-agent.ts'
import { freeAddress } from '../../../harness/ports.ts'

let folder = ''
let agent: StubAgent

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-on-'))
  agent = new StubAgent()
  await agent.listen()
})

afterEach(async () => {
  await agent.close()
  rmSync(folder, { recursive: true })
})

interface RunningCommand {
  readonly context: FakeContext
  readonly exitCode: Promise<number>
}

/** Starts `murmur on` and resolves once it has subscribed to events. */
async function startOn(script: string, ...flags: readonly string[]): Promise<RunningCommand> {
  const context = new FakeContext()
  context.cwd = folder
  context.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: agent.api }
  const before = agent.subscriptionCount
  const exitCode = runCli(
    ['on', 'member.*,view.changed', ...flags, '--', 'sh', '-c', script],
    context,
  )
  await until(() => agent.subscriptionCount > before)
  return { context, exitCode }
}

const readOutput = (name: string): string =>
  existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8') : ''
const downEvent = (digit: string): object => ({
  node: `n${digit}`,
  hostId: makeHostId(digit),
  generation: 7,
})

test('on passes each event to the command, one at a time', async () => {
  const script = 'echo "$MURMUR_EVENT $MURMUR_NODE $MURMUR_HOST_ID $(cat)" >>each; exit 3'
  const { context, exitCode } = await startOn(script)
  agent.emitEvent('member.down', { ...downEvent('2'), node: 'n2\u001b[31m' })
  agent.emitEvent('member.up', downEvent('3'))
  await until(() => context.err.text.split('\n').length === 3)
  context.interrupt()
  expect(await exitCode).toBe(0)
  const [first = '', second = ''] = readOutput('each').split('\n')
  expect(first).toMatch(`member.down n2\\u001b[31m ${makeHostId('2')} {`)
  expect(JSON.parse(first.slice(first.indexOf('{')))).toMatchObject({ node: 'n2\u001b[31m' })
  expect(second).toMatch(/^member\.up n3 /)
  expect(context.err.text).toMatch(/^member\.down n2\\u001b\[31m: sh exited with 3 after /)
  expect(agent.requests).toEqual([])
})

test('--once: only one of two subscribers runs the command, and the other takes over if it dies', async () => {
  const script = 'echo $MURMUR_NODE >>once'
  const one = await startOn(script, '--once')
  const other = await startOn(script, '--once')
  agent.emitEvent('member.down', downEvent('4'))
  await until(() => [one, other].some(({ context }) => context.err.text.includes('exited with 0')))
  await until(() => agent.requests.length >= 2)
  expect(readOutput('once')).toBe('n4\n')
  expect(new Set(agent.requests).size).toBe(1)
  expect(agent.requests).toHaveLength(2)

  // Free the lock, as if the first runner had died.
  const [runner, standby] = one.context.err.text === '' ? [other, one] : [one, other]
  agent.holder?.destroy()
  agent.releaseLock()
  await until(() => standby.context.err.text.includes('exited with 0'))
  expect(readOutput('once')).toBe('n4\nn4\n')
  for (const { context } of [runner, standby]) {
    context.interrupt()
    context.interrupt()
  }
  expect(await Promise.all([runner.exitCode, standby.exitCode])).toEqual([0, 0])
})

test('--once: the same event with different per-agent IDs runs once', async () => {
  const { context, exitCode } = await startOn('echo $MURMUR_EVENT >>shared', '--once')
  agent.emitEvent('view.changed', { id: 'a-1', size: 4, joined: ['n4', 'n5'], gone: [] })
  agent.emitEvent('view.changed', { id: 'b-9', size: 5, joined: ['n5', 'n4'], gone: [] })
  await until(() => agent.requests.length === 2)
  expect(new Set(agent.requests).size).toBe(1)
  await until(() => context.err.text.includes('exited with 0'))
  expect(readOutput('shared')).toBe('view.changed\n')
  context.interrupt()
  context.interrupt()
  expect(await exitCode).toBe(0)
})

test('--once: a second failover to the same primary within a minute is a new event', async () => {
  const { context, exitCode } = await startOn('echo $MURMUR_EVENT >>changes', '--once')
  const change = { namespace: 'service', database: 'shop', primary: 'pg2', before: 'pg1' }
  for (const since of ['2026-01-01T00:00:00.000Z', '2026-01-01T00:00:20.000Z'])
    agent.emitEvent('database.primary', { id: since, ...change, since })
  await until(() => agent.requests.length === 2)
  expect(new Set(agent.requests).size).toBe(2)
  context.interrupt()
  context.interrupt()
  expect(await exitCode).toBe(0)
})

test.each(['service.up', 'service.down'])(
  '--once: %s uses one lock per service, whichever agent reports it',
  async (event) => {
    const { context, exitCode } = await startOn('true', '--once')
    for (const [index, serviceId] of ['web:80', 'web:80', 'db:5432'].entries())
      agent.emitEvent(event, { id: `${index}-1`, node: 'n2', hostId: makeHostId('2'), serviceId })
    await until(() => agent.requests.length === 3)
    const names = new Set(agent.requests)
    context.interrupt()
    context.interrupt()
    expect([await exitCode, names.size]).toEqual([0, 2])
  },
)

test('--once: without a lock quorum, the command is skipped and the reason is printed', async () => {
  agent.hasQuorum = false
  const { context, exitCode } = await startOn('true', '--once')
  agent.emitEvent('member.down', downEvent('5'))
  await until(() => context.err.text !== '')
  context.interrupt()
  await exitCode
  expect(context.err.text).toMatch(/^member\.down n5: not run here\. Too few voters/)
})

test('on exits with 127 before subscribing if the command does not exist', async () => {
  const context = new FakeContext()
  context.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: agent.api }
  const before = agent.subscriptionCount
  expect(await runCli(['on', 'member.down', '--', 'no-such-command'], context)).toBe(127)
  expect(agent.subscriptionCount).toBe(before)
})

test('on reports unknown event names and suggests a correction', async () => {
  const context = new FakeContext()
  context.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: await freeAddress() }
  await runCli(['on', 'member.dwon,member.*,ring.changed,x,y.*', '--', 'true'], context)
  expect(context.err.text.match(/(?<=Unknown event ).*/g)).toEqual([
    'member.dwon: did you mean member.down?',
    'x: docs/api.md lists the events.',
    'y.*: docs/api.md lists the events.',
  ])
})

test('on drops queued events after a signal', async () => {
  const { context, exitCode } = await startOn(
    'echo $MURMUR_NODE >>waited; until [ -e over ]; do sleep 0.05; done',
  )
  for (const digit of ['1', '2', '3']) agent.emitEvent('member.down', downEvent(digit))
  await until(() => readOutput('waited') !== '')
  context.interrupt()
  writeFileSync(join(folder, 'over'), '')
  expect(await exitCode).toBe(0)
  expect(readOutput('waited')).toBe('n1\n')
})

test.each([
  { event: 'ring.founded', first: { clusterId: 'c' }, second: { clusterId: 'c' }, lockCount: 1 },
  {
    event: 'ring.foreign',
    first: { clusterId: 'c', by: 'x' },
    second: { clusterId: 'c', by: 'y' },
    lockCount: 1,
  },
  { event: 'ring.decommissioned', first: { epoch: 9 }, second: { epoch: 9 }, lockCount: 2 },
  { event: 'ring.copy', first: { epoch: 9 }, second: { epoch: 9 }, lockCount: 2 },
])(
  '--once: $event of two agents with $first and $second has $lockCount locks',
  async ({ event, first, second, lockCount }) => {
    const { context, exitCode } = await startOn('true', '--once')
    agent.emitEvent(event, { id: 'a-1', hostId: makeHostId('1'), ...first })
    agent.emitEvent(event, { id: 'b-9', hostId: makeHostId('2'), ...second })
    await until(() => agent.requests.length === 2)
    const lockRequests = new Set(agent.requests)
    context.interrupt()
    context.interrupt()
    await exitCode
    expect(lockRequests.size).toBe(lockCount)
  },
)

test('on exits with 126 if the command is not executable', async () => {
  const context = new FakeContext()
  context.cwd = folder
  context.env = { MURMUR_API: agent.api }
  writeFileSync(join(folder, 'page.sh'), 'true\n')
  expect(await runCli(['on', 'member.down', '--', './page.sh'], context)).toBe(126)
  expect(context.err.text).toContain('Cannot run ./page.sh')
})
