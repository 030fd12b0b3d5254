/**
 * Schemas of the API responses about locks.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { responseSchemas } from './response-schemas.js'
import { count } from './common-schemas.js'

const holder = v.looseObject({
  hostId: v.string(),
  name: v.string(),
  /** ISO 8601. */
  since: v.nullable(v.string()),
  note: v.string(),
})

const waiting = v.looseObject({
  event: v.literal('waiting'),
  /** The reason for waiting, such as `held` or `majority` (no quorum of voters). */
  why: v.string(),
  holder: v.nullable(holder),
})

/** Sent every 300 ms on a stream that holds locks, to show that the agent is alive. */
const heartbeat = v.looseObject({ event: v.literal('beat') })

/** The lock's name, and the node whose agent holds it for the client. */
const grantLocationFields = { name: v.optional(v.string()), node: v.optional(v.string()) }

/** A message, other than a heartbeat, on the stream that holds a single lock. */
const lockStreamMessage = v.variant('event', [
  waiting,
  v.looseObject({ event: v.literal('refused'), ...responseSchemas.error.entries }),
  v.looseObject({ event: v.literal('granted'), token: count, ...grantLocationFields }),
  v.looseObject({ event: v.literal('lost'), why: v.string() }),
])

/** The response when a lock is granted to a session. */
const granted = v.looseObject({ name: v.string(), token: count, node: v.string() })

/** A message, other than a heartbeat, on a session: a stream that can hold many locks. */
const session = v.variant('event', [
  v.looseObject({ event: v.literal('session'), session: v.string() }),
  v.looseObject({ event: v.literal('lost'), name: v.string(), token: count, why: v.string() }),
])

const held = v.looseObject({
  name: v.string(),
  token: count,
  holder: v.looseObject({ hostId: v.string(), name: v.string() }),
  since: v.string(),
  note: v.string(),
  /** The number of agents waiting for the lock. */
  waiting: count,
})

/** A page of locks. Pass `next` as `after` to get the next page; it is null on the last page. */
const list = v.looseObject({ locks: v.array(held), next: v.nullable(v.string()) })

/** A message on the stream of lock changes. The first one lists all held locks. */
const change = v.variant('event', [
  v.looseObject({ event: v.literal('locks'), held: v.array(held), free: v.array(v.string()) }),
  /** The locks could not be listed. */
  v.looseObject({ event: v.literal('unanswered'), why: v.string() }),
])

const voter = { hostId: v.optional(v.string()), name: v.string() }

/** A lock's state at one voter. `answers` is whether the voter responded. */
const voterState = v.variant('answers', [
  v.looseObject({ answers: v.literal(false), ...voter }),
  v.looseObject({
    answers: v.literal(true),
    ...voter,
    token: count,
    holder: v.nullable(holder),
    /** Milliseconds since the voter last received a message from the holder. */
    silence: v.nullable(v.number()),
    /** The names of the waiting nodes. */
    waiting: v.array(v.string()),
  }),
])

const lockReport = v.looseObject({
  name: v.string(),
  state: v.picklist(['held', 'free', 'unknown']),
  token: count,
  holder: v.nullable(holder),
  voters: v.array(voterState),
})

export const lockSchemas = {
  heartbeat,
  streamMessage: lockStreamMessage,
  granted,
  session,
  list,
  change,
  report: lockReport,
} as const

export type HeldLockEntry = v.InferOutput<typeof held>
export type LockPage = v.InferOutput<typeof list>
export type LockChange = v.InferOutput<typeof change>
export type LockReportResponse = v.InferOutput<typeof lockReport>
export type LockWaitReason = v.InferOutput<typeof waiting>
