/**
 * Finds the agents of a local cluster, so that any command can contact one by name. PIDs are
 * reused, so a process counts as an agent only while its command line names that agent's data
 * directory.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { readLocalState, type LocalAgent } from './local-cluster-state.ts'

export interface AgentFiles {
  readonly data: string
  /** The log of its standard output: events. */
  readonly out: string
  /** The log of its standard error. */
  readonly err: string
}

/** Returns the absolute paths of an agent's data directory and logs. */
export function getAgentPaths(dir: string, name: string): AgentFiles {
  const agentDir = resolve(dir, name)
  return {
    data: join(agentDir, 'data'),
    out: join(agentDir, 'log', 'out'),
    err: join(agentDir, 'log', 'err'),
  }
}

/** An entry in the JSON output of `local list`, a stable interface for scripts. */
export interface ListedAgent {
  readonly name: string
  readonly pid: number | null
  /** Also true while the agent is paused. */
  readonly running: boolean
  readonly paused: boolean
  readonly bind: string
  readonly api: string
  readonly dataDir: string
}

/** Returns all agents of the local cluster in `dir`, or none if there is no cluster. */
export function listLocalAgents(dir: string): ListedAgent[] {
  return (readLocalState(dir)?.agents ?? []).map((agent) => {
    const running = isRunning(agent, dir)
    const { name, bind, api } = agent
    const dataDir = getAgentPaths(dir, name).data
    const paused = running && isPaused(agent)
    return { name, pid: running ? agent.pid : null, running, paused, bind, api, dataDir }
  })
}

/** Returns the command line of a process, or an empty array if the process has exited. */
export type CommandLineReader = (pid: number) => readonly string[]

/** Whether the PID recorded for an agent still belongs to that agent. */
export function isRunning(
  agent: LocalAgent,
  dir: string,
  readArgs: CommandLineReader = readCommandLine,
): boolean {
  if (agent.pid === null) return false
  const line = ` ${readArgs(agent.pid).join(' ')} `
  const [, processDir] =
    new RegExp(` agent .*?--data-dir (.*?).${agent.name}.data `, 's').exec(line) ?? []
  // A directory may have several paths, as /tmp does on macOS.
  const real = (path: string): string => (existsSync(path) ? realpathSync(path) : resolve(path))
  return processDir !== undefined && real(processDir) === real(dir)
}

/** Reads the command line from /proc, or from `ps` on systems without it. */
export function readCommandLine(pid: number): readonly string[] {
  try {
    if (existsSync('/proc/self/cmdline')) return readProcCmdline(pid).split('\0').slice(0, -1)
    return [queryPs(pid, 'command')]
  } catch {
    return []
  }
}

/**
 * Whether a signal has stopped the process of a running agent. The operating system is asked, so
 * the result is also right after a `kill -STOP` or `kill -CONT`.
 */
export function isPaused({ pid }: Pick<LocalAgent, 'pid'>): boolean {
  if (pid === null) return false
  try {
    if (!existsSync('/proc/self/status')) return queryPs(pid, 'state').startsWith('T')
    return /^State:\s+T/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'))
  } catch {
    return false
  }
}

function queryPs(pid: number, column: 'command' | 'state'): string {
  const args = ['-ww', '-o', `${column}=`, '-p', String(pid)]
  return execFileSync('ps', args, { stdio: ['ignore', 'pipe', 'ignore'] })
    .toString()
    .trim()
}

/**
 * Linux reports an empty command line while it loads a program, which continues after `spawn`
 * returns, so this retries for up to two seconds. An exited process also has an empty command line,
 * but has no `exe` link.
 */
function readProcCmdline(pid: number): string {
  for (let tries = 0; ; tries++) {
    const cmdline = readFileSync(`/proc/${pid}/cmdline`, 'utf8')
    if (cmdline !== '' || tries === 2000 || !existsSync(`/proc/${pid}/exe`)) return cmdline
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
  }
}
