/** The host's side of locks over a node that grants them at once. */
import { beforeEach, expect, jest, test } from '@jest/globals'
import { setTimeout as sleep } from 'node:timers/promises'
import { lead } from '../../../src/agent/locks/lead.js'
import type { LockError } from '../../../src/agent/locks/lock-error.js'
import { AgentLocks } from '../../../src/agent/locks/locks.js'
import { until } from '../../until.js'
import { FakeVoters, holder } from './fake-voters.js'

let voters = new FakeVoters()
let locks = new AgentLocks(voters)

beforeEach(() => {
  const host = new AgentLocks((voters = new FakeVoters()))
  // What an earlier test gave back may be told while the next one runs.
  voters.hear = (event) => host.hear(event)
  locks = host
})

/** What it rejects with. */
async function refusal(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => 'granted',
    (error: unknown) => error,
  )
}

test('a thousand locks taken side by side are one command, and so is giving them back', async () => {
  const names = Array.from({ length: 1000 }, (_, i) => `doc:${i}`)
  const held = await Promise.all(names.map((name) => locks.lock(name)))
  expect(held.map(({ name }) => name)).toEqual(names)
  await Promise.all(held.map((lock) => lock.release()))
  expect(voters.commands.map(({ kind }) => kind)).toEqual(['lock.acquire', 'lock.release'])
  expect(voters.open).toBe(0)
})

test('more are several commands, so that each fits into a step of a recording', async () => {
  await Promise.all(Array.from({ length: 2049 }, (_, i) => locks.lock(`doc:${i}`)))
  expect(voters.commands.map((each) => 'claims' in each && each.claims.length)).toEqual([2048, 1])
})

test('a lock is given back where its block ends, and its signal aborts first', async () => {
  let signal: AbortSignal | undefined
  {
    await using lock = await locks.lock('a')
    signal = lock.signal
    expect(signal.aborted).toBe(false)
  }
  expect(signal.reason).toMatchObject({ code: 'lock.closed' })
  const next = await locks.lock('a', { wait: 0 })
  expect(next.token).toBe(2)
})

test('who tries is told at once who holds it, and who waits once its time is over', async () => {
  await locks.lock('a')
  const held = { code: 'lock.held', waiting: true, holder: { name: '00000000', note: 'pid 7' } }
  expect(await refusal(locks.lock('a', { wait: 0 }))).toMatchObject(held)
  const why: LockError[] = []
  const onWaiting = (error: LockError): unknown => why.push(error)
  expect(await refusal(locks.lock('a', { wait: 20, onWaiting }))).toMatchObject(held)
  expect(why).toMatchObject([held])
  await until(() => voters.open === 1)
})

test('what a caller throws when it is told why it waits does not end the step of the node', async () => {
  await locks.lock('a')
  const later: (() => void)[] = []
  const spy = jest.spyOn(globalThis, 'queueMicrotask').mockImplementation((act) => later.push(act))
  const onWaiting = (): never => {
    throw new Error('no such window')
  }
  const next = locks.lock('a', { onWaiting })
  await until(() => later.length === 1)
  spy.mockRestore()
  expect(later[0]).toThrow(/no such window/)
  voters.lose('a')
  expect((await next).token).toBe(2)
})

test('whose time is over is told who has the lock by then, wherever in line it stood', async () => {
  await locks.lock('a')
  const next = locks.lock('a', { wait: 10_000 })
  const change = (): void => {
    const value = { token: 2, holder: { ...holder, note: 'another' } }
    voters.hear({ kind: 'lock.waiting', claim: 2, name: 'a', why: 'held', value })
  }
  // The node tells of a new holder only those who are next in line.
  const last = locks.lock('a', { wait: 100, onWaiting: change })
  expect(await refusal(last)).toMatchObject({ code: 'lock.held', holder: { note: 'another' } })
  voters.lose('a')
  await next
})

test('waiting ends with its signal, and a lock that is held does not', async () => {
  const stop = new AbortController()
  const { signal } = stop
  const lock = await locks.lock('a', { signal })
  const waits = refusal(locks.lock('a', { signal }))
  stop.abort('enough')
  expect(await waits).toBe('enough')
  expect(lock.signal.aborted).toBe(false)
  expect(await refusal(locks.lock('b', { signal }))).toBe('enough')
})

test('a lock that is lost aborts its signal, and needs no giving back', async () => {
  const lock = await locks.lock('a')
  voters.lose('a')
  expect(lock.signal.reason).toMatchObject({ code: 'lock.lost' })
  await lock.release()
  expect(voters.commands).toHaveLength(1)
})

test('without a ring the way to one is told', async () => {
  voters.obstacle = 'ring'
  const error = await refusal(locks.lock('a', { wait: 0 }))
  expect(error).toMatchObject({ code: 'lock.ring', waiting: false })
  expect(error).toMatchObject({ next: expect.stringContaining('murmur cluster bootstrap') })
})

test('beside a ring that cannot be joined, no second one is advised', async () => {
  voters.obstacle = 'ring'
  const next = 'Start n2 again.'
  voters.trouble = { what: 'n1 has a ring, and this agent cannot join it', next }
  const message = expect.stringContaining('n1 has a ring, and this agent cannot join it')
  const wanted = { code: 'lock.ring', message, next }
  expect(await refusal(locks.lock('a', { wait: 0 }))).toMatchObject(wanted)
})

test.each(['', 'x'.repeat(1024 * 1024), '\u001b[2J', 'a\u009bb', '\ud800'])(
  'a name that cannot be is refused without repeating it (%#)',
  async (name) => {
    const error = await refusal(locks.lock(name))
    expect(error).toMatchObject({ code: 'lock.name' })
    expect(String(error)).toMatch(/^LockError: [\w ,:]{1,100}\.$/)
  },
)

test('notes are cut to what fits, and cannot forge a line', async () => {
  await locks.lock('a', { note: `\u001b[2J\n${'ü'.repeat(500)}` })
  const note = ` [2J ${'ü'.repeat(97)}`
  expect(voters.commands).toMatchObject([{ claims: [{ note }] }])
})

test('who leads does so again after a loss, once its work has ended', async () => {
  const stop = new AbortController()
  const story: string[] = []
  const leads = lead(
    locks,
    'a',
    async ({ token, signal }) => {
      story.push(`begin ${token}`)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      await sleep(20)
      story.push(`end ${token}`)
      throw signal.reason
    },
    { signal: stop.signal },
  )
  await until(() => story.length === 1)
  voters.lose('a')
  await until(() => story.length === 3)
  stop.abort()
  await leads
  expect(story).toEqual(['begin 1', 'end 1', 'begin 2', 'end 2'])
  expect(voters.open).toBe(0)
})

test('who has led gives others a turn before it does so again', async () => {
  const stop = new AbortController()
  let times = 0
  const leads = lead(
    locks,
    'a',
    () => {
      times++
    },
    { signal: stop.signal },
  )
  const next = await locks.lock('a')
  await next.release()
  await sleep(50)
  stop.abort()
  await leads
  expect(times).toBe(1)
})

test('an error of whoever leads is told to the caller, after the lock was given back', async () => {
  const failed = lead(locks, 'a', () => {
    throw new Error('no disk')
  })
  await expect(failed).rejects.toThrow('no disk')
  expect(voters.open).toBe(0)
})

test('an agent that stops lets work end before others begin', async () => {
  const story: string[] = []
  const leads = lead(locks, 'a', async ({ signal }) => {
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    await sleep(20)
    story.push('ended')
  })
  const stuck = await locks.lock('b')
  const waits = refusal(locks.lock('b'))
  await until(() => voters.open === 3)
  const ending = locks.end().then(() => story.push('others may begin'))
  expect(stuck.signal.reason).toMatchObject({ code: 'lock.closed' })
  expect(await waits).toMatchObject({ code: 'lock.closed' })
  await ending
  await leads
  expect(story).toEqual(['ended', 'others may begin'])
  expect(voters.commands.at(-1)).toEqual({ kind: 'lock.end' })
  // Also the lock whose holder did not end in time (the second): the voters acknowledge that.
  const released = voters.commands.flatMap((each) =>
    each.kind === 'lock.release' ? each.claims : [],
  )
  expect(released).toContain(2)
  expect(await refusal(locks.lock('c'))).toMatchObject({ code: 'lock.closed' })
})

test('no time is left of a lock that an agent has given to others at its end', async () => {
  const lock = await locks.lock('rooms/0')
  jest.useFakeTimers()
  await Promise.all([locks.end(), jest.runAllTimersAsync()])
  jest.useRealTimers()
  expect(voters.open).toBe(0)
  expect(lock.left()).toBeLessThanOrEqual(0)
})

test('who waits for ever does so for longer than a timer runs', async () => {
  const first = await locks.lock('a')
  jest.useFakeTimers()
  const second = refusal(locks.lock('a', { wait: Infinity }))
  await jest.advanceTimersByTimeAsync(30 * 86_400_000)
  jest.useRealTimers()
  await first.release()
  expect(await second).toBe('granted')
})

test('a question that the node has no room for does not blame the ring', async () => {
  jest.spyOn(locks.host, 'command').mockReturnValue('too many requests')
  expect(await locks.read('text', 0, false)).toMatchObject({ why: 'majority' })
})
