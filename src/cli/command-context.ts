/**
 * A command's access to its environment: outputs, environment variables, clock and signals. It is
 * passed as a value so that tests can substitute it.
 */
import type { WallMillis } from '../base/machine.ts'
import { createWriteStream, fchmodSync, fstatSync } from 'node:fs'
import type { Writable } from 'node:stream'
import { isatty } from 'node:tty'
import pc from 'picocolors'
import { PRIVATE_FILE_MODE } from '../agent/disk/private-files.ts'
import { errorMessage } from '../base/text/error-details.ts'
import { renderMessage, type MessageStyle, type MessageText } from '../base/text/message.ts'
import { CommandFailure } from './failure.ts'

export interface Output {
  write(text: string): void
  /** Resolves once the reader has taken all that was written, or has gone. */
  drain?(): Promise<void>
  /** How commands in messages are spelled here: with the `--api` of this invocation, if any. */
  readonly style?: MessageStyle
  /** Whether this is a terminal. Colours and redrawing are used only on terminals. */
  readonly terminal: boolean
  readonly columns: number
  readonly rows: number
  /**
   * Subscribes to terminal resizes.
   * @returns a function that unsubscribes
   */
  onResize(listener: () => void): () => void
}

/** Prints a message, which may contain commands, and a line break. */
export function printLine(output: Output, text: MessageText): void {
  output.write(`${renderMessage(text, output.style)}\n`)
}

export interface CommandContext {
  readonly out: Output
  readonly err: Output
  /** Returns standard output as a stream of bytes, or undefined if it is a terminal. */
  openBinaryOutput?(): Writable | undefined
  /** Call it before writing a secret. If standard output is a file, only its owner may read that. */
  makeOutputPrivate?(): void
  /** Standard input. */
  readonly input?: AsyncIterable<Uint8Array>
  /**
   * Whether standard input is a terminal, on which a program run by `murmur lock` may prompt for a
   * password.
   */
  readonly isInputTerminal: boolean
  readonly env: Readonly<Record<string, string | undefined>>
  readonly cwd: string
  /** Returns the current time in milliseconds since the Unix epoch. */
  wallTime(): WallMillis
  /**
   * Subscribes to SIGINT, SIGTERM and SIGHUP, which then no longer terminate the process.
   * @returns a function that unsubscribes
   */
  onStop(listener: (signal: NodeJS.Signals) => void): () => void
  /**
   * Notifies the listener just before Ctrl-Z suspends the process, and again when the process
   * resumes. Absent if job control is unavailable.
   * @returns a function that unsubscribes
   */
  onSuspend?(listener: (isSuspended: boolean) => void): () => void
  /**
   * Subscribes to key presses, including Ctrl-C but not Ctrl-Z. Never fires without a terminal.
   * @returns a function that unsubscribes
   */
  onKey(listener: (key: string) => void): () => void
}

/** Runs `work` with an abort signal that Ctrl-C triggers instead of terminating the process. */
export async function runAbortable<T>(
  context: CommandContext,
  work: (stop: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController()
  return work(stop.signal).finally(context.onStop(() => stop.abort()))
}

export type Colours = ReturnType<typeof pc.createColors>

/** Enables colours on a terminal unless the user has disabled them (see no-color.org). */
export function createColours(context: CommandContext): Colours {
  const disabled = (context.env['NO_COLOR'] ?? '') !== '' || context.env['TERM'] === 'dumb'
  return pc.createColors(context.out.terminal && !disabled)
}

export const NO_COLOURS: Colours = pc.createColors(false)

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** In raw mode the terminal delivers Ctrl-Z as a character instead of sending a signal. */
const CTRL_Z = '\u001a'
/**
 * The PID that addresses the caller's process group. Like a terminal, Ctrl-Z suspends the whole
 * group, including a calling shell script.
 */
const CURRENT_PROCESS_GROUP = 0

export function createProcessContext(): CommandContext {
  return {
    out: createOutput(process.stdout),
    err: createOutput(process.stderr),
    openBinaryOutput,
    makeOutputPrivate,
    // A getter, because Node opens standard input as soon as `process.stdin` is read.
    get input() {
      return process.stdin
    },
    isInputTerminal: isatty(0),
    env: process.env,
    get cwd() {
      try {
        return process.cwd()
      } catch {
        throw new CommandFailure(
          'The working directory has been deleted. Change to another directory.',
        )
      }
    },
    wallTime: () => Date.now(),
    onStop: subscribeToStop,
    onSuspend: subscribeToSuspension,
    onKey: subscribeToKeys,
  }
}

function openBinaryOutput(): Writable | undefined {
  if (isatty(1)) return undefined
  if (!fstatSync(1).isFile()) return process.stdout
  // `process.stdout` takes a short write to a full disk for a complete one. Errors reach the
  // callback of `write`.
  return createWriteStream('', { fd: 1, autoClose: false }).on('error', () => undefined)
}

function makeOutputPrivate(): void {
  try {
    if (fstatSync(1).isFile()) fchmodSync(1, PRIVATE_FILE_MODE)
  } catch (error) {
    // Some file systems have no modes, and a backup to one must still succeed.
    process.stderr.write(`Warning: cannot make the output private (${errorMessage(error)}).\n`)
  }
}

function subscribeToStop(listener: (signal: NodeJS.Signals) => void): () => void {
  for (const signal of STOP_SIGNALS) process.on(signal, listener)
  return () => {
    for (const signal of STOP_SIGNALS) process.off(signal, listener)
  }
}

function subscribeToSuspension(listener: (isSuspended: boolean) => void): () => void {
  const onSuspendSignal = (): void => {
    listener(true)
    // SIGTSTP does not suspend a process that has a handler for it.
    process.kill(process.pid, 'SIGSTOP')
  }
  const onResume = (): void => listener(false)
  process.on('SIGTSTP', onSuspendSignal).on('SIGCONT', onResume)
  return () => void process.off('SIGTSTP', onSuspendSignal).off('SIGCONT', onResume)
}

function subscribeToKeys(listener: (key: string) => void): () => void {
  const { stdin } = process
  if (!isatty(0)) return () => undefined
  const onData = (text: Buffer): void => {
    for (const key of splitKeys(text.toString()))
      if (key === CTRL_Z) {
        stdin.setRawMode(false)
        process.kill(CURRENT_PROCESS_GROUP, 'SIGTSTP')
      } else listener(key)
  }
  // The shell reset the terminal during the suspension. Node caches the mode, so toggle it to
  // make raw mode take effect again.
  const onResume = (): void => void stdin.setRawMode(false).setRawMode(true)
  process.on('SIGCONT', onResume)
  stdin.setRawMode(true).on('data', onData)
  return () => {
    process.off('SIGCONT', onResume)
    stdin.off('data', onData).setRawMode(false).pause()
  }
}

/** Splits a chunk of input into keys. Some keys, such as the arrows, arrive as escape sequences. */
function splitKeys(text: string): readonly string[] {
  return text.match(/\u001b\[[0-9;]*[A-Za-z~]|[^]/g) ?? []
}

function createOutput(stream: NodeJS.WriteStream): Output {
  return {
    write: (text) => void stream.write(text),
    drain: () => new Promise((resolve) => stream.write('', () => resolve())),
    // Despite its type, `isTTY` is undefined on a pipe, and in CI picocolors treats undefined as
    // true. A dumb terminal, as in Emacs, would print cursor movements as text.
    terminal: 'isTTY' in stream && stream.isTTY && process.env['TERM'] !== 'dumb',
    // A terminal of unknown size, such as a serial console, reports 0.
    get columns() {
      return stream.isTTY && stream.columns > 0 ? stream.columns : 80
    },
    get rows() {
      return stream.isTTY && stream.rows > 0 ? stream.rows : 24
    },
    onResize(listener) {
      stream.on('resize', listener)
      return () => void stream.off('resize', listener)
    },
  }
}
