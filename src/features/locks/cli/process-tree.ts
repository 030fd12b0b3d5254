/** Terminates the process tree of a command that is about to lose its lock. */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { readProcStat } from '../../../agent/system/proc-stat.ts'
import { WORK_STOP_MS } from '../../../cluster/lock-durations.ts'

/** Time reserved for the agent's notification to arrive and for SIGKILL to take effect. */
const DELIVERY_MARGIN_MS = 200
/** The time from SIGTERM to SIGKILL. */
const GRACE_MS = WORK_STOP_MS - DELIVERY_MARGIN_MS
const POLL_MS = 20
/** Descendants must be listed before their parent gets a signal, but a `ps` may hang. */
const PS_TIMEOUT_MS = GRACE_MS / 2

interface ProcessTable {
  listChildren(pid: number): readonly number[]
  /** Undefined if the process is gone. */
  getGroup(pid: number): number | undefined
}

/**
 * Terminates a process and its descendants, with SIGKILL if necessary.
 * @param target a PID, or a negated process group ID
 */
export async function terminateProcessTree(target: number): Promise<void> {
  const until = performance.now() + GRACE_MS
  const known = new Set([target])
  const send = (signal: NodeJS.Signals | 0): boolean =>
    signalProcessTree(target, signal, known, Math.min(PS_TIMEOUT_MS, until - performance.now()))
  send('SIGTERM')
  while (send(0) && performance.now() < until) await sleep(POLL_MS)
  send('SIGKILL')
}

/**
 * Signals the target and each of its descendants once.
 * @param known the processes found so far, tracked across calls so that orphans are still signalled
 */
export function signalProcessTree(
  target: number,
  signal: NodeJS.Signals | 0,
  known = new Set([target]),
  psTimeoutMs = PS_TIMEOUT_MS,
) {
  const table = existsSync('/proc/self/task') ? procTable : readPsTable(psTimeoutMs)
  // Signalling the group is not enough: on a terminal the child has no group of its own, and
  // `timeout` and `sudo` leave their group.
  const found = new Set([...known].map(Math.abs))
  for (const pid of found) for (const child of table.listChildren(pid)) found.add(child)
  for (const pid of found) if ((table.getGroup(pid) ?? -target) !== -target) known.add(pid)
  return [...known].filter((each) => trySignal(each, signal)).length > 0
}

/** @returns whether any process received the signal */
export function trySignal(target: number, signal: NodeJS.Signals | 0): boolean {
  return ignoreErrors(() => process.kill(target, signal)) ?? false
}

const procTable: ProcessTable = {
  listChildren: listChildrenInProc,
  getGroup(pid) {
    const [, , group] = readProcStat(pid)
    return group === undefined ? undefined : Number(group)
  },
}

/** For systems without /proc, such as macOS. The table is empty if `ps` fails or has no time left. */
function readPsTable(timeoutMs: number): ProcessTable {
  const args = ['-A', '-o', 'pid=', '-o', 'ppid=', '-o', 'pgid=']
  const options = { timeout: Math.floor(timeoutMs), killSignal: 'SIGKILL' } as const
  const output = timeoutMs >= 1 && ignoreErrors(() => spawnSync('/bin/ps', args, options).stdout)
  const rows = [...String(output).matchAll(/^ *(\d+) +(\d+) +(\d+) *\n/gm)].map(
    ([, pid, parent, group]) => ({
      pid: Number(pid),
      parent: Number(parent),
      group: Number(group),
    }),
  )
  return {
    listChildren: (pid) => rows.filter(({ parent }) => parent === pid).map((row) => row.pid),
    getGroup: (pid) => rows.find((row) => row.pid === pid)?.group,
  }
}

function listChildrenInProc(pid: number): readonly number[] {
  const readChildren = (task: string) =>
    ignoreErrors(() => readFileSync(`/proc/${pid}/task/${task}/children`, 'latin1'))
  return (
    ignoreErrors(() =>
      readdirSync(`/proc/${pid}/task`).map(readChildren).join(' ').match(/\d+/g)?.map(Number),
    ) ?? []
  )
}

/** Errors are expected, because a process may exit at any moment or belong to another user. */
function ignoreErrors<T>(act: () => T): T | undefined {
  try {
    return act()
  } catch {
    return undefined
  }
}
