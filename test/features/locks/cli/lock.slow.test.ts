/** Tests `murmur lock` with real child processes against a stub agent. */
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCli } from '../../../../src/cli/run.ts'
import { until } from '../../../harness/until.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { StubAgent, sendJsonLine } from '../../../cli/stub-agent.ts'
import { freeAddress } from '../../../harness/ports.ts'

interface LockResult {
  readonly code: number
  readonly err: string
}

let folder = ''
let agent: StubAgent
const file = (name: string): string => join(folder, name)

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-lock-'))
  agent = new StubAgent()
  await agent.listen()
})

afterEach(async () => {
  await agent.close()
  rmSync(folder, { recursive: true })
})

function createContext(): FakeContext {
  const context = new FakeContext()
  context.cwd = folder
  context.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: agent.api }
  return context
}

async function runLock(
  commandLine: string,
  script: string,
  context = createContext(),
): Promise<LockResult> {
  const code = await runCli(['lock', ...commandLine.split(' '), '--', 'sh', '-c', script], context)
  return { code, err: context.err.text }
}

describe('a command run under murmur lock', () => {
  test('gets the lock name and fencing token, and releases the lock on exit', async () => {
    const finished = await runLock('doc:17', 'echo "$MURMUR_LOCK $MURMUR_TOKEN" >one; exit 7')
    expect(finished).toEqual({ code: 7, err: '' })
    expect(readFileSync(file('one'), 'utf8')).toMatch(/^doc:17 \d+\n$/)
    expect(agent.requests).toEqual(['POST /v1/locks/doc:17', 'DELETE /v1/locks/doc:17'])
  })

  test('holds the lock after it exits if --keep is set, until a signal arrives', async () => {
    const context = createContext()
    const finished = runLock('nightly --try -E 0 --keep 3600', 'echo ran >>kept; exit 4', context)
    await until(() => existsSync(file('kept')))
    // Simulates a second host whose cron job starts slightly later.
    expect(await runLock('nightly --try -E 0 --keep 3600', 'echo ran >>kept')).toMatchObject({
      code: 0,
    })
    await until(() => {
      context.interrupt()
      return agent.holder === undefined
    })
    expect(await finished).toEqual({ code: 4, err: '' })
    expect(readFileSync(file('kept'), 'utf8')).toBe('ran\n')
  })

  test('releases the lock despite --keep if it is interrupted', async () => {
    const context = createContext()
    const finished = runLock('nightly --keep 3600', 'echo >told; exec sleep 60', context)
    await until(() => existsSync(file('told')))
    context.interrupt()
    expect(await finished).toMatchObject({ code: 130 })
  })

  test('exits with 128 plus the signal number if a signal kills it', async () => {
    expect(await runLock('a', 'kill -9 $$')).toEqual({ code: 137, err: '' })
  })

  test('exits with 127 or 126 and releases the lock if it cannot be run', async () => {
    const context = createContext()
    expect(await runCli(['lock', 'a', '--', 'no-such-command'], context)).toBe(127)
    expect(await runCli(['lock', 'a', '--', folder], context)).toBe(126)
    expect(agent.holder).toBeUndefined()
  })

  test.each<[NodeJS.Signals, boolean]>([
    ['SIGTERM', false],
    ['SIGHUP', false],
    ['SIGTERM', true],
  ])(
    'receives %s together with its children (on a terminal: %s)',
    async (signal, isInputTerminal) => {
      const context = createContext()
      context.isInputTerminal = isInputTerminal
      const name = 'trapped'
      const signalName = signal.slice(3)
      const inner = `trap "echo inner >>${name}; exit" ${signalName}; echo on >>${name}; sleep 60 & wait`
      const script = `trap "wait; exit 3" ${signalName}; sh -c '${inner}' & wait`
      const finished = runLock('a', script, context)
      await until(() => existsSync(file(name)))
      context.interrupt(signal)
      expect(await finished).toEqual({ code: 3, err: '' })
      expect(readFileSync(file(name), 'utf8')).toBe('on\ninner\n')
    },
  )

  test('survives a hangup if nohup runs inside the lock', async () => {
    const context = createContext()
    const script = 'echo >began; until [ -e proceed ]; do sleep 0.05; done; exit 5'
    const job = ['nohup', 'sh', '-c', script]
    const finished = runCli(['lock', 'deploy', '--', ...job], context)
    await until(() => existsSync(file('began')))
    context.interrupt('SIGHUP')
    writeFileSync(file('proceed'), '')
    expect(await finished).toBe(5)
  })
})

describe('murmur lock while another process holds the lock', () => {
  async function holdLock(): Promise<{ context: FakeContext; finished: Promise<LockResult> }> {
    const context = createContext()
    const finished = runLock('nightly', 'sleep 60', context)
    await until(() => agent.holder !== undefined)
    return { context, finished }
  }

  test('--try exits immediately with the conflict status and does not run the command', async () => {
    const { context, finished } = await holdLock()
    const err = 'murmur: The lock nightly is held by n3 (pid 7). Wait.\n'
    expect(await runLock('nightly --try', 'echo ran >tried')).toEqual({ code: 75, err })
    expect(await runLock('nightly --try -E 0', 'echo ran >tried')).toEqual({ code: 0, err: '' })
    expect(existsSync(file('tried'))).toBe(false)
    context.interrupt('SIGTERM')
    expect((await finished).code).toBe(143)
  })

  test('-E does not hide a lost quorum', async () => {
    agent.hasQuorum = false
    const { code, err } = await runLock('nightly --try -E 0', 'echo ran >tried')
    expect([code, err === '', existsSync(file('tried'))]).toEqual([75, false, false])
  })

  test('waits for the lock, and stops waiting on Ctrl-C', async () => {
    const { context, finished } = await holdLock()
    const waiter = createContext()
    const interrupted = createContext()
    waiter.err.terminal = true
    const first = runLock('nightly', 'echo ran >waited', waiter)
    await until(() => waiter.err.text.includes('n3'))
    const second = runLock('nightly', 'echo ran >hasty', interrupted)
    await until(() => agent.streams.length === 3)
    interrupted.interrupt()
    expect(await second).toEqual({ code: 130, err: '' })
    context.interrupt('SIGTERM')
    await finished
    expect((await first).code).toBe(0)
    expect([existsSync(file('waited')), existsSync(file('hasty'))]).toEqual([true, false])
  })
})

test('murmur lock reports a missing quorum of lock voters promptly and only once', async () => {
  agent.hasQuorum = false
  const context = createContext()
  context.err.terminal = true
  const finished = runLock('nightly', 'echo ran >voteless', context)
  const quorumNotice = 'murmur: Lock nightly is waiting for a quorum of lock voters.\n'
  await until(() => context.err.text === quorumNotice)
  const holder = { hostId: 'x', name: 'n3', since: null, note: '' }
  for (const stream of agent.streams) {
    sendJsonLine(stream, { event: 'waiting', why: 'majority', holder: null })
    sendJsonLine(stream, { event: 'waiting', why: 'held', holder })
  }
  await until(() => context.err.text.includes('n3'))
  context.interrupt()
  const err = `${quorumNotice}murmur: Lock nightly is held by n3.\n`
  expect(await finished).toEqual({ code: 130, err })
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
  ])('terminates the command if %s', async (name, expectedReason, loseLock) => {
    const finished = runLock('a', ignoreSigtermScript(name.replaceAll(' ', '-')))
    await until(() => existsSync(file(name.replaceAll(' ', '-'))))
    loseLock()
    const { code, err } = await finished
    expect(code).toBe(125)
    expect(err).toMatch(
      new RegExp(`^murmur: .*${expectedReason}.* The command was terminated\\.\n$`),
    )
  })

  test.each([
    ['successfully', 'trap "exit 0" TERM;'],
    ['with an error', 'trap "exit 3" TERM;'],
    ['by the signal', ''],
  ])('exits with 125 if the command ends %s after SIGTERM', async (how, trap) => {
    const name = `told-${how.replaceAll(' ', '-')}`
    const finished = runLock('a', `${trap} echo on >${name}; sleep 60 & wait`)
    await until(() => existsSync(file(name)))
    agent.holder?.destroy()
    expect((await finished).code).toBe(125)
  })

  ;(process.platform === 'linux' ? test : test.skip).each([
    { where: 'at a terminal', isInputTerminal: true, prefix: '' },
    { where: 'in a process group of its own', isInputTerminal: false, prefix: 'setsid' },
  ])(
    'also terminates the running child of a script, $where',
    async ({ isInputTerminal, prefix }) => {
      const context = createContext()
      context.isInputTerminal = isInputTerminal
      const name = `step-${isInputTerminal}`
      const step = `trap "echo got-term >>${name}; exit" TERM; echo on >${name}; sleep 20 & wait`
      const finished = runLock('a', `${prefix} sh -c '${step}'; true`, context)
      await until(() => existsSync(file(name)))
      agent.holder?.destroy()
      expect((await finished).code).toBe(125)
      expect(readFileSync(file(name), 'utf8')).toBe('on\ngot-term\n')
    },
  )

  test('is not reported if another process terminates the command', async () => {
    expect((await runLock('a', 'kill -TERM $$')).code).toBe(143)
  })
})

test('murmur lock runs nothing on a usage error or if the agent is unreachable', async () => {
  const context = createContext()
  expect(await runCli(['lock', 'a'], context)).toBe(2)
  expect(await runCli(['lock', '..', '--', 'true'], context)).toBe(2)
  expect(await runCli(['lock', 'a', '--wait', '1', '--try', '--', 'true'], context)).toBe(2)
  expect(await runCli(['lock', 'a', '--api', await freeAddress(), '--', 'true'], context)).toBe(125)
  expect(agent.requests).toEqual([])
})
