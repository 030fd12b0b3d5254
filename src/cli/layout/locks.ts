/**
 * Formats locks for the terminal: the table of held locks, changes, and the detailed report on one
 * lock.
 */
import type {
  HeldLockAnswer,
  LockChange,
  LockObstacle,
  LockStory,
} from '../../client/lock-answers.js'
import { plain, type Colours } from '../command-context.js'
import { nameList } from './names.js'
import { trimmedLines } from './table.js'
import { ago, clockTime, dayAndTime, duration } from './time.js'

export function lockLines(locks: readonly HeldLockAnswer[], now: number): string[] {
  if (locks.length === 0) return ['No locks are held.']
  const rows = locks.map(({ name, holder, token, since, waiting, note }) => {
    return [name, holder.name, String(token), ago(Date.parse(since), now), String(waiting), note]
  })
  return trimmedLines([['Lock', 'Holder', 'Token', 'Since', 'Waiting', 'Note'], ...rows])
}

/** Formats one change for `locks --watch`. */
export function changeLines(change: LockChange, now: number, colours: Colours = plain): string[] {
  const when = colours.dim(clockTime(now))
  if (change.event === 'unanswered') return [`${when}  ${change.why}`]
  const held = change.held.map(({ name, holder, token, waiting, note }) => {
    const waits = waiting === 0 ? '' : `, ${waiting} waiting`
    return `${when}  ${colours.bold(name)}  ${holder.name}, token ${token}${waits}${asNote(note)}`
  })
  return [...held, ...change.free.map((name) => `${when}  ${colours.bold(name)}  free`)]
}

/** Explains why a lock cannot be acquired yet. */
export function waitingWords(name: string, { why, holder }: LockObstacle): string {
  if (holder !== null) return `Lock ${name} is held by ${holder.name}${asNote(holder.note)}.`
  if (why === 'majority') return `Lock ${name} is waiting for a quorum of lock voters.`
  if (why === 'ring') return `Lock ${name} is waiting for the agent to join a ring.`
  return `Lock ${name} cannot be granted yet (${why}).`
}

export function lockStoryLines(story: LockStory, now: number, colours: Colours = plain): string[] {
  const rows = story.voters.map((voter) => {
    if (!voter.answers) return [voter.name, 'no response']
    const { name, holder, token, silence, waiting } = voter
    const heard = silence === null ? '' : `${duration(silence)} ago`
    return [name, holder?.name ?? 'none', String(token), heard, nameList(waiting)]
  })
  const [head = '', ...voters] = trimmedLines([
    ['Voter', 'Holder', 'Token', 'Holder last seen', 'Waiting'],
    ...rows,
  ])
  return [
    headline(story, now, colours),
    prospect(story),
    '',
    'State at each lock voter:',
    ...[colours.dim(head), ...voters],
  ]
}

function headline(
  { name, state, holder, token }: LockStory,
  now: number,
  colours: Colours,
): string {
  const lock = colours.bold(name)
  if (state === 'unknown')
    return `The holder of ${lock} is unknown: the lock voters have no quorum.`
  if (holder === null) return `${lock} is free.`
  const at = holder.since === null ? undefined : Date.parse(holder.since)
  const since = at === undefined ? '' : ` since ${dayAndTime(at)} (${ago(at, now)})`
  return `${lock} is held by ${holder.name}${since}, token ${token}${asNote(holder.note)}.`
}

/** Lists the waiters and what must happen before the lock is granted. */
function prospect({ state, holder, voters }: LockStory): string {
  const waiting = [...new Set(voters.flatMap((voter) => (voter.answers ? voter.waiting : [])))]
  const who = waiting.length === 0 ? 'No waiters.' : `Waiting: ${nameList(waiting)}.`
  if (state === 'unknown') return `${who} It cannot be granted until a quorum of voters responds.`
  if (holder === null) return who
  const { name } = holder
  return `${who} It becomes free when ${name} releases it or its lease expires.`
}

function asNote(note: string): string {
  return note === '' ? '' : ` (${note})`
}
