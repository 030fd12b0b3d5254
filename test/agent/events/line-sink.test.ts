/** Tests how log lines are combined into writes. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { LineSink } from '../../../src/agent/events/line-sink.ts'

beforeEach(() => void jest.useFakeTimers())
afterEach(() => void jest.useRealTimers())

function logLines(count: number): { readonly lines: string[]; readonly writes: string[] } {
  const writes: string[] = []
  const write = (bytes: Uint8Array): number => {
    writes.push(Buffer.from(bytes).toString())
    return bytes.length
  }
  const sink = new LineSink({ write, close: () => undefined }, () => undefined)
  const lines = Array.from({ length: count }, (_, i) => `${String(i).padStart(99)}\n`)
  for (const line of lines) sink.write(line)
  return { lines, writes }
}

test('each of a few log lines is written at once', () => {
  const { lines, writes } = logLines(100)
  expect(writes).toEqual(lines)
})

test('a flood of log lines is written completely, in few writes of whole lines', () => {
  const { lines, writes } = logLines(20_000)
  jest.advanceTimersByTime(250)
  expect(writes.join('')).toBe(lines.join(''))
  expect(writes.length).toBeLessThan(800)
  expect(writes.filter((each) => each.length > 4096 || !each.endsWith('\n'))).toEqual([])
})

test('one exit listener writes the collected lines of all logs in the process', () => {
  const before = process.listeners('exit')
  const logs = Array.from({ length: 12 }, () => logLines(210))
  for (const { lines, writes } of logs) expect(writes.join('')).not.toBe(lines.join(''))
  const added = process.listeners('exit').filter((listener) => !before.includes(listener))
  expect(added).toHaveLength(1)
  for (const listener of added) listener(0)
  for (const { lines, writes } of logs) expect(writes.join('')).toBe(lines.join(''))
  expect(process.listeners('exit')).toEqual(before)
})
