/**
 * Formats locks for the terminal: the table of held locks, changes, and the detailed report on one
 * lock.
 */
import type {
  HeldLockEntry,
  LockChange,
  LockWaitReason,
  LockReportResponse,
} from '../../../client/api/lock-schemas.ts'
import type { Colours } from '../../../cli/command-context.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import {
  formatAge,
  formatClockTime,
  formatDateTime,
  formatElapsed,
} from '../../../cli/layout/time.ts'

export function formatLockTable(locks: readonly HeldLockEntry[], now: number): string[] {
  if (locks.length === 0) return ['No locks are held.']
  const rows = locks.map(({ name, holder, token, since, waiting, note }) => {
    const age = formatAge(Date.parse(since), now)
    return [name, holder.name, String(token), age, String(waiting), note]
  })
  return formatTable([['Lock', 'Holder', 'Token', 'Since', 'Waiting', 'Note'], ...rows])
}

/** Formats one change for `locks --watch`. */
export function formatLockChange(change: LockChange, now: number, colours: Colours): string[] {
  const when = colours.dim(formatClockTime(now))
  if (change.event === 'unanswered') return [`${when}  ${change.why}`]
  const held = change.held.map(({ name, holder, token, waiting, note }) => {
    const waiters = waiting === 0 ? '' : `, ${waiting} waiting`
    return `${when}  ${colours.bold(name)}  ${holder.name}, token ${token}${waiters}${formatNote(note)}`
  })
  return [...held, ...change.free.map((name) => `${when}  ${colours.bold(name)}  free`)]
}

/** Explains why a lock cannot be acquired yet. */
export function formatLockWait(name: string, { why, holder }: LockWaitReason): string {
  if (holder !== null) return `Lock ${name} is held by ${holder.name}${formatNote(holder.note)}.`
  if (why === 'majority') return `Lock ${name} is waiting for a quorum of lock voters.`
  if (why === 'ring') return `Lock ${name} is waiting for the agent to join a ring.`
  return `Lock ${name} cannot be granted yet (${why}).`
}

export function formatLockReport(
  report: LockReportResponse,
  now: number,
  colours: Colours,
): string[] {
  const rows = report.voters.map((voter) => {
    if (!voter.answers) return [voter.name, 'no response']
    const { name, holder, token, silence, waiting } = voter
    const lastSeen = silence === null ? '' : `${formatElapsed(silence)} ago`
    return [name, holder?.name ?? 'none', String(token), lastSeen, formatNameList(waiting)]
  })
  const [head = '', ...voters] = formatTable([
    ['Voter', 'Holder', 'Token', 'Holder last seen', 'Waiting'],
    ...rows,
  ])
  return [
    formatHolderLine(report, now, colours),
    formatWaiters(report),
    '',
    'State at each lock voter:',
    ...[colours.dim(head), ...voters],
  ]
}

function formatHolderLine(
  { name, state, holder, token }: LockReportResponse,
  now: number,
  colours: Colours,
): string {
  const lock = colours.bold(name)
  if (state === 'unknown')
    return `The holder of ${lock} is unknown: the lock voters have no quorum.`
  if (holder === null) return `${lock} is free.`
  const at = holder.since === null ? undefined : Date.parse(holder.since)
  const since = at === undefined ? '' : ` since ${formatDateTime(at)} (${formatAge(at, now)})`
  return `${lock} is held by ${holder.name}${since}, token ${token}${formatNote(holder.note)}.`
}

/** Lists the waiters and what must happen before the lock is granted. */
function formatWaiters({ state, holder, voters }: LockReportResponse): string {
  const waiting = [...new Set(voters.flatMap((voter) => (voter.answers ? voter.waiting : [])))]
  const waiters = waiting.length === 0 ? 'No waiters.' : `Waiting: ${formatNameList(waiting)}.`
  if (state === 'unknown')
    return `${waiters} It cannot be granted until a quorum of voters responds.`
  if (holder === null) return waiters
  const { name } = holder
  return `${waiters} It becomes free when ${name} releases it or its lease expires.`
}

function formatNote(note: string): string {
  return note === '' ? '' : ` (${note})`
}
