/** Starts and kills the servers of a benchmark: agents, or those of a system that it compares with. */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { assertDefined } from '../src/base/assert.ts'

interface ServerProcess {
  readonly child: ChildProcess
  readonly exit: Promise<unknown>
}

export class Processes<Name extends string = string> {
  private readonly folder: string
  /** The latest process of each server. */
  private readonly started = new Map<Name, ServerProcess>()

  /** @param folder receives the output of each server, as `NAME.log` */
  constructor(folder: string) {
    this.folder = folder
  }

  get running(): Name[] {
    return [...this.started.keys()].filter((name) => !this.hasExited(name))
  }

  /** Starts or restarts a server. */
  start(name: Name, command: readonly [string, ...string[]], options: SpawnOptions = {}): void {
    const [program, ...args] = command
    const log = openSync(this.getLogPath(name), 'a')
    const child = spawn(program, args, { ...options, stdio: ['ignore', log, log] })
    closeSync(log)
    this.started.set(name, { child, exit: new Promise((resolve) => child.on('exit', resolve)) })
  }

  get(name: Name): ServerProcess {
    return assertDefined(this.started.get(name), `process of ${name}`)
  }

  getPid(name: Name): number {
    return assertDefined(this.get(name).child.pid, `process ID of ${name}`)
  }

  hasExited(name: Name): boolean {
    const { exitCode, signalCode } = this.get(name).child
    return exitCode !== null || signalCode !== null
  }

  /** Kills these servers, or all, and resolves when they have exited. */
  async kill(names: readonly Name[] = this.running): Promise<void> {
    const processes = names.flatMap((name) => this.started.get(name) ?? [])
    for (const { child } of processes) child.kill('SIGKILL')
    await Promise.all(processes.map(({ exit }) => exit))
  }

  /** Quotes the last error of the server's log, for the reader. */
  describeExit(name: Name): string {
    const { exitCode, signalCode } = this.get(name).child
    const lines = readFileSync(this.getLogPath(name), 'utf8').split('\n')
    const lastError = lines.findLast((line) => /^(?!\s).*(error|exception)/i.test(line))
    return `${name} exited with ${exitCode ?? signalCode} (${lastError ?? 'no error in its log'})`
  }

  private getLogPath(name: Name): string {
    return join(this.folder, `${name}.log`)
  }
}
