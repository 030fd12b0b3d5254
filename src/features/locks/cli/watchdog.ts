/**
 * A watchdog that supervises the command if `murmur lock` itself is killed. A shell of a few
 * hundred KiB waits for `murmur lock` to die, and only then execs the Node watcher (`watcher.ts`).
 * A second Node process for every command would cost 40 MB.
 */
import { spawn } from 'node:child_process'
import { Socket } from 'node:net'
import { fileURLToPath } from 'node:url'

/**
 * The file descriptor on which children inherit the lock's connection. It is above the single
 * digits that shell scripts use.
 */
export const LOCK_CONNECTION_FD = 19

/** In the bundle, this code is in a chunk one directory below the watcher's file. */
const WATCHER_URL = new URL(
  import.meta.url.endsWith('.ts') ? './watcher.ts' : '../lock-watcher.js',
  import.meta.url,
)

/**
 * Reads the target PID from standard input, waits for the EOF that the parent's death causes, then
 * execs the watcher.
 */
const WATCHDOG_SCRIPT = 'read target && { read _; exec "$@" "$target"; }'

/**
 * Builds a `stdio` array that passes the connection to a child, keeping it open while the child
 * runs.
 */
export function withConnection<T>(
  files: readonly T[],
  connection: Socket,
): (T | Socket | 'ignore')[] {
  const all: (T | Socket | 'ignore')[] = [...files]
  while (all.length < LOCK_CONNECTION_FD) all.push('ignore')
  return [...all, connection]
}

/** Supervises a command under a lock in case this process is killed. */
export interface Watchdog {
  /** @param target the command's PID, or its negated process group ID */
  setTarget(target: number): void
  /** Stops the watchdog after the command has exited. */
  cancel(): void
}

/**
 * Call before starting the command, so that the watchdog already exists if this process is killed
 * right afterwards.
 */
export function startWatchdog(connection: Socket, isDirect: boolean): Watchdog {
  const watcherCommand = [process.execPath, ...process.execArgv, fileURLToPath(WATCHER_URL)]
  if (isDirect) watcherCommand.push('direct')
  const shell = spawn('sh', ['-c', WATCHDOG_SCRIPT, 'murmur', ...watcherCommand], {
    // Detach from the terminal and process group, whose signals are meant for this process and the
    // command.
    detached: true,
    stdio: withConnection(['pipe', 'ignore', 'ignore'], connection),
  })
  // In a container image without a shell, run without a watchdog.
  shell.on('error', () => undefined)
  shell.stdin?.on('error', () => undefined)
  // Otherwise this process and the shell would each wait for the other to exit.
  shell.unref()
  if (shell.stdin instanceof Socket) shell.stdin.unref()
  return {
    setTarget: (target) => void shell.stdin?.write(`${target}\n`),
    cancel: () => void shell.kill('SIGKILL'),
  }
}
