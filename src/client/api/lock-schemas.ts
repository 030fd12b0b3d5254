/**
 * Schemas of the API responses about locks.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { responseSchemas } from './response-schemas.ts'
import { count } from './common-schemas.ts'
import { hostId, nodeName } from './common-fields.ts'
import { described } from './described.ts'

const lockName = described(v.string(), 'The name of the lock.')
const fencingToken = described(count, 'The fencing token.')
const note = described(v.string(), 'The note that the holder has passed.')
const grantingNode = described(v.string(), 'The node whose agent holds the lock for you.')

const holder = v.looseObject({
  hostId,
  name: nodeName,
  since: described(v.nullable(v.string()), 'When the lock was granted, if known.'),
  note,
})

const waiting = v.looseObject({
  event: described(
    v.literal('waiting'),
    'The request waits. Sent again when the reason changes. When the holder changes, only ' +
      'the first seven waiters at each agent are told.',
  ),
  why: described(v.string(), '`held`, `majority` (the lock voters have no quorum) or `ring`.'),
  holder: described(v.nullable(holder), 'The node that holds the lock, or null.'),
})

const heartbeat = v.looseObject({
  event: described(
    v.literal('beat'),
    "A heartbeat, every 300 ms. It confirms that you hold the stream's locks for at least " +
      'another second.',
  ),
})

const timedHeartbeat = v.looseObject({
  ...heartbeat.entries,
  now: described(v.optional(v.number()), "The agent's clock, [on request](api.md#locks)."),
  until: described(v.optional(v.number()), 'The end of the lease on that clock.'),
})

const grantLocationFields = { name: v.optional(lockName), node: v.optional(grantingNode) }

/** A message, other than a heartbeat, on the stream that holds a single lock. */
const lockStreamMessage = v.variant('event', [
  waiting,
  v.looseObject({
    event: described(v.literal('refused'), 'The lock was not acquired. The stream ends.'),
    ...responseSchemas.error.entries,
  }),
  v.looseObject({
    event: described(v.literal('granted'), 'You hold the lock.'),
    token: fencingToken,
    ...grantLocationFields,
  }),
  v.looseObject({
    event: described(v.literal('lost'), 'The lease is ending. Stop your work within one second.'),
    why: described(v.string(), 'The reason.'),
  }),
])

/** The response when a lock is granted to a session. */
const granted = v.looseObject({ name: lockName, token: fencingToken, node: grantingNode })

/** A message, other than a heartbeat, on a session: a stream that can hold many locks. */
const session = v.variant('event', [
  v.looseObject({
    event: described(v.literal('session'), 'The first line of the stream.'),
    session: described(v.string(), 'The ID to pass as `session` when you acquire a lock.'),
  }),
  v.looseObject({
    event: described(v.literal('lost'), 'The lease is ending. Stop your work within one second.'),
    name: lockName,
    token: fencingToken,
    why: described(v.string(), 'The reason.'),
  }),
])

const held = v.looseObject({
  name: lockName,
  token: fencingToken,
  holder: described(v.looseObject({ hostId, name: nodeName }), 'The node that holds the lock.'),
  since: described(v.string(), 'When the lock was granted.'),
  note,
  waiting: described(count, 'The number of agents that wait for the lock.'),
})

const list = v.looseObject({
  locks: described(v.array(held), 'Up to 1,000 held locks, sorted by name.'),
  next: described(
    v.nullable(v.string()),
    'Pass it as `after` to get the next page. Null on the last page.',
  ),
})

/** A message on the stream of lock changes. The first one lists all held locks. */
const change = v.variant('event', [
  v.looseObject({
    event: described(
      v.literal('locks'),
      "The first such line lists all held locks, and later ones each second's changes.",
    ),
    held: described(v.array(held), 'Locks that are held.'),
    free: described(v.array(v.string()), 'The names of locks that have become free.'),
  }),
  v.looseObject({
    event: described(v.literal('unanswered'), 'The locks could not be listed.'),
    why: described(v.string(), 'The reason.'),
  }),
])

const voter = { hostId: v.optional(hostId), name: nodeName }

/** A lock's state at one voter. `answers` is whether the voter responded. */
const voterState = v.variant('answers', [
  v.looseObject({ answers: described(v.literal(false), 'The voter did not respond.'), ...voter }),
  v.looseObject({
    answers: described(v.literal(true), 'The voter responded.'),
    ...voter,
    token: fencingToken,
    holder: described(v.nullable(holder), 'The node that holds the lock, or null.'),
    silence: described(
      v.nullable(v.number()),
      'Milliseconds since the voter last heard from the holder.',
    ),
    waiting: described(v.array(v.string()), 'The names of the waiting nodes.'),
  }),
])

const lockReport = v.looseObject({
  name: lockName,
  state: described(v.picklist(['held', 'free', 'unknown']), 'Whether the lock is held.'),
  token: fencingToken,
  holder: described(v.nullable(holder), 'The node that holds the lock, or null.'),
  voters: described(v.array(voterState), 'The state of the lock at each lock voter.'),
})

const floor = v.looseObject({
  floor: described(count, 'Every fencing token that is granted from now on is above this one.'),
})

export const lockSchemas = {
  heartbeat,
  timedHeartbeat,
  streamMessage: lockStreamMessage,
  granted,
  session,
  list,
  change,
  report: lockReport,
  floor,
} as const

export type HeldLockEntry = v.InferOutput<typeof held>
export type LockPage = v.InferOutput<typeof list>
export type LockChange = v.InferOutput<typeof change>
export type LockReportResponse = v.InferOutput<typeof lockReport>
export type LockWaitReason = v.InferOutput<typeof waiting>
