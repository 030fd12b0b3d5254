/**
 * The child process of `murmur lock` and `murmur on`: signal forwarding, termination and exit
 * status.
 */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { accessSync, constants as fileModes, existsSync } from 'node:fs'
import type { Socket } from 'node:net'
import { constants } from 'node:os'
import { resolve } from 'node:path'
import { errorCodes, errorMessage } from '../../../base/text/error-details.ts'
import type { CommandContext } from '../../../cli/command-context.ts'
import { CommandFailure } from '../../../cli/failure.ts'
import { terminateProcessTree, trySignal, signalProcessTree } from './process-tree.ts'
import { startWatchdog, withConnection } from './watchdog.ts'
import { EXIT_LOCK_FAILURE, EXIT_NOT_EXECUTABLE, EXIT_NOT_FOUND } from './exit-codes.ts'

/** Shells report a command killed by a signal as this value plus the signal number. */
export const EXIT_SIGNAL_BASE = 128

export interface Job {
  /** The program and its arguments. */
  readonly command: readonly string[]
  /** Environment variables to add to those of this process. */
  readonly env: Readonly<Record<string, string>>
  /** Text for the child's standard input. If absent, the child inherits standard input. */
  readonly input?: string
  /**
   * A connection for the child to inherit, so that it stays open while the child runs even if this
   * process dies.
   */
  readonly connection?: Socket
  /** See `AgentLock`. */
  readonly isDirect?: boolean
}

export class JobProcess {
  /** The exit status, as a shell would report it. Rejects if the program could not be started. */
  readonly exitStatus: Promise<number>
  private readonly process: ChildProcess
  /**
   * The child's PID, negated if it leads a process group so that signals also reach its
   * descendants. On a terminal the child stays in the foreground group, so that it can prompt for a
   * password.
   */
  private readonly target: number | undefined

  constructor({ command, env, input, connection, isDirect = false }: Job, context: CommandContext) {
    const ownGroup = input !== undefined || !context.isInputTerminal
    const watchdog = connection && startWatchdog(connection, isDirect)
    const files = [input === undefined ? 'inherit' : 'pipe', 'inherit', 'inherit'] as const
    this.process = spawnCommand(command, {
      cwd: context.cwd,
      env: { ...context.env, ...env },
      detached: ownGroup,
      stdio: connection === undefined ? [...files] : withConnection(files, connection),
    })
    const { pid } = this.process
    this.target = pid !== undefined && ownGroup ? -pid : pid
    if (this.target !== undefined) watchdog?.setTarget(this.target)
    this.exitStatus = waitForExit(this.process, command).finally(() => watchdog?.cancel())
    // Node pauses a socket that is passed to a child, but this process still needs to read from it.
    connection?.resume()
    // A child may close its input without reading it, which is not an error.
    this.process.stdin?.on('error', () => undefined).end(input)
  }

  /** Forwards a signal that this process received. */
  signal(signal: NodeJS.Signals): void {
    const { target = 0 } = this
    if (target < 0) trySignal(target, signal)
    // In the foreground group the child receives terminal signals directly. Check that it is alive,
    // as its PID may have been reused.
    else if (target > 0 && signal === 'SIGTERM' && this.process.kill(0))
      signalProcessTree(target, signal)
  }

  /** Terminates the child and its descendants before another holder can acquire the lock. */
  async terminate(): Promise<void> {
    if (this.target !== undefined) await terminateProcessTree(this.target)
  }
}

function spawnCommand(command: readonly string[], options: SpawnOptions): ChildProcess {
  const [program = '', ...args] = command
  try {
    return spawn(program, args, options)
  } catch (error) {
    throw spawnFailure(command, error)
  }
}

function waitForExit(child: ChildProcess, command: readonly string[]): Promise<number> {
  return new Promise((resolve, reject) => {
    child.on('error', (error) => reject(spawnFailure(command, error)))
    child.on('exit', (code, signal) => {
      resolve(code ?? EXIT_SIGNAL_BASE + (signal === null ? 0 : constants.signals[signal]))
    })
  })
}

function spawnFailure([program = '']: readonly string[], error: unknown): CommandFailure {
  const [code] = errorCodes(error)
  if (code === 'ENOENT') return new CommandFailure(`Command not found: ${program}.`, EXIT_NOT_FOUND)
  const status = code === 'EACCES' ? EXIT_NOT_EXECUTABLE : EXIT_LOCK_FAILURE
  return new CommandFailure(`Cannot run ${program}: ${errorMessage(error)}.`, status)
}

/**
 * Checks up front that the program exists and is executable.
 * @throws {CommandFailure} otherwise
 */
export function checkExecutable([program = '']: readonly string[], context: CommandContext): void {
  const folders = program.includes('/') ? [''] : (context.env['PATH'] ?? '').split(':')
  const paths = folders.map((folder) => resolve(context.cwd, folder, program))
  if (paths.some(isExecutable)) return
  if (!paths.some((path) => existsSync(path))) throw spawnFailure([program], { code: 'ENOENT' })
  throw new CommandFailure(`Cannot run ${program}: it is not executable.`, EXIT_NOT_EXECUTABLE)
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, fileModes.X_OK)
    return true
  } catch {
    return false
  }
}
