/**
 * The agents of a local cluster as processes: how they are started, recognized and signalled. The system
 * gives the id of an ended process to new ones, so a process counts as an agent only while its command
 * line names the data directory of that agent.
 */
import { execFileSync, spawn } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { realpathSync, renameSync, statSync, writeSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { agentSettings } from '../../agent/configuration/settings.js'
import { variableOf, type Setting } from '../../base/settings.js'
import { errorCodes, errorText } from '../../base/thrown.js'
import { CommandFailure } from '../failure.js'
import type { LocalAgent, LocalState } from './state.js'

/** The name of every local cluster. */
export const CLUSTER = 'local'
/** Seeds of an agent: one may be stopped. */
const SEEDS = 2
/** Bytes of a log after which a new one begins. */
const LOG_LIMIT = 4 * 1024 * 1024

export interface AgentFiles {
  readonly data: string
  /** The log of its standard output: events. */
  readonly out: string
  /** The log of its standard error. */
  readonly err: string
}

/** The absolute paths of what an agent keeps. */
export function placesOf(dir: string, name: string): AgentFiles {
  const own = resolve(dir, name)
  return { data: join(own, 'data'), out: join(own, 'log', 'out'), err: join(own, 'log', 'err') }
}

/** How to run this program once more. */
export interface ProgramCall {
  readonly program: string
  readonly args: readonly string[]
}

export const ownCall = (): ProgramCall => ({
  program: process.execPath,
  args: [...process.execArgv, ...process.argv.slice(1, 2)],
})

/** The arguments of `murmur` for one agent. Its seeds are two others, running ones before the rest. */
export function agentArguments(
  state: LocalState,
  agent: LocalAgent,
  dir: string,
  commandLineOf: CommandLineOf = commandLine,
): string[] {
  const others = state.agents.filter((other) => other.name !== agent.name)
  const running = others.filter((other) => isRunning(other, dir, commandLineOf))
  const seeds = [...running, ...others.filter((other) => !running.includes(other))]
    .slice(0, SEEDS)
    .map((other) => other.bind)
  return [
    'agent',
    ...['--name', agent.name],
    ...['--bind', agent.bind],
    ...['--api', agent.api],
    ...['--data-dir', placesOf(dir, agent.name).data],
    ...['--cluster', CLUSTER],
    ...(seeds.length > 0 ? ['--seeds', seeds.join(',')] : []),
    ...state.flags,
    ...(agent.flags ?? []),
  ]
}

/**
 * Starts an agent that outlives this process, with its output in files.
 *
 * @returns its process id; null where the system has started no process
 */
export function startAgent(
  state: LocalState,
  agent: LocalAgent,
  dir: string,
  call: ProgramCall,
): number | null {
  const places = placesOf(dir, agent.name)
  const [out, err] = openLogs(places)
  const args = [...call.args, ...agentArguments(state, agent, dir)]
  const child = spawn(call.program, args, {
    detached: true,
    stdio: ['ignore', out, err],
    env: sharedEnvironment(),
  })
  child.on('error', () => undefined)
  child.unref()
  closeSync(out)
  closeSync(err)
  return child.pid ?? null
}

/** The environment without the variables that can be meant for one agent only. */
export function sharedEnvironment(given = process.env): NodeJS.ProcessEnv {
  const own = Object.entries<Setting>(agentSettings).flatMap(([key, setting]) =>
    setting.single === true ? [variableOf(key, setting)] : [],
  )
  return Object.fromEntries(Object.entries(given).filter(([name]) => !own.includes(name)))
}

/** @throws {CommandFailure} where they cannot be written: the agent may have been started by another user before */
function openLogs({ out, err }: AgentFiles): readonly [out: number, err: number] {
  try {
    mkdirSync(join(out, '..'), { recursive: true })
    const logs = [openLog(out), openLog(err)] as const
    // An empty line parts this start from the one before, see `lastWords`.
    if (statSync(err).size > 0) writeSync(logs[1], '\n')
    return logs
  } catch (thrown) {
    const why = errorText(thrown)
    throw new CommandFailure(`Cannot write to ${join(out, '..')} (${why}). Check its permissions.`)
  }
}

/** Opens a log to append to. A long one is renamed to FILE.old first, so the two take 8 MiB at most. */
function openLog(path: string): number {
  if (existsSync(path) && statSync(path).size > LOG_LIMIT) renameSync(path, `${path}.old`)
  return openSync(path, 'a')
}

/** The command line of a process; empty when the process has ended. */
export type CommandLineOf = (pid: number) => readonly string[]

/** Whether the process that was remembered for an agent still is that agent. */
export function isRunning(
  agent: LocalAgent,
  dir: string,
  commandLineOf: CommandLineOf = commandLine,
): boolean {
  if (agent.pid === null) return false
  const line = ` ${commandLineOf(agent.pid).join(' ')} `
  const [, its] = new RegExp(` agent .*?--data-dir (.*?).${agent.name}.data `, 's').exec(line) ?? []
  // One folder may have several names, as /tmp has on macOS.
  const real = (path: string): string => (existsSync(path) ? realpathSync(path) : resolve(path))
  return its !== undefined && real(its) === real(dir)
}

/** Reads /proc, or asks `ps` on systems without it. */
export function commandLine(pid: number): readonly string[] {
  try {
    if (existsSync('/proc/self/cmdline')) return wordsInProc(pid).split('\0').slice(0, -1)
    const args = ['-ww', '-o', 'command=', '-p', String(pid)]
    return [
      execFileSync('ps', args, { stdio: ['ignore', 'pipe', 'ignore'] })
        .toString()
        .trim(),
    ]
  } catch {
    return []
  }
}

/**
 * Linux shows no words while it loads a program, which goes on after `spawn` has returned: for at most two seconds they are
 * waited for. A process that has ended has no words either, but then no program.
 */
function wordsInProc(pid: number): string {
  for (let tries = 0; ; tries++) {
    const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    if (words !== '' || tries === 2000 || !existsSync(`/proc/${pid}/exe`)) return words
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
  }
}

/** Signals an agent if it still runs. @returns whether it did @throws {CommandFailure} where another user started it */
export function signalAgent(agent: LocalAgent, dir: string, signal: NodeJS.Signals): boolean {
  if (agent.pid === null || !isRunning(agent, dir)) return false
  try {
    return process.kill(agent.pid, signal)
  } catch (thrown) {
    if (errorCodes(thrown).includes('ESRCH')) return false
    throw new CommandFailure(
      `Cannot send a signal to ${agent.name} (${errorText(thrown)}). Run this as the user ` +
        'who started it.',
    )
  }
}

/** The last lines of an agent's standard error since its last start. */
export function lastWords(dir: string, name: string, lines = 3): string {
  try {
    const text = readFileSync(placesOf(dir, name).err, 'utf8').slice(-4096)
    const latest = text.split('\n\n').at(-1) ?? ''
    return latest.trimEnd().split('\n').slice(-lines).join(' ')
  } catch {
    return ''
  }
}
