/** Tests the probes of an external store, with timers that the test fires. */
import { expect, jest, test } from '@jest/globals'
import type { StoreProbe } from '../../../../src/client/client.ts'
import { StoreProber } from '../../../../src/features/kv/agent/external/store-prober.ts'

const SERVING = { serving: true }
const POLLS_PER_MONTH = (30 * 86_400) / 2

function createProber() {
  const polls = new Set<() => unknown>()
  const timeouts = new Set<() => unknown>()
  const register = (tasks: Set<() => unknown>) => (_: number, task: () => unknown) => {
    tasks.add(task)
    return () => void tasks.delete(task)
  }
  const prober = new StoreProber(
    { every: register(polls), after: register(timeouts) },
    () => undefined,
  )
  const probes: StoreProbe[] = []
  return {
    prober,
    probes,
    subscribe: () => prober.subscribe((probe) => probes.push(probe)),
    answer: (answer = SERVING) => prober.handleAnswer(probes.at(-1)?.id ?? '', answer),
    poll: (count = 1) => {
      for (let i = 0; i < count; i++) for (const task of polls) task()
    },
    timeOut: () => timeouts.forEach((task) => task()),
  }
}

test('a store that does not subscribe is never silent, and confirms by its connection', async () => {
  const { prober, poll } = createProber()
  poll(100)
  expect([prober.isSilent, await prober.probeWrite(2000)]).toEqual([false, true])
})

test('a store that answers within four polls is never silent, and is not asked to write', () => {
  const { prober, probes, subscribe, answer, poll } = createProber()
  subscribe()
  for (let i = 0; i < 10; i++) {
    poll(4)
    expect(prober.isSilent).toBe(false)
    answer()
    poll()
  }
  expect(probes.map(({ write }) => write)).toEqual(Array(11).fill(false))
})

test('a store that hangs for a month gets one probe, and is silent until it answers or disconnects', () => {
  const { prober, probes, subscribe, answer, poll } = createProber()
  const unsubscribe = subscribe()
  poll(POLLS_PER_MONTH)
  expect([prober.isSilent, probes.length]).toEqual([true, 1])
  answer()
  expect(prober.isSilent).toBe(false)
  poll(6)
  expect(prober.isSilent).toBe(true)
  unsubscribe()
  expect(prober.isSilent).toBe(false)
})

test('only the answer to a write that was asked for afterwards confirms a stop', async () => {
  const { prober, probes, subscribe, answer } = createProber()
  subscribe()
  const onResult = jest.fn()
  const results = [prober.probeWrite(2000), prober.probeWrite(2000)]
  void Promise.race(results).then(onResult)
  answer()
  prober.handleAnswer(probes[0]?.id ?? '', SERVING)
  await new Promise(setImmediate)
  expect(onResult).not.toHaveBeenCalled()
  answer()
  expect(await Promise.all(results)).toEqual([true, true])
  expect(probes.map(({ write }) => write)).toEqual([false, true])
})

test('a store that does not serve, or answers too late, confirms no stop', async () => {
  const { prober, subscribe, answer, timeOut } = createProber()
  subscribe()
  answer()
  const notServing = prober.probeWrite(2000)
  answer({ serving: false })
  const late = prober.probeWrite(2000)
  timeOut()
  answer()
  expect([await notServing, await late]).toEqual([false, false])
})
