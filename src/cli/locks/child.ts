/** The program that `murmur lock` and `murmur on` run: its signals, its end and its exit status. */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { accessSync, constants as fileModes, existsSync } from 'node:fs'
import type { Socket } from 'node:net'
import { constants } from 'node:os'
import { resolve } from 'node:path'
import { errorCodes, errorText } from '../../base/thrown.js'
import type { CommandContext } from '../command-context.js'
import { CommandFailure } from '../failure.js'
import { endWith, send, sendAll } from './ending.js'
import { watch, withConnection } from './guard.js'

// The exit statuses of `murmur lock` where it does not end with that of its command. They are those of
// `env`, `timeout` and sysexits.h, so that hardly any command means something else by them.

/** Somebody else has the lock, or too few voters answer: later it may be had (EX_TEMPFAIL). */
export const NOT_ACQUIRED = 75
/** No agent answers, it refuses, or the lock was lost before the command had ended by itself. */
export const NOT_DONE = 125
const NOT_EXECUTABLE = 126
const NOT_FOUND = 127

/** A shell's status for a command that a signal ended is this and the number of the signal. */
export const SIGNALLED = 128

export interface Job {
  /** The program and its arguments. */
  readonly command: readonly string[]
  /** Variables beside those of this process. */
  readonly env: Readonly<Record<string, string>>
  /** What it reads on standard input; without it, it shares that of this process. */
  readonly input?: string
  /** A connection that it inherits, so that it stays open while the program runs, even if this process ends. */
  readonly connection?: Socket
}

export class Child {
  /** The exit status, as a shell would report it. Rejects where the program could not be started. */
  readonly ended: Promise<number>
  private readonly process: ChildProcess
  /**
   * The number of its process, with a minus where it leads a process group, so that signals also reach what it started.
   * At a terminal it stays in the foreground group, where it can ask for a password.
   */
  private readonly target: number | undefined

  constructor({ command, env, input, connection }: Job, context: CommandContext) {
    const apart = input !== undefined || !context.typed
    const watching = connection && watch(connection)
    const files = [input === undefined ? 'inherit' : 'pipe', 'inherit', 'inherit'] as const
    this.process = spawned(command, {
      cwd: context.cwd,
      env: { ...context.env, ...env },
      detached: apart,
      stdio: connection === undefined ? [...files] : withConnection(files, connection),
    })
    const { pid } = this.process
    this.target = pid !== undefined && apart ? -pid : pid
    if (this.target !== undefined) watching?.over(this.target)
    this.ended = exitOf(this.process, command).finally(() => watching?.end())
    // Node pauses a socket that it gives to a child, and this process still reads from it.
    connection?.resume()
    // A program that does not read its input closes it, which is no error here.
    this.process.stdin?.on('error', () => undefined).end(input)
  }

  /** Passes on a signal that this process got. */
  signal(signal: NodeJS.Signals): void {
    const { target = 0 } = this
    if (target < 0) send(target, signal)
    // In the foreground group it got the signals of the terminal itself. Once it has ended, its number may be another's.
    else if (target > 0 && signal === 'SIGTERM' && this.process.kill(0)) sendAll(target, signal)
  }

  /** Ends the program and what it started before others can have the lock. */
  async end(): Promise<void> {
    if (this.target !== undefined) await endWith(this.target)
  }
}

function spawned(command: readonly string[], options: SpawnOptions): ChildProcess {
  const [program = '', ...args] = command
  try {
    return spawn(program, args, options)
  } catch (thrown) {
    throw unstarted(command, thrown)
  }
}

function exitOf(child: ChildProcess, command: readonly string[]): Promise<number> {
  return new Promise((resolve, reject) => {
    child.on('error', (error) => reject(unstarted(command, error)))
    child.on('exit', (code, signal) => {
      resolve(code ?? SIGNALLED + (signal === null ? 0 : constants.signals[signal]))
    })
  })
}

function unstarted([program = '']: readonly string[], error: unknown): CommandFailure {
  const [code] = errorCodes(error)
  if (code === 'ENOENT') return new CommandFailure(`Command not found: ${program}.`, NOT_FOUND)
  const status = code === 'EACCES' ? NOT_EXECUTABLE : NOT_DONE
  return new CommandFailure(`Cannot run ${program}: ${errorText(error)}.`, status)
}

/** Checks that there is such a program, before the first event needs it. @throws {CommandFailure} */
export function checkProgram([program = '']: readonly string[], context: CommandContext): void {
  const folders = program.includes('/') ? [''] : (context.env['PATH'] ?? '').split(':')
  const paths = folders.map((folder) => resolve(context.cwd, folder, program))
  if (paths.some(isProgram)) return
  if (!paths.some((path) => existsSync(path))) throw unstarted([program], { code: 'ENOENT' })
  throw new CommandFailure(`Cannot run ${program}: it is not executable.`, NOT_EXECUTABLE)
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, fileModes.X_OK)
    return true
  } catch {
    return false
  }
}
