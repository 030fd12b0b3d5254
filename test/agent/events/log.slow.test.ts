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
import { fileURLToPath } from 'node:url'
import type { Log } from '../../../src/agent/events/log.ts'
import { openLog } from '../../../src/agent/events/agent-log.ts'
import type { EmittedEvent } from '../../../src/agent/events/event-types.ts'
import { ensureBuilt, freeBasePort } from '../../harness/live-cluster.ts'
import { awaitWithTimeout, until } from '../../harness/until.ts'

let directory = ''
let openFds: number[] = []

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'murmur-log-'))
  openFds = []
})

afterEach(() => {
  for (const fd of openFds) closeSync(fd)
  rmSync(directory, { recursive: true })
})

function openFd(path: string, flags: number): number {
  const fd = openSync(path, flags)
  openFds.push(fd)
  return fd
}

/** Imitates `process.stdout`. The log must write to the descriptor, not to the stream. */
function fakeStdout(fd: number): NodeJS.WritableStream {
  return Object.assign(new Writable({ write: () => expect('a stream').toBe('unused') }), { fd })
}

function createFifo(): { readonly reader: () => number; readonly output: NodeJS.WritableStream } {
  const path = join(directory, 'pipe')
  execFileSync('mkfifo', [path])
  const reader = (): number => openFd(path, constants.O_RDONLY | constants.O_NONBLOCK)
  const first = reader()
  const output = fakeStdout(openFd(path, constants.O_WRONLY))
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

function createEvent(number: number): EmittedEvent {
  const fields = { node: 'n1', hostId: 'h', agent: 'n1', time: 'now', id: `1-${number}` }
  return { ...fields, level: 'info', event: 'test', details: { number, filler: 'x'.repeat(900) } }
}

interface LogLine {
  readonly event: string
  readonly number?: number
  readonly lines?: number
}

/** Returns the number of bytes read, or 0 if none are available. */
function readAvailable(fd: number, buffer: Buffer): number {
  try {
    return readSync(fd, buffer)
  } catch {
    return 0
  }
}

/** Closes the log, drains the pipe and parses all lines. */
async function closeAndReadLines(fd: number, log: Log, alreadyRead = ''): Promise<LogLine[]> {
  const bytes = Buffer.alloc(65_536)
  let text = alreadyRead
  const closing = { isOver: false }
  void log.close().then(() => (closing.isOver = true))
  for (let isLast = false; !isLast;) {
    isLast = closing.isOver
    for (let size = 1; size > 0;) {
      size = readAvailable(fd, bytes)
      text += bytes.toString('utf8', 0, size)
    }
    await sleep(1)
  }
  return text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as LogLine)
}

function openJsonLog(out: NodeJS.WritableStream, err = out): Log {
  const log = openLog({ format: 'json', level: 'info', out, err })
  log.onGap((lines) =>
    log.event({ ...createEvent(0), level: 'warn', event: 'log.dropped', details: { lines } }),
  )
  return log
}

test('an unread pipe buffers a bounded number of lines, and the rest is reported as dropped', async () => {
  const { output, reader } = createFifo()
  const log = openJsonLog(output)
  for (let i = 0; i < 5000; i++) {
    log.event(createEvent(i))
    if (i % 100 === 0) await sleep(0)
  }
  await until(() => log.dropped > 3000)
  const lines = await closeAndReadLines(reader(), log)
  const { dropped } = log
  const gapIndex = lines.findIndex((line) => line.event === 'log.dropped')
  expect(lines.slice(0, gapIndex).map(({ number }) => number)).toEqual(
    Array.from({ length: 5000 - dropped }, (_, i) => i),
  )
  expect(lines.slice(gapIndex)).toMatchObject([{ lines: dropped }])
})

test('log.dropped appears before the first line after the gap', async () => {
  const { output, reader } = createFifo()
  const fd = reader()
  const log = openJsonLog(output)
  for (let i = 0; i < 2000; i++) log.event(createEvent(i))
  const { dropped } = log
  expect(dropped).toBeGreaterThan(500)
  const bytes = Buffer.alloc(65_536)
  let text = ''
  await until(() => {
    text += bytes.toString('utf8', 0, readAvailable(fd, bytes))
    return text.length > 800_000
  })
  log.event(createEvent(2000))
  const rest = await closeAndReadLines(fd, log, text)
  const gapIndex = rest.findIndex((line) => line.event === 'log.dropped')
  expect(rest[gapIndex]?.lines).toBe(dropped)
  expect(rest.slice(gapIndex + 1).map(({ number }) => number)).toEqual([2000])
})

test('a reader that reconnects receives the buffered lines and later ones', async () => {
  const { output, reader } = createFifo()
  const log = openJsonLog(output)
  log.event(createEvent(1))
  await readOnceAndClose(reader())
  log.event(createEvent(2))
  log.event(createEvent(3))
  await sleep(0)
  const newReader = openFd(join(directory, 'pipe'), constants.O_RDONLY | constants.O_NONBLOCK)
  log.event(createEvent(4))
  expect((await closeAndReadLines(newReader, log)).map(({ number }) => number)).toEqual([2, 3, 4])
  expect(log.dropped).toBe(0)
})

async function readOnceAndClose(fd: number): Promise<void> {
  const bytes = Buffer.alloc(65_536)
  await until(() => readAvailable(fd, bytes) > 0, 'a line')
  closeSync(fd)
  openFds.splice(openFds.indexOf(fd), 1)
}

/** Spawns an agent with these as stdout and stderr, and waits until it is ready. */
async function spawnReadyAgent(...outputs: readonly ('pipe' | number)[]): Promise<ChildProcess> {
  const port = await freeBasePort()
  const api = `127.0.0.1:${port + 1}`
  const args = [
    '--bind',
    `127.0.0.1:${port}`,
    '--api',
    api,
    '--data-dir',
    join(directory, `${port}`),
  ]
  const program = fileURLToPath(new URL('../../../dist/murmur.js', import.meta.url))
  const child = spawn(process.execPath, [program, 'agent', '--name', 'n1', ...args], {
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
  await ensureBuilt()
  const full = openFd('/dev/full', constants.O_WRONLY)
  const agents = await Promise.all([spawnReadyAgent('pipe', 'pipe'), spawnReadyAgent(full, full)])
  const codes = agents.map(async (agent) => {
    agent.kill('SIGTERM')
    return awaitWithTimeout<unknown[]>(once(agent, 'exit'), 'the end of an agent')
  })
  expect(await Promise.all(codes)).toEqual([
    [0, null],
    [0, null],
  ])
})

test('nothing is written after close, because the descriptor may have been reused', async () => {
  const { output, reader } = createFifo()
  const fd = reader()
  const log = openLog({ format: 'text', level: 'info', out: output, err: output })
  log.event(createEvent(1))
  await log.close()
  const readBytes = (): number => readSync(fd, Buffer.alloc(4096))
  expect(readBytes()).toBeGreaterThan(0)
  log.event(createEvent(2))
  expect(readBytes).toThrow(/EAGAIN/)
})
