/**
 * Tests logging to blocked outputs: an unread pipe, a reader that restarts, and a full disk. The
 * agent must not fail, the buffer is bounded, and dropped lines are reported at the gap.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, mkdtempSync, openSync, readSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Log } from '../../../src/agent/events/log.js'
import { openLog } from '../../../src/agent/events/own-log.js'
import type { Announcement } from '../../../src/agent/events/saying.js'
import { buildCommand, freeBasePort } from '../../cli/live-cluster.js'
import { coming, until } from '../../until.js'

let directory = ''
let opened: number[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-log-'))
  opened = []
})

afterEach(() => {
  for (const fd of opened) closeSync(fd)
  rmSync(directory, { recursive: true })
})

function open(path: string, flags: number): number {
  const fd = openSync(path, flags)
  opened.push(fd)
  return fd
}

/** Imitates `process.stdout`. The log must write to the descriptor, not to the stream. */
function outputTo(fd: number): NodeJS.WritableStream {
  return Object.assign(new Writable({ write: () => expect('a stream').toBe('unused') }), { fd })
}

function pipe(): { readonly reader: () => number; readonly output: NodeJS.WritableStream } {
  const path = join(directory, 'pipe')
  execFileSync('mkfifo', [path])
  const reader = (): number => open(path, constants.O_RDONLY | constants.O_NONBLOCK)
  const first = reader()
  const output = outputTo(open(path, constants.O_WRONLY))
  let isFirst = true
  return {
    output,
    reader: () => {
      if (!isFirst) return reader()
      isFirst = false
      return first
    },
  }
}

function event(number: number): Announcement {
  const about = { node: 'n1', hostId: 'h', agent: 'n1', time: 'now', id: `1-${number}` }
  return { ...about, level: 'info', event: 'test', details: { number, filler: 'x'.repeat(900) } }
}

interface Line {
  readonly event: string
  readonly number?: number
  readonly lines?: number
}

/** Returns the number of bytes read, or 0 if none are available. */
function taken(fd: number, into: Buffer): number {
  try {
    return readSync(fd, into)
  } catch {
    return 0
  }
}

/** Closes the log, drains the pipe and parses all lines. */
async function linesFrom(fd: number, log: Log, before = ''): Promise<Line[]> {
  const bytes = Buffer.alloc(65_536)
  let text = before
  const closing = { isOver: false }
  void log.close().then(() => (closing.isOver = true))
  for (let isLast = false; !isLast;) {
    isLast = closing.isOver
    for (let size = 1; size > 0;) {
      size = taken(fd, bytes)
      text += bytes.toString('utf8', 0, size)
    }
    await sleep(1)
  }
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Line)
}

function openJson(out: NodeJS.WritableStream, err = out): Log {
  const log = openLog({ format: 'json', level: 'info', out, err })
  log.onGap((lines) =>
    log.event({ ...event(0), level: 'warn', event: 'log.dropped', details: { lines } }),
  )
  return log
}

test('an unread pipe buffers a bounded number of lines, and the rest is reported as dropped', async () => {
  const { output, reader } = pipe()
  const log = openJson(output)
  for (let i = 0; i < 5000; i++) {
    log.event(event(i))
    if (i % 100 === 0) await sleep(0)
  }
  await until(() => log.dropped > 3000)
  const lines = await linesFrom(reader(), log)
  const { dropped } = log
  const told = lines.findIndex((line) => line.event === 'log.dropped')
  expect(lines.slice(0, told).map(({ number }) => number)).toEqual(
    Array.from({ length: 5000 - dropped }, (_, i) => i),
  )
  expect(lines.slice(told)).toMatchObject([{ lines: dropped }])
})

test('log.dropped appears before the first line after the gap', async () => {
  const { output, reader } = pipe()
  const fd = reader()
  const log = openJson(output)
  for (let i = 0; i < 2000; i++) log.event(event(i))
  const { dropped } = log
  expect(dropped).toBeGreaterThan(500)
  const bytes = Buffer.alloc(65_536)
  let text = ''
  await until(() => {
    text += bytes.toString('utf8', 0, taken(fd, bytes))
    return text.length > 800_000
  })
  log.event(event(2000))
  const rest = await linesFrom(fd, log, text)
  const told = rest.findIndex((line) => line.event === 'log.dropped')
  expect(rest[told]?.lines).toBe(dropped)
  expect(rest.slice(told + 1).map(({ number }) => number)).toEqual([2000])
})

test('a reader that reconnects receives the buffered lines and later ones', async () => {
  const { output, reader } = pipe()
  const log = openJson(output)
  log.event(event(1))
  await linesLeft(reader())
  log.event(event(2))
  log.event(event(3))
  await sleep(0)
  const again = open(join(directory, 'pipe'), constants.O_RDONLY | constants.O_NONBLOCK)
  log.event(event(4))
  expect((await linesFrom(again, log)).map(({ number }) => number)).toEqual([2, 3, 4])
  expect(log.dropped).toBe(0)
})

async function linesLeft(fd: number): Promise<void> {
  const bytes = Buffer.alloc(65_536)
  await until(() => taken(fd, bytes) > 0, 'a line')
  closeSync(fd)
  opened.splice(opened.indexOf(fd), 1)
}

/** Spawns an agent with these as stdout and stderr, and waits until it is ready. */
async function readyWith(...outputs: readonly ('pipe' | number)[]): Promise<ChildProcess> {
  const port = await freeBasePort()
  const api = `127.0.0.1:${port + 1}`
  const own = [
    '--bind',
    `127.0.0.1:${port}`,
    '--api',
    api,
    '--data-dir',
    join(directory, `${port}`),
  ]
  const program = new URL('../../../dist/murmur.js', import.meta.url).pathname
  const child = spawn(process.execPath, [program, 'agent', '--name', 'n1', ...own], {
    stdio: ['ignore', ...outputs],
  })
  child.stdout?.destroy()
  child.stderr?.destroy()
  await until(async () => {
    if (child.exitCode !== null) throw new Error(`the agent ended with ${child.exitCode}`)
    const ready = await fetch(`http://${api}/readyz`).catch(() => undefined)
    return ready?.ok === true
  }, 'an agent that is ready')
  return child
}

test('an agent keeps running if its log pipe is closed or its log disk is full', async () => {
  await buildCommand()
  const full = open('/dev/full', constants.O_WRONLY)
  const agents = await Promise.all([readyWith('pipe', 'pipe'), readyWith(full, full)])
  const codes = agents.map(async (agent) => {
    agent.kill('SIGTERM')
    return coming<unknown[]>(once(agent, 'exit'), 'the end of an agent')
  })
  expect(await Promise.all(codes)).toEqual([
    [0, null],
    [0, null],
  ])
})

test('nothing is written after close, because the descriptor may have been reused', async () => {
  const { output, reader } = pipe()
  const fd = reader()
  const log = openLog({ format: 'text', level: 'info', out: output, err: output })
  log.event(event(1))
  await log.close()
  const taken = (): number => readSync(fd, Buffer.alloc(4096))
  expect(taken()).toBeGreaterThan(0)
  log.event(event(2))
  expect(taken).toThrow(/EAGAIN/)
})
