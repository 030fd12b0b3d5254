/** Tests `murmur lock` with real child processes against a stub agent. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCli } from '../../src/cli/run.js'
import { until } from '../until.js'
import { FakeContext } from './fake-context.js'
import { StubAgent, sendJsonLine } from './stub-agent.js'

interface LockResult {
  readonly code: number
  readonly err: string
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-lock-'))
const agent = new StubAgent()
const file = (name: string): string => join(folder, name)

beforeAll(() => agent.listen())
afterEach(() => agent.reset())
afterAll(async () => {
  await agent.close()
  rmSync(folder, { recursive: true })
})

function createContext(): FakeContext {
  const world = new FakeContext()
  world.cwd = folder
  world.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: agent.api }
  return world
}

async function runLock(
  words: string,
  script: string,
  world = createContext(),
): Promise<LockResult> {
  const code = await runCli(['lock', ...words.split(' '), '--', 'sh', '-c', script], world)
  return { code, err: world.err.text }
}

describe('a command run under murmur lock', () => {
  test('gets the lock name and fencing token, and releases the lock on exit', async () => {
    const ended = await runLock('doc:17', 'echo "$MURMUR_LOCK $MURMUR_TOKEN" >one; exit 7')
    expect(ended).toEqual({ code: 7, err: '' })
    expect(readFileSync(file('one'), 'utf8')).toMatch(/^doc:17 \d+\n$/)
    expect(agent.requests).toEqual(['POST /v1/locks/doc:17', 'DELETE /v1/locks/doc:17'])
  })

  test('holds the lock after it exits if --keep is set, until a signal arrives', async () => {
    const world = createContext()
    const ended = runLock('nightly --try -E 0 --keep 3600', 'echo ran >>kept; exit 4', world)
    await until(() => existsSync(file('kept')))
    // Simulates a second host whose cron job starts slightly later.
    expect(await runLock('nightly --try -E 0 --keep 3600', 'echo ran >>kept')).toMatchObject({
      code: 0,
    })
    await until(() => {
      world.interrupt()
      return agent.holder === undefined
    })
    expect(await ended).toEqual({ code: 4, err: '' })
    expect(readFileSync(file('kept'), 'utf8')).toBe('ran\n')
  })

  test('releases the lock despite --keep if it is interrupted', async () => {
    const world = createContext()
    const ended = runLock('nightly --keep 3600', 'echo >told; exec sleep 60', world)
    await until(() => existsSync(file('told')))
    world.interrupt()
    expect(await ended).toMatchObject({ code: 130 })
  })

  test('exits with 128 plus the signal number if a signal kills it', async () => {
    expect(await runLock('a', 'kill -9 $$')).toEqual({ code: 137, err: '' })
  })

  test('exits with 127 or 126 and releases the lock if it cannot be run', async () => {
    const world = createContext()
    expect(await runCli(['lock', 'a', '--', 'no-such-command'], world)).toBe(127)
    expect(await runCli(['lock', 'a', '--', folder], world)).toBe(126)
    expect(agent.holder).toBeUndefined()
  })

  let signalled = 0
  test.each<[NodeJS.Signals, boolean]>([
    ['SIGTERM', false],
    ['SIGHUP', false],
    ['SIGTERM', process.platform === 'linux'],
  ])('receives %s together with its children (on a terminal: %s)', async (signal, typed) => {
    const world = createContext()
    world.isInputTerminal = typed
    const [name, short] = [`${signal}-${++signalled}`, signal.slice(3)]
    const inner = `trap "echo inner >>${name}; exit" ${short}; echo on >>${name}; sleep 60 & wait`
    const script = `trap "wait; exit 3" ${short}; sh -c '${inner}' & wait`
    const ended = runLock('a', script, world)
    await until(() => existsSync(file(name)))
    world.interrupt(signal)
    expect(await ended).toEqual({ code: 3, err: '' })
    expect(readFileSync(file(name), 'utf8')).toBe('on\ninner\n')
  })
})

describe('murmur lock while another process holds the lock', () => {
  async function holdLock(): Promise<{ world: FakeContext; ended: Promise<LockResult> }> {
    const world = createContext()
    const ended = runLock('nightly', 'sleep 60', world)
    await until(() => agent.holder !== undefined)
    return { world, ended }
  }

  test('--try exits immediately with the conflict status and does not run the command', async () => {
    const { world, ended } = await holdLock()
    const err = 'murmur: The lock nightly is held by n3 (pid 7): Wait.\n'
    expect(await runLock('nightly --try', 'echo ran >tried')).toEqual({ code: 75, err })
    expect(await runLock('nightly --try -E 0', 'echo ran >tried')).toEqual({ code: 0, err: '' })
    expect(existsSync(file('tried'))).toBe(false)
    world.interrupt('SIGTERM')
    expect((await ended).code).toBe(143)
  })

  test('waits for the lock, and stops waiting on Ctrl-C', async () => {
    const { world, ended } = await holdLock()
    const [waiter, interrupted] = [createContext(), createContext()]
    waiter.err.terminal = true
    const first = runLock('nightly', 'echo ran >waited', waiter)
    await until(() => waiter.err.text.includes('n3'))
    const second = runLock('nightly', 'echo ran >hasty', interrupted)
    await until(() => agent.streams.length === 3)
    interrupted.interrupt()
    expect(await second).toEqual({ code: 130, err: '' })
    world.interrupt('SIGTERM')
    await ended
    expect((await first).code).toBe(0)
    expect([existsSync(file('waited')), existsSync(file('hasty'))]).toEqual([true, false])
  })
})

test('murmur lock reports a missing quorum of lock voters promptly and only once', async () => {
  agent.hasQuorum = false
  const world = createContext()
  world.err.terminal = true
  const ended = runLock('nightly', 'echo ran >voteless', world)
  const words = 'murmur: Lock nightly is waiting for a quorum of lock voters.\n'
  await until(() => world.err.text === words)
  const holder = { hostId: 'x', name: 'n3', since: null, note: '' }
  for (const stream of agent.streams) {
    sendJsonLine(stream, { event: 'waiting', why: 'majority', holder: null })
    sendJsonLine(stream, { event: 'waiting', why: 'held', holder })
  }
  await until(() => world.err.text.includes('n3'))
  world.interrupt()
  const err = `${words}murmur: Lock nightly is held by n3.\n`
  expect(await ended).toEqual({ code: 130, err })
})

describe('losing the lock', () => {
  /** A script that creates a file once it runs, and ignores SIGTERM. */
  const ignoreSigtermScript = (name: string): string =>
    `trap "" TERM; echo on >${name}; sleep 60; echo on >>${name}`

  test.each([
    [
      'the agent reports the loss',
      'silence',
      () =>
        agent.holder &&
        sendJsonLine(agent.holder, { event: 'lost', why: 'Nobody heard it: silence.' }),
    ],
    ['the connection breaks', 'broke', () => agent.holder?.destroy()],
    ['heartbeats stop', 'for 1000 ms', () => (agent.sendsHeartbeats = false)],
  ])('terminates the command if %s', async (name, why, loseLock) => {
    const ended = runLock('a', ignoreSigtermScript(name.replaceAll(' ', '-')))
    await until(() => existsSync(file(name.replaceAll(' ', '-'))))
    loseLock()
    const { code, err } = await ended
    expect(code).toBe(125)
    expect(err).toMatch(new RegExp(`^murmur: .*${why}.* The command was terminated\\.\n$`))
  })

  test.each([
    ['successfully', 'trap "exit 0" TERM;'],
    ['with an error', 'trap "exit 3" TERM;'],
    ['by the signal', ''],
  ])('exits with 125 if the command ends %s after SIGTERM', async (how, trap) => {
    const name = `told-${how.replaceAll(' ', '-')}`
    const ended = runLock('a', `${trap} echo on >${name}; sleep 60 & wait`)
    await until(() => existsSync(file(name)))
    agent.holder?.destroy()
    expect((await ended).code).toBe(125)
  })

  ;(process.platform === 'linux' ? test : test.skip).each([
    ['at a terminal', true, ''],
    ['in a process group of its own', false, 'setsid'],
  ])('also terminates the running child of a script, %s', async (_, typed, prefix) => {
    const world = createContext()
    world.isInputTerminal = typed
    const name = `step-${typed}`
    const step = `trap "echo told >>${name}; exit" TERM; echo on >${name}; sleep 20 & wait`
    const ended = runLock('a', `${prefix} sh -c '${step}'; true`, world)
    await until(() => existsSync(file(name)))
    agent.holder?.destroy()
    expect((await ended).code).toBe(125)
    expect(readFileSync(file(name), 'utf8')).toBe('on\ntold\n')
  })

  test('is not reported if another process terminates the command', async () => {
    expect((await runLock('a', 'kill -TERM $$')).code).toBe(143)
  })
})

test('murmur lock runs nothing on a usage error or if the agent is unreachable', async () => {
  const world = createContext()
  expect(await runCli(['lock', 'a'], world)).toBe(2)
  expect(await runCli(['lock', '..', '--', 'true'], world)).toBe(2)
  expect(await runCli(['lock', 'a', '--wait', '1', '--try', '--', 'true'], world)).toBe(2)
  expect(await runCli(['lock', 'a', '--api', '127.0.0.1:2', '--', 'true'], world)).toBe(125)
  expect(agent.requests).toEqual([])
})
