/** Tests how often a node measures its load. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { LoadReporter } from '../../../../src/features/kv/agent/metadata-reports.ts'
import { createTestScope } from '../../../agent/test-scope.ts'

beforeEach(() => void jest.useFakeTimers())
afterEach(() => void jest.useRealTimers())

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
    const sources = { measureSize, listKeyspaces: () => [] }
    const reporter = new LoadReporter(createTestScope(), sources, () => undefined)
    await jest.advanceTimersByTimeAsync(120_000)
    expect(reporter.publishedBytes).toBe(2 ** (20 + measurements))
  },
)

test('a small change of the size is published only once after a cleanup', async () => {
  let bytes = 2 ** 20
  const sources = { measureSize: () => Promise.resolve(bytes--), listKeyspaces: () => [] }
  const publish = jest.fn()
  const reporter = new LoadReporter(createTestScope(), sources, publish)
  await jest.advanceTimersByTimeAsync(60_000)
  expect(publish).toHaveBeenCalledTimes(1)
  reporter.publishNextMeasurement()
  await jest.advanceTimersByTimeAsync(60_000)
  expect(publish).toHaveBeenCalledTimes(2)
})
