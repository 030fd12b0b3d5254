/** Tests the agent's lock API against fake voters that grant immediately. */
import { beforeEach, expect, jest, test } from '@jest/globals'
import { setTimeout as sleep } from 'node:timers/promises'
import { lead } from '../../../src/features/locks/agent/lead.ts'
import type { LockError } from '../../../src/features/locks/agent/lock-error.ts'
import { AgentLocks } from '../../../src/features/locks/agent/locks.ts'
import { until } from '../../harness/until.ts'
import { FakeVoters, fakeHolder } from './fake-voters.ts'
import { advanceUntil, advanceUntilSettled, withFakeTimers } from '../../harness/fake-timers.ts'
import { manualStep } from '../../../src/base/text/advice.ts'

let voters = new FakeVoters()
let locks = new AgentLocks(voters)

beforeEach(() => {
  const instance = new AgentLocks((voters = new FakeVoters()))
  // Bound to this instance, because releases from the previous test may still arrive.
  voters.onEvent = (event) => instance.handleEvent(event)
  locks = instance
})

/** Returns the rejection reason, or 'granted' if the promise resolves. */
async function getRejection(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => 'granted',
    (error: unknown) => error,
  )
}

test('1,000 concurrent acquisitions are batched into one command, and so are their releases', async () => {
  const names = Array.from({ length: 1000 }, (_, i) => `doc:${i}`)
  const held = await Promise.all(names.map((name) => locks.lock(name)))
  expect(held.map(({ name }) => name)).toEqual(names)
  await Promise.all(held.map((lock) => lock.release()))
  expect(voters.commands.map(({ kind }) => kind)).toEqual(['lock.acquire', 'lock.release'])
  expect(voters.openRequestCount).toBe(0)
})

test('more than 2,048 acquisitions are split, so that each command fits into a recording step', async () => {
  await Promise.all(Array.from({ length: 2049 }, (_, i) => locks.lock(`doc:${i}`)))
  expect(voters.commands.map((each) => 'claims' in each && each.claims.length)).toEqual([2048, 1])
})

test('await using releases the lock and aborts its signal', async () => {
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

test('a request for a held lock fails with the holder, immediately or after its timeout', () =>
  withFakeTimers(async () => {
    await locks.lock('a')
    const heldError = {
      code: 'lock.held',
      waiting: true,
      holder: { name: '00000000', note: 'pid 7' },
    }
    expect(await getRejection(locks.lock('a', { wait: 0 }))).toMatchObject(heldError)
    const waitingErrors: LockError[] = []
    const onWaiting = (error: LockError): unknown => waitingErrors.push(error)
    const timedOut = getRejection(locks.lock('a', { wait: 20, onWaiting }))
    expect(await advanceUntilSettled(timedOut)).toMatchObject(heldError)
    expect(waitingErrors).toMatchObject([heldError])
    await advanceUntil(() => voters.openRequestCount === 1)
  }))

test('an exception from onWaiting is rethrown later and does not interrupt the node', async () => {
  await locks.lock('a')
  const deferredTasks: (() => void)[] = []
  const spy = jest
    .spyOn(globalThis, 'queueMicrotask')
    .mockImplementation((task) => deferredTasks.push(task))
  const onWaiting = (): never => {
    throw new Error('no such window')
  }
  const next = locks.lock('a', { onWaiting })
  await until(() => deferredTasks.length === 1)
  spy.mockRestore()
  expect(deferredTasks[0]).toThrow(/no such window/)
  voters.expireLease('a')
  expect((await next).token).toBe(2)
})

test('a waiter that times out gets the current holder, regardless of its queue position', () =>
  withFakeTimers(async () => {
    await locks.lock('a')
    const next = locks.lock('a', { wait: 10_000 })
    const changeHolder = (): void => {
      const value = { token: 2, holder: { ...fakeHolder, note: 'another' } }
      voters.onEvent({ kind: 'lock.waiting', claim: 2, name: 'a', why: 'held', value })
    }
    // The node reports a new holder only to the first waiter in the queue.
    const last = locks.lock('a', { wait: 100, onWaiting: changeHolder })
    expect(await advanceUntilSettled(getRejection(last))).toMatchObject({
      code: 'lock.held',
      holder: { note: 'another' },
    })
    voters.expireLease('a')
    await next
  }))

test('an abort signal cancels waiting but does not release a held lock', async () => {
  const stop = new AbortController()
  const { signal } = stop
  const lock = await locks.lock('a', { signal })
  const waiter = getRejection(locks.lock('a', { signal }))
  stop.abort('enough')
  expect(await waiter).toBe('enough')
  expect(lock.signal.aborted).toBe(false)
  expect(await getRejection(locks.lock('b', { signal }))).toBe('enough')
})

test('a lost lock aborts its signal, and releasing it sends no command', async () => {
  const lock = await locks.lock('a')
  voters.expireLease('a')
  expect(lock.signal.reason).toMatchObject({ code: 'lock.lost' })
  await lock.release()
  expect(voters.commands).toHaveLength(1)
})

test('without a ring, the error advises bootstrapping one', async () => {
  voters.obstacle = 'ring'
  const error = await getRejection(locks.lock('a', { wait: 0 }))
  expect(error).toMatchObject({ code: 'lock.ring', waiting: false })
  expect(error).toMatchObject({ next: expect.stringContaining('murmur cluster bootstrap') })
})

test('if a ring exists but cannot be joined, the error does not advise bootstrapping', async () => {
  voters.obstacle = 'ring'
  const next = 'Start n2 again.'
  voters.joinProblem = {
    what: 'n1 has a ring, and this agent cannot join it',
    steps: [manualStep(next)],
  }
  const message = expect.stringContaining('n1 has a ring, and this agent cannot join it')
  const expected = { code: 'lock.ring', message, next }
  expect(await getRejection(locks.lock('a', { wait: 0 }))).toMatchObject(expected)
})

test.each(['', 'x'.repeat(1024 * 1024), '\u001b[2J', 'a\u009bb', '\ud800'])(
  'an invalid lock name is rejected without being echoed (%#)',
  async (name) => {
    const error = await getRejection(locks.lock(name))
    expect(error).toMatchObject({ code: 'lock.name' })
    expect(String(error)).toMatch(/^LockError: [\w ,:]{1,100}\.$/)
  },
)

test('notes are truncated and stripped of control characters', async () => {
  await locks.lock('a', { note: `\u001b[2J\n${'ü'.repeat(500)}` })
  const note = ` [2J ${'ü'.repeat(97)}`
  expect(voters.commands).toMatchObject([{ claims: [{ note }] }])
})

test('lead runs again after a lost lock, once the previous run has ended', async () => {
  const stop = new AbortController()
  const history: string[] = []
  const leadership = lead(
    locks,
    'a',
    async ({ token, signal }) => {
      history.push(`begin ${token}`)
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      await sleep(20)
      history.push(`end ${token}`)
      throw signal.reason
    },
    { signal: stop.signal },
  )
  await until(() => history.length === 1)
  voters.expireLease('a')
  await until(() => history.length === 3)
  stop.abort()
  await leadership
  expect(history).toEqual(['begin 1', 'end 1', 'begin 2', 'end 2'])
  expect(voters.openRequestCount).toBe(0)
})

test.each([
  ['a campaign that goes on', false],
  ['a cancelled campaign', true],
])('lead gives up on a callback that hangs only once its lock is lost, in %s', (_, isCancelled) =>
  withFakeTimers(async () => {
    const stop = new AbortController()
    let runCount = 0
    const run = async (): Promise<void> => {
      if (++runCount === 1) await new Promise(() => undefined)
      stop.abort()
    }
    const leadership = lead(locks, 'nightly', run, { signal: stop.signal })
    await advanceUntil(() => runCount === 1)
    if (isCancelled) stop.abort()
    // A leader may work for any time, and no other process may lead until it has finished.
    await jest.advanceTimersByTimeAsync(3600_000)
    expect([voters.openRequestCount, voters.warnings.length]).toEqual([1, Number(isCancelled)])
    voters.expireLease('nightly')
    await jest.advanceTimersByTimeAsync(59_000)
    expect(runCount).toBe(1)
    await advanceUntilSettled(leadership)
    expect([runCount, voters.openRequestCount]).toEqual([isCancelled ? 1 : 2, 0])
    // A term that has ended causes no later warning.
    await jest.advanceTimersByTimeAsync(3600_000)
    expect(voters.warnings).toEqual(Array(2).fill(expect.stringContaining('nightly')))
  }),
)

test('lead lets other waiters go first before it runs again', () =>
  withFakeTimers(async () => {
    const stop = new AbortController()
    let runCount = 0
    const leadership = lead(
      locks,
      'a',
      () => {
        runCount++
      },
      { signal: stop.signal },
    )
    const next = await locks.lock('a')
    await next.release()
    await jest.advanceTimersByTimeAsync(50)
    stop.abort()
    await leadership
    expect(runCount).toBe(1)
  }))

test('lead releases the lock and rethrows if the callback throws', async () => {
  const failed = lead(locks, 'a', () => {
    throw new Error('no disk')
  })
  await expect(failed).rejects.toThrow('no disk')
  expect(voters.openRequestCount).toBe(0)
})

test("shutdown lets the leader's work end before the locks are released", async () => {
  const history: string[] = []
  const leadership = lead(locks, 'a', async ({ signal }) => {
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    await sleep(20)
    history.push('ended')
  })
  const stuck = await locks.lock('b')
  const waiter = getRejection(locks.lock('b'))
  await until(() => voters.openRequestCount === 3)
  const shutdown = locks.shutDown().then(() => history.push('others may begin'))
  expect(stuck.signal.reason).toMatchObject({ code: 'lock.closed' })
  expect(await waiter).toMatchObject({ code: 'lock.closed' })
  await shutdown
  await leadership
  expect(history).toEqual(['ended', 'others may begin'])
  expect(voters.commands.at(-1)).toEqual({ kind: 'lock.end' })
  // Request 2, whose holder did not finish in time, is released explicitly too, so that the voters
  // acknowledge it.
  const released = voters.commands.flatMap((each) =>
    each.kind === 'lock.release' ? each.claims : [],
  )
  expect(released).toContain(2)
  expect(await getRejection(locks.lock('c'))).toMatchObject({ code: 'lock.closed' })
})

test('a lock released at shutdown has no lease time left', async () => {
  const lock = await locks.lock('rooms/0')
  jest.useFakeTimers()
  await Promise.all([locks.shutDown(), jest.runAllTimersAsync()])
  jest.useRealTimers()
  expect(voters.openRequestCount).toBe(0)
  expect(lock.remainingMs()).toBeLessThanOrEqual(0)
})

test('an infinite wait outlasts the maximum timer delay', async () => {
  const first = await locks.lock('a')
  jest.useFakeTimers()
  const second = getRejection(locks.lock('a', { wait: Infinity }))
  await jest.advanceTimersByTimeAsync(30 * 86_400_000)
  jest.useRealTimers()
  await first.release()
  expect(await second).toBe('granted')
})

test('a read rejected by an overloaded node is not reported as a missing ring', async () => {
  jest.spyOn(locks.host, 'command').mockReturnValue('too many requests')
  expect(await locks.read('text', 0, false)).toMatchObject({ why: 'majority' })
})
