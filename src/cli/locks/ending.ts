/** Terminates the process tree of a command that is about to lose its lock. */
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { ENDING } from '../../cluster/locks/times.js'

/** Time reserved for the agent's notification to arrive and for SIGKILL to take effect. */
const ON_THE_WAY_MS = 200
/** The time from SIGTERM to SIGKILL. */
const GRACE_MS = ENDING - ON_THE_WAY_MS
const POLL_MS = 20

/**
 * Terminates a process and its descendants, with SIGKILL if necessary.
 * @param target a PID, or a negated process group ID
 */
export async function endWith(target: number): Promise<void> {
  const until = performance.now() + GRACE_MS
  const all = new Set([target])
  sendAll(target, 'SIGTERM', all)
  while (sendAll(target, 0, all) && performance.now() < until) await sleep(POLL_MS)
  sendAll(target, 'SIGKILL', all)
}

/**
 * Signals the target and each of its descendants once.
 * @param all the processes found so far, tracked across calls so that orphans are still signalled
 */
export function sendAll(target: number, signal: NodeJS.Signals | 0, all = new Set([target])) {
  // Signalling the group is not enough: on a terminal the child has no group of its own, and
  // `timeout` and `sudo` leave their group.
  const found = new Set([...all].map(Math.abs))
  for (const pid of found) for (const child of childrenOf(pid)) found.add(child)
  for (const pid of found) if (Number(statOf(pid)[2] ?? -target) !== -target) all.add(pid)
  return [...all].filter((each) => send(each, signal)).length > 0
}

/** @returns whether any process received the signal */
export function send(target: number, signal: NodeJS.Signals | 0): boolean {
  return tried(() => process.kill(target, signal)) ?? false
}

/**
 * Returns the fields of /proc/PID/stat after the name: state, parent, process group and so on.
 * Empty if the process is gone or the system is not Linux.
 */
export function statOf(pid: number): readonly string[] {
  return (
    tried(() => readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)?.split(' ')) ?? []
  )
}

function childrenOf(pid: number): readonly number[] {
  const of = (task: string) =>
    tried(() => readFileSync(`/proc/${pid}/task/${task}/children`, 'latin1'))
  return (
    tried(() => readdirSync(`/proc/${pid}/task`).map(of).join(' ').match(/\d+/g)?.map(Number)) ?? []
  )
}

/** Errors are expected, because a process may exit at any moment or belong to another user. */
function tried<T>(act: () => T): T | undefined {
  try {
    return act()
  } catch {
    return undefined
  }
}
