/** Tests the timers, tasks and teardown of a scope, with fake timers. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { Random } from '../../../src/base/random.ts'
import { startTimer } from '../../../src/agent/system/clock.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { NO_WAIT, Scope } from '../../../src/agent/system/scope.ts'

const clock = { now: () => Date.now(), after: startTimer }
const failure = new Error('expected failure')
let errors: unknown[]
let calls: (string | number)[]
let scope: Scope

function fail(): never {
  throw failure
}

beforeEach(() => {
  jest.useFakeTimers({ now: 0 })
  errors = []
  calls = []
  scope = new Scope(clock, (error) => errors.push(error))
})

afterEach(() => void jest.useRealTimers())

test('close aborts the signal first, then runs each cleanup action once, in reverse order', async () => {
  scope.defer(() => calls.push('first'))
  scope.defer(async () => {
    await Promise.resolve()
    calls.push('second')
  })
  scope.defer(() => void scope.close())
  scope.signal.addEventListener('abort', () => calls.push('abort'))
  await Promise.all([scope.close(), scope.close()])
  expect(calls).toEqual(['abort', 'second', 'first'])
})

test('cleanup actions do not wait for a deferred task, but close does', async () => {
  scope.defer(() => calls.push('first'))
  scope.deferTask(async () => {
    await Promise.resolve()
    calls.push('task')
  })
  await scope.close()
  expect(calls).toEqual(['first', 'task'])
})

test('a failing cleanup action is reported and does not skip the others', async () => {
  scope.defer(() => calls.push('first'))
  scope.defer(fail)
  scope.defer(() => Promise.reject(failure))
  await scope.close()
  expect(calls).toEqual(['first'])
  expect(errors).toEqual([failure, failure])
})

test('a closed scope runs new cleanup actions at once, and starts no timer or open child', async () => {
  await scope.close()
  scope.defer(() => calls.push('late'))
  scope.after(1, fail)
  scope.every(1, fail)
  expect(calls).toEqual(['late'])
  expect(scope.child().isClosed).toBe(true)
  expect(await scope.sleep(1)).toBe(false)
  expect(jest.getTimerCount()).toBe(0)
})

test('an exception in a timer is reported, and a repeating timer continues', async () => {
  scope.after(5, fail)
  scope.every(10, fail)
  scope.every(10, () => Promise.reject(failure))
  await jest.advanceTimersByTimeAsync(30)
  expect(errors).toHaveLength(1 + 3 + 3)
})

test('a cancelled timer does not fire', async () => {
  scope.after(5, fail)()
  await jest.advanceTimersByTimeAsync(10)
  expect(errors).toEqual([])
})

test('a timer coalesces starts, and a restart replaces the pending run', () => {
  const timer = scope.timer(() => calls.push(clock.now()))
  timer.start(10)
  timer.start(5)
  jest.advanceTimersByTime(20)
  expect(timer.isPending).toBe(false)
  timer.start(5)
  timer.restart(10)
  jest.advanceTimersByTime(20)
  timer.start(5)
  timer.cancel()
  jest.advanceTimersByTime(20)
  expect(calls).toEqual([10, 30])
})

test('a timer whose task threw can be started again', () => {
  const timer = scope.timer(fail)
  for (let run = 0; run < 2; run++) {
    timer.start(1)
    jest.advanceTimersByTime(1)
  }
  expect(errors).toEqual([failure, failure])
})

test('a repeating timer honours its first delay, and can be cancelled during a run', async () => {
  const cancel = scope.every(
    10,
    () => {
      if (calls.push(clock.now()) === 2) cancel()
    },
    1,
  )
  await jest.advanceTimersByTimeAsync(100)
  expect(calls).toEqual([1, 11])
})

test('close does not wait for the tasks of a NO_WAIT scope', async () => {
  scope.child(NO_WAIT).spawn(() => deferred().promise)
  await scope.close()
  expect(jest.getTimerCount()).toBe(0)
})

test('the runs of a repeating timer do not overlap', async () => {
  scope.every(10, async () => {
    calls.push(clock.now())
    await scope.sleep(25)
  })
  await jest.advanceTimersByTimeAsync(100)
  expect(calls).toEqual([10, 45, 80])
})

test('close waits for a running timer task', async () => {
  const work = deferred<undefined>()
  scope.every(10, () => work.promise)
  await jest.advanceTimersByTimeAsync(10)
  const closed = scope.close().then(() => calls.push('closed'))
  await jest.advanceTimersByTimeAsync(1000)
  expect(calls).toEqual([])
  work.resolve(undefined)
  await closed
  expect(jest.getTimerCount()).toBe(0)
})

test('close stops waiting for a hanging task at the task timeout', async () => {
  scope.defer(() => calls.push(clock.now()))
  scope.child(50).spawn(() => deferred().promise)
  void scope.close()
  await jest.advanceTimersByTimeAsync(100)
  expect(calls).toEqual([50])
})

test.each([
  { outcome: 'the condition holds', holdsAt: 15, closesAt: 99, result: true, checks: [0, 10, 20] },
  { outcome: 'it times out', holdsAt: 99, closesAt: 99, result: false, checks: [0, 10, 20, 25] },
  { outcome: 'the scope closes', holdsAt: 99, closesAt: 15, result: false, checks: [0, 10] },
])('until polls until $outcome', async ({ holdsAt, closesAt, result, checks }) => {
  scope.after(closesAt, () => void scope.close())
  const condition = (): boolean => {
    calls.push(clock.now())
    return clock.now() >= holdsAt
  }
  const polled = scope.until(condition, { intervalMs: 10, timeoutMs: 25 })
  await jest.advanceTimersByTimeAsync(50)
  expect(await polled).toBe(result)
  expect(calls).toEqual(checks)
})

test('a parent waits for a child that is already closing', async () => {
  const cleanup = deferred<undefined>()
  scope.defer(() => calls.push('parent'))
  const child = scope.child()
  child.defer(() => cleanup.promise.then(() => calls.push('child')))
  void child.close()
  const closed = scope.close()
  await jest.advanceTimersByTimeAsync(10)
  cleanup.resolve(undefined)
  await closed
  expect(calls).toEqual(['child', 'parent'])
})

test('closing a random tree of scopes runs every cleanup action once and leaves no timer', async () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = Random.from(seed)
    const root = scope.child()
    const scopes = [root]
    const registered: number[] = []
    const ran: number[] = []
    for (let step = 0; step < 40; step++) {
      const chosen = scopes[random.int(scopes.length)] ?? root
      const operations = [
        () => scopes.push(chosen.child()),
        () => chosen.every(1 + random.int(5), () => chosen.sleep(3)),
        () => chosen.spawn(() => chosen.until(() => false, { intervalMs: 2 })),
        () => {
          registered.push(step)
          chosen.defer(() => ran.push(step))
        },
        () => chosen !== root && void chosen.close(),
        () => jest.advanceTimersByTime(2),
      ]
      operations[random.int(operations.length)]?.()
    }
    await root.close()
    expect(ran.toSorted((a, b) => a - b)).toEqual(registered)
    expect(scopes.filter((each) => !each.isClosed)).toEqual([])
    expect(jest.getTimerCount()).toBe(0)
  }
  expect(errors).toEqual([])
})
