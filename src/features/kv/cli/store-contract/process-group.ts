/** A child process and its descendants, which are signalled together. */
import { spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { errorCodes } from '../../../../base/error-details.js'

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

  async kill(): Promise<void> {
    this.signal('SIGKILL')
    runningGroups.delete(this)
    if (runningGroups.size === 0) process.off('exit', killRunningGroups)
    await this.exited
  }
}

/** The groups are detached, so they would outlive an abrupt exit, such as after a closed pipe. */
const runningGroups = new Set<ProcessGroup>()

function killRunningGroups(): void {
  for (const group of runningGroups) group.signal('SIGKILL')
}
