/** Terminates the process tree of a command that is about to lose its lock. */
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { readProcStat } from '../../../agent/system/proc-stat.ts'
import { WORK_STOP_MS } from '../../../cluster/lock-durations.ts'

/** Time reserved for the agent's notification to arrive and for SIGKILL to take effect. */
const DELIVERY_MARGIN_MS = 200
/** The time from SIGTERM to SIGKILL. */
const GRACE_MS = WORK_STOP_MS - DELIVERY_MARGIN_MS
const POLL_MS = 20

/**
 * Terminates a process and its descendants, with SIGKILL if necessary.
 * @param target a PID, or a negated process group ID
 */
export async function terminateProcessTree(target: number): Promise<void> {
  const until = performance.now() + GRACE_MS
  const known = new Set([target])
  signalProcessTree(target, 'SIGTERM', known)
  while (signalProcessTree(target, 0, known) && performance.now() < until) await sleep(POLL_MS)
  signalProcessTree(target, 'SIGKILL', known)
}

/**
 * Signals the target and each of its descendants once.
 * @param known the processes found so far, tracked across calls so that orphans are still signalled
 */
export function signalProcessTree(
  target: number,
  signal: NodeJS.Signals | 0,
  known = new Set([target]),
) {
  // Signalling the group is not enough: on a terminal the child has no group of its own, and
  // `timeout` and `sudo` leave their group.
  const found = new Set([...known].map(Math.abs))
  for (const pid of found) for (const child of listChildren(pid)) found.add(child)
  for (const pid of found) if (Number(readProcStat(pid)[2] ?? -target) !== -target) known.add(pid)
  return [...known].filter((each) => trySignal(each, signal)).length > 0
}

/** @returns whether any process received the signal */
export function trySignal(target: number, signal: NodeJS.Signals | 0): boolean {
  return ignoreErrors(() => process.kill(target, signal)) ?? false
}

function listChildren(pid: number): readonly number[] {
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
