/** Tests the log file: rotation by size and age, external rotation, and special files. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import fs, {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { createFileOutput, type LogFile } from '../../../src/agent/events/log-file.ts'
import type { LogOutput } from '../../../src/agent/events/line-sink.ts'
import { openLog } from '../../../src/agent/events/agent-log.ts'
import { reportLogFileProblems } from '../../../src/agent/health/log-file-finding.ts'
import { until } from '../../harness/until.ts'

let folder = ''
let path = ''
let output: LogOutput | undefined
const onProblem = jest.fn()

beforeEach(() => {
  onProblem.mockClear()
  folder = mkdtempSync(join(tmpdir(), 'murmur-log-file-'))
  path = join(folder, 'log')
})

afterEach(() => {
  output?.close()
  output = undefined
  rmSync(folder, { recursive: true })
})

function openLogFile(options: Partial<LogFile>): (line: string) => void {
  const file = (output = createFileOutput(
    { path, size: 0, days: 0, keep: 2, ...options },
    onProblem,
  ))
  return (line) => expect(file.write(Buffer.from(`${line}\n`))).toBe(line.length + 1)
}

/** Returns the contents of each file by name, with lines joined by spaces. */
function readLogFiles(): Record<string, string> {
  const names = readdirSync(folder).sort()
  return Object.fromEntries(
    names.map((name) => [
      name,
      readFileSync(join(folder, name), 'utf8').trim().replace(/\n/g, ' '),
    ]),
  )
}

test('a full log file is rotated to FILE.1, and the oldest file is deleted', () => {
  const write = openLogFile({ size: 10 })
  for (const line of ['one', 'two', 'three', 'four', 'much longer than a file', 'six', 'seven'])
    write(line)
  expect(readLogFiles()).toEqual({
    log: 'six seven',
    'log.1': 'much longer than a file',
    'log.2': 'four',
  })
})

test('a weekly log file is rotated at the first line of a new week', () => {
  const DAY = 86_400
  const midnight = Math.floor(Date.now() / 1000 / DAY) * DAY
  // Weeks start on Monday, 00:00 UTC.
  const monday = midnight - ((new Date().getUTCDay() + 6) % 7) * DAY
  writeFileSync(path, 'this week\n')
  utimesSync(path, monday, monday)
  const write = openLogFile({ days: 7 })
  write('today')
  expect(readLogFiles()).toEqual({ log: 'this week today' })
  utimesSync(path, monday - 1, monday - 1)
  write('the next week')
  expect(readLogFiles()).toEqual({ log: 'the next week', 'log.1': 'this week today' })
})

test('a lagging file system clock does not cause repeated rotation', () => {
  const write = openLogFile({ days: 1 })
  for (const line of ['yesterday', 'at midnight', 'just after it']) {
    write(line)
    utimesSync(path, 0, 0)
  }
  expect(readLogFiles()).toEqual({ log: 'at midnight just after it', 'log.1': 'yesterday' })
})

test('a log file that is moved or deleted is recreated', () => {
  const write = openLogFile({})
  write('before')
  renameSync(path, join(folder, 'archived'))
  write('after')
  rmSync(path)
  write('and later')
  expect(readLogFiles()).toEqual({ archived: 'before', log: 'and later' })
})

test('events and messages are written in order, and errors also go to stderr', async () => {
  const out = new PassThrough()
  const err = new PassThrough()
  const file = { path, size: 0, days: 0, keep: 1 }
  const log = openLog({ format: 'text', level: 'info', out, err, file })
  const eventFields = { node: 'n1', hostId: 'a', agent: 'n1', time: 'now', id: '1-1' }
  log.say('warn', 'first')
  log.event({ ...eventFields, level: 'info', event: 'second', details: {} })
  log.say('error', 'third')
  await log.close()
  expect(readFileSync(path, 'utf8').replace(/^\d{4}\S+/gm, 'now')).toBe(
    'now warn first\nnow info  second\nnow error third\n',
  )
  expect([out.read(), String(err.read()).replace(/^\S+/, 'now')]).toEqual([
    null,
    'now error third\n',
  ])
  expect(statSync(path).size).toBeGreaterThan(0)
})

test('the log file is complete even if stderr dropped lines', async () => {
  const out = new PassThrough()
  const err = new PassThrough()
  const log = openLog({
    format: 'text',
    level: 'info',
    out,
    err,
    file: { path, size: 0, days: 0, keep: 1 },
  })
  for (let line = 0; line < 20; line++) log.say('error', 'x'.repeat(100_000))
  const accepted = 20 - log.dropped
  expect(accepted).toBeLessThan(20)
  let receivedLines = 0
  await new Promise<void>((resolve) =>
    err.on('data', () => ++receivedLines === accepted && resolve()),
  )
  await log.close()
  const lines = readFileSync(path, 'utf8').trim().split('\n')
  expect(lines.filter((line) => !line.endsWith('xxx'))).toEqual([])
  expect(lines).toHaveLength(20)
})

test('an unwritable log path is rejected with the cause', () => {
  expect(() => openLogFile({ path: join(folder, 'none/log') })).toThrow(/none\/log: ENOENT/)
})

test('rotation renames the target of a symlink, not the link', () => {
  symlinkSync(path, join(folder, 'link'))
  const write = openLogFile({ path: join(folder, 'link'), size: 5 })
  for (const line of ['one', 'two']) write(line)
  expect(readLogFiles()).toEqual({ link: 'two', log: 'two', 'log.1': 'one' })
})

test('a log that is closed twice closes no other file', async () => {
  const out = new PassThrough()
  const err = new PassThrough()
  const file = { path, size: 0, days: 0, keep: 1 }
  const log = openLog({ format: 'text', level: 'info', out, err, file })
  await log.close()
  // This file reuses the log's file descriptor.
  const write = openLogFile({ path: join(folder, 'other') })
  await log.close()
  write('still open')
})

test('a pipe that is never read does not block the agent', () => {
  execFileSync('mkfifo', [path])
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  output = createFileOutput({ path, size: 0, days: 0, keep: 1 }, onProblem)
  const line = Buffer.alloc(4 * 1024 * 1024)
  expect(output.write(line)).toBeGreaterThan(0)
  expect(output.write(line)).toBe(0)
  closeSync(reader)
})

test('a socket as log file, like /dev/stdout under systemd, is rejected with specific advice', async () => {
  const server = createServer().listen(path)
  await once(server, 'listening')
  expect(() => createFileOutput({ path, size: 0, days: 0, keep: 1 }, onProblem)).toThrow(
    expect.objectContaining({ next: expect.stringContaining('socket') }),
  )
  await once(server.close(), 'close')
})

test('a socket as log file gets the same advice on macOS, where opening it fails with another error', async () => {
  const server = createServer().listen(path)
  await once(server, 'listening')
  const open = jest.spyOn(fs, 'openSync').mockImplementationOnce(() => {
    throw Object.assign(new Error('not supported'), { code: 'EOPNOTSUPP' })
  })
  syncBuiltinESMExports()
  try {
    expect(() => createFileOutput({ path, size: 0, days: 0, keep: 1 }, onProblem)).toThrow(
      expect.objectContaining({ next: expect.stringContaining('socket') }),
    )
  } finally {
    open.mockRestore()
    syncBuiltinESMExports()
    await once(server.close(), 'close')
  }
})

test('a pipe without a reader does not block startup and gets its lines later', () => {
  execFileSync('mkfifo', [path])
  output = createFileOutput({ path, size: 0, days: 0, keep: 1 }, onProblem)
  const line = Buffer.from('late')
  expect(output.write(line)).toBe(0)
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  expect(output.write(line)).toBe(line.length)
  closeSync(reader)
})

test.each([
  { cause: 'rotation', size: 5, moveAway: () => undefined },
  { cause: 'an external move', size: 0, moveAway: () => renameSync(path, `${path}.old`) },
])('the next file after $cause has the same mode and group', ({ size, moveAway }) => {
  const write = openLogFile({ size })
  write('one')
  // The usual umask would remove the group's write permission.
  chmodSync(path, 0o660)
  if (process.getuid?.() === 0) chownSync(path, 0, 4)
  const { mode, gid, ino } = statSync(path)
  moveAway()
  write('two')
  expect(statSync(path)).toMatchObject({ mode, gid })
  expect(statSync(path).ino).not.toBe(ino)
})

test('a failed rotation is reported once, loses no lines, and is retried', () => {
  mkdirSync(`${path}.1`)
  const write = openLogFile({ size: 5, keep: 1 })
  for (const line of ['one', 'two', 'three']) write(line)
  expect(onProblem.mock.calls).toMatchObject([[{ action: 'rotate', path }]])
  rmSync(`${path}.1`, { recursive: true })
  write('four')
  expect(onProblem).toHaveBeenLastCalledWith(undefined)
  expect(readLogFiles()).toEqual({ log: 'four', 'log.1': 'one two three' })
})

test('a file that becomes unwritable is reported on stderr and to the doctor until it works', async () => {
  const out = new PassThrough()
  const err = new PassThrough()
  const file = { path, size: 0, days: 0, keep: 1 }
  const log = openLog({ format: 'text', level: 'info', out, err, file })
  const findings = { report: jest.fn(), clear: jest.fn() }
  reportLogFileProblems(log, findings)
  rmSync(path)
  // Unlike a missing permission, this also stops root.
  mkdirSync(path)
  log.say('info', 'first')
  log.say('info', 'second')
  await until(() => err.readableLength > 0)
  rmSync(path, { recursive: true })
  await until(() => findings.clear.mock.calls.length > 0)
  await log.close()
  expect(findings.report.mock.calls).toMatchObject([
    [{ code: 'log.unwritable', evidence: { action: 'write', path } }],
  ])
  expect(String(err.read()).trim().split('\n')).toEqual([expect.stringContaining(path)])
  expect(readFileSync(path, 'utf8')).toMatch(/first\n.*second\n/)
})
