/** The processes of one run of a suite, and what they have cost. */
import { execFile, fork, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { assertDefined } from '../../src/base/assert.ts'
import { readExactCpuMillis, takePeakMib } from '../proc.ts'
import { API, type ApplicationRequest } from './application-requests.ts'

const DIST = join(import.meta.dirname, '../../dist')
export const PROGRAMS = join(DIST, 'bench/growth')

export class Subject {
  /** The working directory and the home of all processes. */
  readonly folder = resolve(mkdtempSync('run-'))
  /** If set, commands save their CPU profile there. */
  profileFolder: string | undefined
  private readonly env = { ...process.env, HOME: this.folder, MURMUR_API: API }
  /** The processes whose cost counts. */
  private readonly measured = new Set<ChildProcess>()
  private readonly helpers: ChildProcess[] = []
  private application: ChildProcess | undefined
  private endedCpuMs = 0
  private commandPeakMib = 0

  get hasApplication(): boolean {
    return this.application !== undefined
  }

  /** The CPU time of all measured processes and commands so far. */
  readCpuMs(): number {
    return this.listPids().reduce((sum, pid) => sum + readExactCpuMillis(pid), this.endedCpuMs)
  }

  /** Adds up the peak memory of the measured processes and of a command, since the previous call. */
  takePeakMib(): number {
    const peak = this.listPids().reduce((sum, pid) => sum + takePeakMib(pid), this.commandPeakMib)
    this.commandPeakMib = 0
    return peak
  }

  /** Starts the emulated members, whose cost does not count. */
  async startEmulation(options: object): Promise<void> {
    const child = fork(join(PROGRAMS, 'emulation.mjs'), [JSON.stringify(options)], {
      execArgv: [],
    })
    this.helpers.push(child)
    await awaitReply(child)
  }

  /** Starts a process with an embedded agent for each of the settings. */
  async startAgents(settings: readonly Readonly<Record<string, unknown>>[]): Promise<void> {
    const options = { cwd: this.folder, env: this.env, execArgv: [] }
    this.application = fork(join(PROGRAMS, 'application.mjs'), options)
    this.measured.add(this.application)
    await this.ask({ kind: 'start', settings })
  }

  /** Has the process of the agents carry out a request. */
  ask(request: ApplicationRequest): Promise<void> {
    const application = assertDefined(this.application, 'a process with agents')
    application.send(request)
    return awaitReply(application)
  }

  startServer([program, ...args]: readonly [string, ...string[]], env: object): ChildProcess {
    const options = { cwd: this.folder, env: { ...this.env, ...env } }
    const child = spawn(program, args, { ...options, stdio: 'ignore' })
    this.measured.add(child)
    return child
  }

  async kill(child: ChildProcess): Promise<void> {
    if (child.exitCode !== null || child.signalCode !== null) return
    if (this.measured.delete(child)) this.endedCpuMs += readExactCpuMillis(getPid(child))
    child.kill('SIGKILL')
    await once(child, 'exit')
  }

  async runCommand(line: string): Promise<void> {
    const file = join(this.folder, 'usage')
    const profiling = this.profileFolder
      ? ['--cpu-prof', `--cpu-prof-dir=${this.profileFolder}`]
      : []
    const command = [process.execPath, ...profiling, join(DIST, 'murmur.js'), ...line.split(' ')]
    const options = { cwd: this.folder, env: this.env, maxBuffer: Infinity }
    // Bash reports milliseconds, and GNU time only hundredths of a second.
    const script = `TIMEFORMAT='%3U %3S'; { time /usr/bin/time -f %M -ao ${file} "$@" 2>&3; } 3>&2 2>>${file}`
    rmSync(file, { force: true })
    await promisify(execFile)('bash', ['-c', script, 'bash', ...command], options)
    const [kib = 0, user = 0, system = 0] = readFileSync(file, 'utf8').split(/\s/).map(Number)
    this.endedCpuMs += 1000 * (user + system)
    this.commandPeakMib = Math.max(this.commandPeakMib, kib / 1024)
  }

  async stop(): Promise<void> {
    await Promise.all([...this.measured, ...this.helpers].map((child) => this.kill(child)))
    rmSync(this.folder, { recursive: true })
  }

  private listPids(): number[] {
    return [...this.measured].map(getPid)
  }
}

function getPid({ pid }: ChildProcess): number {
  return assertDefined(pid, 'a process ID')
}

/** A reply is empty, or has the message of an error. */
function awaitReply(child: ChildProcess): Promise<void> {
  return new Promise((resolveReply, reject) => {
    const fail = (): void => reject(new Error(`${child.spawnargs.at(1)} has exited`))
    child.once('exit', fail).once('message', ({ error }: { error?: string }) => {
      child.off('exit', fail)
      if (error === undefined) resolveReply()
      else reject(new Error(error))
    })
  })
}
