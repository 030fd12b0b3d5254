/** `murmur lock` with real commands, against an agent that is played. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from '@jest/globals'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runCli } from '../../src/cli/run.js'
import { until } from '../until.js'
import { FakeWorld } from './fake-world.js'
import { PlayedAgent, say } from './played-agent.js'

interface Ended {
  readonly code: number
  readonly err: string
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-lock-'))
const agent = new PlayedAgent()
const file = (name: string): string => join(folder, name)

beforeAll(() => agent.listen())
afterEach(() => agent.reset())
afterAll(async () => {
  await agent.close()
  rmSync(folder, { recursive: true })
})

function worldHere(): FakeWorld {
  const world = new FakeWorld()
  world.cwd = folder
  world.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: agent.api }
  return world
}

async function lock(words: string, script: string, world = worldHere()): Promise<Ended> {
  const code = await runCli(['lock', ...words.split(' '), '--', 'sh', '-c', script], world)
  return { code, err: world.err.text }
}

describe('the command', () => {
  test('runs with the lock and its token, and gives it back with its end', async () => {
    const ended = await lock('doc:17', 'echo "$MURMUR_LOCK $MURMUR_TOKEN" >one; exit 7')
    expect(ended).toEqual({ code: 7, err: '' })
    expect(readFileSync(file('one'), 'utf8')).toMatch(/^doc:17 \d+\n$/)
    expect(agent.requests).toEqual(['POST /v1/locks/doc:17', 'DELETE /v1/locks/doc:17'])
  })

  test('that ends soon can keep the lock for a while, until a signal comes', async () => {
    const world = worldHere()
    const ended = lock('nightly --try -E 0 --keep 3600', 'echo ran >>kept; exit 4', world)
    await until(() => existsSync(file('kept')))
    // Another host, whose clock is a little behind.
    expect(await lock('nightly --try -E 0 --keep 3600', 'echo ran >>kept')).toMatchObject({
      code: 0,
    })
    await until(() => {
      world.interrupt()
      return agent.holder === undefined
    })
    expect(await ended).toEqual({ code: 4, err: '' })
    expect(readFileSync(file('kept'), 'utf8')).toBe('ran\n')
  })

  test('that a signal has ended keeps nothing', async () => {
    const world = worldHere()
    const ended = lock('nightly --keep 3600', 'echo >told; exec sleep 60', world)
    await until(() => existsSync(file('told')))
    world.interrupt()
    expect(await ended).toMatchObject({ code: 130 })
  })

  test('that a signal ended has the status of a shell', async () => {
    expect(await lock('a', 'kill -9 $$')).toEqual({ code: 137, err: '' })
  })

  test('that cannot be run says so, and gives the lock back', async () => {
    const world = worldHere()
    expect(await runCli(['lock', 'a', '--', 'no-such-command'], world)).toBe(127)
    expect(await runCli(['lock', 'a', '--', folder], world)).toBe(126)
    expect(agent.holder).toBeUndefined()
  })

  let signalled = 0
  test.each<[NodeJS.Signals, boolean]>([
    ['SIGTERM', false],
    ['SIGHUP', false],
    ['SIGTERM', process.platform === 'linux'],
  ])('gets %s, and what it started too (at a terminal: %s)', async (signal, typed) => {
    const world = worldHere()
    world.typed = typed
    const [name, short] = [`${signal}-${++signalled}`, signal.slice(3)]
    const inner = `trap "echo inner >>${name}; exit" ${short}; echo on >>${name}; sleep 60 & wait`
    const script = `trap "wait; exit 3" ${short}; sh -c '${inner}' & wait`
    const ended = lock('a', script, world)
    await until(() => existsSync(file(name)))
    world.interrupt(signal)
    expect(await ended).toEqual({ code: 3, err: '' })
    expect(readFileSync(file(name), 'utf8')).toBe('on\ninner\n')
  })
})

describe('a lock that another one has', () => {
  async function held(): Promise<{ world: FakeWorld; ended: Promise<Ended> }> {
    const world = worldHere()
    const ended = lock('nightly', 'sleep 60', world)
    await until(() => agent.holder !== undefined)
    return { world, ended }
  }

  test('--try does not wait, and its status is that of no command', async () => {
    const { world, ended } = await held()
    const err = 'murmur: The lock nightly is held by n3 (pid 7): Wait.\n'
    expect(await lock('nightly --try', 'echo ran >tried')).toEqual({ code: 75, err })
    expect(await lock('nightly --try -E 0', 'echo ran >tried')).toEqual({ code: 0, err: '' })
    expect(existsSync(file('tried'))).toBe(false)
    world.interrupt('SIGTERM')
    expect((await ended).code).toBe(143)
  })

  test('is waited for, and Ctrl-C ends the waiting', async () => {
    const { world, ended } = await held()
    const [patient, hasty] = [worldHere(), worldHere()]
    patient.err.terminal = true
    const first = lock('nightly', 'echo ran >waited', patient)
    await until(() => patient.err.text.includes('n3'))
    const second = lock('nightly', 'echo ran >hasty', hasty)
    await until(() => agent.streams.length === 3)
    hasty.interrupt()
    expect(await second).toEqual({ code: 130, err: '' })
    world.interrupt('SIGTERM')
    await ended
    expect((await first).code).toBe(0)
    expect([existsSync(file('waited')), existsSync(file('hasty'))]).toEqual([true, false])
  })
})

test('who waits for voters that do not answer is told so soon, and once', async () => {
  agent.votes = false
  const world = worldHere()
  world.err.terminal = true
  const ended = lock('nightly', 'echo ran >voteless', world)
  const words = 'murmur: Lock nightly is waiting for a quorum of lock voters.\n'
  await until(() => world.err.text === words)
  const holder = { hostId: 'x', name: 'n3', since: null, note: '' }
  for (const stream of agent.streams) {
    say(stream, { event: 'waiting', why: 'majority', holder: null })
    say(stream, { event: 'waiting', why: 'held', holder })
  }
  await until(() => world.err.text.includes('n3'))
  world.interrupt()
  const err = `${words}murmur: Lock nightly is held by n3.\n`
  expect(await ended).toEqual({ code: 130, err })
})

describe('a lock that is lost', () => {
  /** The command says when it runs, and does not heed SIGTERM. */
  const deaf = (name: string): string =>
    `trap "" TERM; echo on >${name}; sleep 60; echo on >>${name}`

  test.each([
    [
      'the agent says so',
      'silence',
      () => agent.holder && say(agent.holder, { event: 'lost', why: 'Nobody heard it: silence.' }),
    ],
    ['the connection breaks', 'broke', () => agent.holder?.destroy()],
    ['nothing is heard', 'for 1000 ms', () => (agent.beats = false)],
  ])('%s: the command is ended', async (name, why, lose) => {
    const ended = lock('a', deaf(name.replaceAll(' ', '-')))
    await until(() => existsSync(file(name.replaceAll(' ', '-'))))
    lose()
    const { code, err } = await ended
    expect(code).toBe(125)
    expect(err).toMatch(new RegExp(`^murmur: .*${why}.* The command was terminated\\.\n$`))
  })

  test.each([
    ['well', 'trap "exit 0" TERM;'],
    ['badly', 'trap "exit 3" TERM;'],
    ['by the signal', ''],
  ])(
    'a command that ends %s when it is told to has the status of a lost lock',
    async (how, trap) => {
      const name = `told-${how.replaceAll(' ', '-')}`
      const ended = lock('a', `${trap} echo on >${name}; sleep 60 & wait`)
      await until(() => existsSync(file(name)))
      agent.holder?.destroy()
      expect((await ended).code).toBe(125)
    },
  )

  ;(process.platform === 'linux' ? test : test.skip).each([
    ['at a terminal', true, ''],
    ['in a process group of its own', false, 'setsid'],
  ])('the step at which a script stands is ended too, %s', async (_, typed, apart) => {
    const world = worldHere()
    world.typed = typed
    const name = `step-${typed}`
    const step = `trap "echo told >>${name}; exit" TERM; echo on >${name}; sleep 20 & wait`
    const ended = lock('a', `${apart} sh -c '${step}'; true`, world)
    await until(() => existsSync(file(name)))
    agent.holder?.destroy()
    expect((await ended).code).toBe(125)
    expect(readFileSync(file(name), 'utf8')).toBe('on\ntold\n')
  })

  test('a command that somebody else terminates keeps its status', async () => {
    expect((await lock('a', 'kill -TERM $$')).code).toBe(143)
  })
})

test('wrong use and a missing agent run nothing', async () => {
  const world = worldHere()
  expect(await runCli(['lock', 'a'], world)).toBe(2)
  expect(await runCli(['lock', '..', '--', 'true'], world)).toBe(2)
  expect(await runCli(['lock', 'a', '--wait', '1', '--try', '--', 'true'], world)).toBe(2)
  expect(await runCli(['lock', 'a', '--api', '127.0.0.1:2', '--', 'true'], world)).toBe(125)
  expect(agent.requests).toEqual([])
})
