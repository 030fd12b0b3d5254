/** Tests the time limit that a store sets for a round or a request. */
import { expect, test } from '@jest/globals'
import { getEventListeners, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { systemRuntime } from '../../src/store/runtime.ts'

const HOUR_MS = 3_600_000

async function awaitReason(signal: AbortSignal): Promise<unknown> {
  if (!signal.aborted) await once(signal, 'abort')
  return signal.reason
}

test('work is aborted by the timeout, by a stop, and by a stop that came before it', async () => {
  const stop = new AbortController()
  const run = (delayMs: number) => systemRuntime.withTimeout(delayMs, stop.signal, awaitReason)
  expect(await run(1)).toHaveProperty('name', 'TimeoutError')
  const running = run(HOUR_MS)
  stop.abort('stopped')
  expect([await running, await run(HOUR_MS)]).toEqual(['stopped', 'stopped'])
})

test('work that has ended leaves neither a timer nor a listener', async () => {
  const stop = new AbortController().signal
  const signal = await systemRuntime.withTimeout(1, stop, (given) => Promise.resolve(given))
  await sleep(5)
  expect([signal.aborted, getEventListeners(stop, 'abort')]).toEqual([false, []])
})
