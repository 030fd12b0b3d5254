/**
 * Lines to and from a process, one at a time and without an event loop: a step of the simulator is a
 * plain call. Node reads only named pipes in this way.
 */
import { spawnSync } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, readSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { StringDecoder } from 'node:string_decoder'
import { Worker } from 'node:worker_threads'
import type { Millis } from '../../../src/base/machine.ts'
import { Mistake } from './cluster.ts'

/** What `watch.mjs` is given. */
export interface Watched {
  readonly words: readonly string[]
  readonly cwd: string
  readonly input: number
  readonly output: number
  readonly stepTimeout: Millis
  /** Of the process while it runs, else 0. */
  readonly pid: Int32Array
  /** Another number in each wait for the process, and 0 between them. */
  readonly waiting: Int32Array
}

/** Why no line came. */
export interface NoLine {
  readonly why: 'absent' | 'ended' | 'silent' | 'endless'
  readonly detail: string
}

/** Characters of one line. The longest lines hold all records of a write-ahead log. */
const LONGEST = 64_000_000

export class Pipes {
  private readonly to: number
  private readonly from: number
  private readonly pid = new Int32Array(new SharedArrayBuffer(4))
  private readonly waiting = new Int32Array(new SharedArrayBuffer(4))
  private waits = 0
  private readonly bytes = Buffer.alloc(65_536)
  private readonly decoder = new StringDecoder('utf8')
  private text = ''

  constructor(words: readonly string[], cwd: string, stepTimeout: Millis) {
    const [input, to] = pipe()
    const [from, output] = pipe()
    this.to = to
    this.from = from
    const { pid, waiting } = this
    const workerData: Watched = { words, cwd, input, output, stepTimeout, pid, waiting }
    const options = { workerData, execArgv: [], trackUnmanagedFds: false }
    new Worker(new URL('watch.mjs', import.meta.url), options).unref()
  }

  /** The first line of what has come and was not read; empty if nothing has. */
  get unread(): string {
    return this.text.split(/[\n\0]/, 1)[0] ?? ''
  }

  write(lines: string): void {
    try {
      this.wait(() => writeFileSync(this.to, lines))
    } catch {
      // It has ended, and the next `read` says how.
    }
  }

  read(): string | NoLine {
    let unsearched = this.text
    while (!unsearched.includes('\n')) {
      if (this.text.length > LONGEST) return { why: 'endless', detail: '' }
      const count = this.wait(() => readSync(this.from, this.bytes))
      if (count === 0) return { why: 'ended', detail: 'no status' }
      unsearched = this.decoder.write(this.bytes.subarray(0, count))
      this.text += unsearched
    }
    const end = this.text.indexOf('\n')
    const line = this.text.slice(0, end)
    this.text = this.text.slice(end + 1)
    const [, why, detail = ''] = /\0(absent|ended|silent) ?(.*)$/.exec(line) ?? []
    return why === undefined ? line.replace(/\r$/, '') : { why: why as NoLine['why'], detail }
  }

  end(): void {
    const pid = Atomics.load(this.pid, 0)
    try {
      if (pid > 0) process.kill(pid, 'SIGKILL')
    } catch {
      // It was quicker.
    }
    closeSync(this.to)
    closeSync(this.from)
  }

  private wait<T>(call: () => T): T {
    Atomics.store(this.waiting, 0, ++this.waits)
    try {
      return call()
    } finally {
      Atomics.store(this.waiting, 0, 0)
    }
  }
}

function pipe(): [reading: number, writing: number] {
  const folder = mkdtempSync(join(tmpdir(), 'mine-'))
  const path = join(folder, 'pipe')
  try {
    if (spawnSync('mkfifo', [path]).status !== 0)
      throw new Mistake('A part that is a program needs `mkfifo`: on Windows, work in WSL.')
    // One end alone would wait for the other to be opened.
    const both = openSync(path, 'r+')
    const ends: [number, number] = [openSync(path, 'r'), openSync(path, 'w')]
    closeSync(both)
    return ends
  } finally {
    rmSync(folder, { recursive: true })
  }
}
