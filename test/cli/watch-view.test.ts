import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { watchView, type ViewLoader } from '../../src/cli/queries/watch-view.ts'
import { FakeContext } from './fake-context.ts'

beforeEach(() => void jest.useFakeTimers())
afterEach(() => void jest.useRealTimers())

/** Watches an agent whose responses take these times, and returns the waits between them. */
async function listWaits(durations: readonly number[]): Promise<number[]> {
  const context = new FakeContext()
  const waits: number[] = []
  let respondedAt = Date.now()
  const load: ViewLoader = async () => {
    const duration = durations[waits.length]
    waits.push(Date.now() - respondedAt)
    if (duration === undefined) context.interrupt()
    await new Promise((resolve) => setTimeout(resolve, duration ?? 0))
    respondedAt = Date.now()
    return () => []
  }
  await Promise.all([watchView(load, { api: '127.0.0.1:7980' }, context), jest.runAllTimersAsync()])
  return waits.slice(1)
}

test('a watch keeps its pace after one response of an agent that was paused', async () => {
  expect(await listWaits([10, 10, 4000, 10])).toEqual([200, 200, 200, 200])
})

test('a watch asks an agent less often for as long as it stays slow', async () => {
  expect(await listWaits([10, 1000, 1000, 1000, 10])).toEqual([200, 200, 4000, 4000, 200])
})
