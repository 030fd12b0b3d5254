/** A child process and its descendants, which are signalled together. */
import { spawn } from 'node:child_process'
import { closeSync, openSync, readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCodes } from '../../../../base/text/error-details.ts'

const PAUSE_POLL_MS = 10
/** Some processes never stop, such as one of another user, or one whose child stopped in `vfork`. */
const PAUSE_TIMEOUT_MS = 10_000

interface ProcessOptions {
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv
  /** The file to which both outputs are appended. */
  readonly log: string
}

export class ProcessGroup {
  /** How the first process ended. Undefined while it runs. */
  exitReason: string | undefined
  private readonly pid: number | undefined
  private readonly exited: Promise<unknown>

  constructor(program: string, args: readonly string[], { cwd, env, log }: ProcessOptions) {
    const output = openSync(log, 'a')
    const child = spawn(program, args, {
      cwd,
      env,
      detached: true,
      stdio: ['ignore', output, output],
    })
    closeSync(output)
    this.pid = child.pid
    this.exited = new Promise<string>((resolve) => {
      child.on('error', (error) => resolve(error.message))
      child.on('exit', (code, signal) => resolve(signal ?? `exit code ${code}`))
    }).then((reason) => (this.exitReason = reason))
    runningGroups.add(this)
    if (runningGroups.size === 1) process.on('exit', killRunningGroups)
  }

  signal(name: NodeJS.Signals): void {
    try {
      if (this.pid !== undefined) process.kill(-this.pid, name)
    } catch (error) {
      // macOS reports EPERM for a group that has only zombies left.
      if (!errorCodes(error).some((code) => code === 'ESRCH' || code === 'EPERM')) throw error
    }
  }

  /**
   * Sends SIGSTOP, and waits until it has taken effect. Linux gives the signal to one thread of each
   * process. While that thread waits for a core or the disk, the others still serve requests.
   */
  async pause(timeoutMs = PAUSE_TIMEOUT_MS): Promise<void> {
    this.signal('SIGSTOP')
    if (this.pid === undefined) return
    const deadline = performance.now() + timeoutMs
    while (hasRunningThread(this.pid) && performance.now() < deadline) await sleep(PAUSE_POLL_MS)
  }

  async kill(): Promise<void> {
    this.signal('SIGKILL')
    runningGroups.delete(this)
    if (runningGroups.size === 0) process.off('exit', killRunningGroups)
    await this.exited
  }
}

/** Always false on a system without Linux's /proc. */
function hasRunningThread(groupId: number): boolean {
  return listNumberedFolders('/proc')
    .filter((folder) => readStat(folder)?.groupId === groupId)
    .flatMap((folder) => listNumberedFolders(`${folder}/task`))
    .some((folder) => readStat(folder)?.isRunning === true)
}

function listNumberedFolders(parent: string): string[] {
  try {
    return readdirSync(parent)
      .filter((name) => /^\d+$/.test(name))
      .map((name) => `${parent}/${name}`)
  } catch {
    return []
  }
}

/** Returns undefined if the process or thread has ended. One that sleeps counts as running. */
function readStat(folder: string): { isRunning: boolean; groupId: number } | undefined {
  try {
    const stat = readFileSync(`${folder}/stat`, 'latin1')
    const [state = '', , groupId] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return { isRunning: ['R', 'S', 'D'].includes(state), groupId: Number(groupId) }
  } catch {
    return undefined
  }
}

/** The groups are detached, so they would outlive an abrupt exit, such as after a closed pipe. */
const runningGroups = new Set<ProcessGroup>()

function killRunningGroups(): void {
  for (const group of runningGroups) group.signal('SIGKILL')
}
