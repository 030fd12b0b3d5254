/** Which clock an uptime has come from, and how exact it is. The system's answers are replaced. */
import { afterEach, expect, jest, test } from '@jest/globals'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { createUptimeReader } from '../../../src/agent/system/uptime.ts'
import type { UptimeReading } from '../../../src/base/suspend-counter.ts'

function restoreSystem(): void {
  jest.restoreAllMocks()
  syncBuiltinESMExports()
}

afterEach(restoreSystem)

/** @param file the text of /proc/uptime, or undefined if it cannot be opened */
function read(seconds: number, file: string | undefined): UptimeReading {
  jest.spyOn(os, 'uptime').mockReturnValue(seconds)
  jest.spyOn(fs, 'readFileSync').mockImplementation(() => {
    if (file === undefined) throw Object.assign(new Error('too many files'), { code: 'EMFILE' })
    return file
  })
  syncBuiltinESMExports()
  const reading = createUptimeReader()()
  restoreSystem()
  return reading
}

test.each([
  { seconds: 12, file: '12.00 3.10\n', isFromFile: true },
  { seconds: 12.35, file: undefined, isFromFile: true },
  { seconds: 12, file: undefined, isFromFile: false },
  { seconds: 12, file: '', isFromFile: false },
])('an uptime of $seconds s beside the file $file is from that file: $isFromFile', (row) => {
  const { source } = read(12.34, '12.34 3.10\n')
  expect(read(row.seconds, row.file).source === source).toBe(row.isFromFile)
})

test('whole seconds are taken for a coarse clock, even if the file shows them', () => {
  expect(read(12, '12.00 3.10\n').resolution).toBeGreaterThanOrEqual(1000)
  expect(read(12.34, '12.34 3.10\n').resolution).toBeLessThan(100)
})
