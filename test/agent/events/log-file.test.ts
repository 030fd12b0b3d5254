/** The log in a file: it begins anew by size and by age, and where somebody moved it away. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import {
  closeSync,
  constants,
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
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { fileOutlet, type LogFile } from '../../../src/agent/events/log-file.js'
import type { Outlet } from '../../../src/agent/events/line-sink.js'
import { openLog } from '../../../src/agent/events/own-log.js'

let folder = ''
let path = ''
let outlet: Outlet | undefined

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-log-file-'))
  path = join(folder, 'log')
})

afterEach(() => {
  outlet?.close()
  outlet = undefined
  rmSync(folder, { recursive: true })
})

function opened(given: Partial<LogFile>): (line: string) => void {
  const file = (outlet = fileOutlet({ path, size: 0, days: 0, keep: 2, ...given }))
  return (line) => expect(file.give(Buffer.from(`${line}\n`))).toBe(line.length + 1)
}

/** The lines of each file, by name. */
function files(): Record<string, string> {
  const names = readdirSync(folder).sort()
  return Object.fromEntries(
    names.map((name) => [
      name,
      readFileSync(join(folder, name), 'utf8').trim().replace(/\n/g, ' '),
    ]),
  )
}

test('a file that is full becomes FILE.1, and the oldest goes', () => {
  const write = opened({ size: 10 })
  for (const line of ['one', 'two', 'three', 'four', 'much longer than a file', 'six', 'seven'])
    write(line)
  expect(files()).toEqual({
    log: 'six seven',
    'log.1': 'much longer than a file',
    'log.2': 'four',
  })
})

test('a file of an earlier week is put aside at the first line of the next', () => {
  const DAY = 86_400
  const midnight = Math.floor(Date.now() / 1000 / DAY) * DAY
  // A Monday is the day after a Sunday, also in 1970.
  const monday = midnight - ((new Date().getUTCDay() + 6) % 7) * DAY
  writeFileSync(path, 'this week\n')
  utimesSync(path, monday, monday)
  const write = opened({ days: 7 })
  write('today')
  expect(files()).toEqual({ log: 'this week today' })
  utimesSync(path, monday - 1, monday - 1)
  write('the next week')
  expect(files()).toEqual({ log: 'the next week', 'log.1': 'this week today' })
})

test('a file system whose clock lags at midnight costs no former file', () => {
  const write = opened({ days: 1 })
  for (const line of ['yesterday', 'at midnight', 'just after it']) {
    write(line)
    utimesSync(path, 0, 0)
  }
  expect(files()).toEqual({ log: 'at midnight just after it', 'log.1': 'yesterday' })
})

test('who moves the file away finds the next lines in a new one', () => {
  const write = opened({})
  write('before')
  renameSync(path, join(folder, 'archived'))
  write('after')
  rmSync(path)
  write('and later')
  expect(files()).toEqual({ archived: 'before', log: 'and later' })
})

test('events and messages stand there in their order, and errors on standard error too', async () => {
  const [out, err] = [new PassThrough(), new PassThrough()]
  const file = { path, size: 0, days: 0, keep: 1 }
  const log = openLog({ format: 'text', level: 'info', out, err, file })
  const about = { node: 'n1', hostId: 'a', agent: 'n1', time: 'now', id: '1-1' }
  log.say('warn', 'first')
  log.event({ ...about, level: 'info', event: 'second', details: {} })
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

test('the file lacks nothing where standard error took only a part', async () => {
  const [out, err] = [new PassThrough(), new PassThrough()]
  const log = openLog({
    format: 'text',
    level: 'info',
    out,
    err,
    file: { path, size: 0, days: 0, keep: 1 },
  })
  for (let line = 0; line < 20; line++) log.say('error', 'x'.repeat(100_000))
  const taken = 20 - log.dropped
  expect(taken).toBeLessThan(20)
  let seen = 0
  await new Promise<void>((resolve) => err.on('data', () => ++seen === taken && resolve()))
  await log.close()
  const lines = readFileSync(path, 'utf8').trim().split('\n')
  expect(lines.filter((line) => !line.endsWith('xxx'))).toEqual([])
  expect(lines).toHaveLength(20)
})

test('a file that cannot be written is refused with the next step', () => {
  expect(() => opened({ path: join(folder, 'none/log') })).toThrow(/none\/log: ENOENT/)
})

test('of a link it is the file that is put aside, so the log stays where the link leads', () => {
  symlinkSync(path, join(folder, 'link'))
  const write = opened({ path: join(folder, 'link'), size: 5 })
  for (const line of ['one', 'two']) write(line)
  expect(files()).toEqual({ link: 'two', log: 'two', 'log.1': 'one' })
})

test('a log that is closed twice closes no other file', async () => {
  const [out, err] = [new PassThrough(), new PassThrough()]
  const file = { path, size: 0, days: 0, keep: 1 }
  const log = openLog({ format: 'text', level: 'info', out, err, file })
  await log.close()
  // It gets the descriptor that the log had.
  const write = opened({ path: join(folder, 'other') })
  await log.close()
  write('still open')
})

test('a pipe that nobody empties, as /dev/stdout may be, holds nobody up', () => {
  execFileSync('mkfifo', [path])
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  outlet = fileOutlet({ path, size: 0, days: 0, keep: 1 })
  const line = Buffer.alloc(4 * 1024 * 1024)
  expect(outlet.give(line)).toBeGreaterThan(0)
  expect(outlet.give(line)).toBe(0)
  closeSync(reader)
})

test('a socket, as /dev/stdout is under systemd, is refused with advice that fits', async () => {
  const server = createServer().listen(path)
  await once(server, 'listening')
  expect(() => fileOutlet({ path, size: 0, days: 0, keep: 1 })).toThrow(
    expect.objectContaining({ next: expect.stringContaining('socket') }),
  )
  await once(server.close(), 'close')
})

test('a pipe whose reader is not there yet holds up no start, and gets its lines later', () => {
  execFileSync('mkfifo', [path])
  outlet = fileOutlet({ path, size: 0, days: 0, keep: 1 })
  const line = Buffer.from('late')
  expect(outlet.give(line)).toBe(0)
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
  expect(outlet.give(line)).toBe(line.length)
  closeSync(reader)
})
