/** Tests how log lines are combined into writes. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { LineSink } from '../../../src/agent/events/line-sink.js'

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

test('collected log lines are written when the process exits', () => {
  const before = process.listeners('exit')
  const { lines, writes } = logLines(210)
  expect(writes.length).toBeLessThan(210)
  for (const listener of process.listeners('exit')) if (!before.includes(listener)) listener(0)
  expect(writes.join('')).toBe(lines.join(''))
  expect(process.listeners('exit')).toEqual(before)
})
