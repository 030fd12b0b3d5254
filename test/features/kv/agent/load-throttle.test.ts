/** Tests how often a node publishes its load while many members of a large ring stream. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { LoadReporter } from '../../../../src/features/kv/agent/metadata-reports.js'
import { createTestScope } from '../../../agent/test-scope.js'

const POLL_INTERVAL_MS = 10_000

beforeEach(() => void jest.useFakeTimers())
afterEach(() => void jest.useRealTimers())

/** Starts a reporter for a store whose size doubles with each measurement. */
function startReporter(gossipInterval: number) {
  const state = { gossipInterval, bytes: 2 ** 20, updates: 0 }
  const sources = {
    measureSize: () => Promise.resolve((state.bytes *= 2)),
    listKeyspaces: () => [],
    getGossipInterval: () => state.gossipInterval,
  }
  const reporter = new LoadReporter(createTestScope(), sources, () => state.updates++)
  return { state, reporter }
}

test.each([
  { gossipInterval: 0, updates: 11 },
  { gossipInterval: 50_000, updates: 3 },
])(
  'a growing load is published $updates times in 105 s at an interval of $gossipInterval ms',
  async ({ gossipInterval, updates }) => {
    const { state } = startReporter(gossipInterval)
    await jest.advanceTimersByTimeAsync(105_000)
    expect(state.updates).toBe(updates)
  },
)

test('the load is up to date one poll after the movement has ended', async () => {
  const { state, reporter } = startReporter(2_500_000)
  await jest.advanceTimersByTimeAsync(60_000)
  state.gossipInterval = 0
  await jest.advanceTimersByTimeAsync(POLL_INTERVAL_MS)
  expect(state.updates).toBe(2)
  expect(reporter.publishedBytes).toBe(state.bytes)
})

test.each([
  { cause: 'one pause', isSlow: (count: number) => count === 1, measurements: 12 },
  {
    cause: 'a pause in every other measurement',
    isSlow: (count: number) => count % 2 === 1,
    measurements: 11,
  },
  { cause: 'a slow engine', isSlow: () => true, measurements: 2 },
])(
  'the size is measured $measurements times in two minutes if $cause adds 3 s',
  async ({ isSlow, measurements }) => {
    let count = 0
    const measureSize = async (): Promise<number> => {
      if (isSlow(++count)) await new Promise((resolve) => setTimeout(resolve, 3000))
      return 2 ** (20 + count)
    }
    const sources = { measureSize, listKeyspaces: () => [], getGossipInterval: () => 0 }
    const reporter = new LoadReporter(createTestScope(), sources, () => undefined)
    await jest.advanceTimersByTimeAsync(120_000)
    expect(reporter.publishedBytes).toBe(2 ** (20 + measurements))
  },
)
