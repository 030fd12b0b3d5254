/** What an agent answers about locks. */
import * as v from 'valibot'
import { answers } from './answers.js'
import { count } from './parts.js'

const holder = v.looseObject({
  hostId: v.string(),
  name: v.string(),
  /** ISO 8601. */
  since: v.nullable(v.string()),
  note: v.string(),
})

const waiting = v.looseObject({
  event: v.literal('waiting'),
  /** `held`, `majority` and so on. */
  why: v.string(),
  holder: v.nullable(holder),
})

/** Every 300 ms of a stream that holds locks: the agent is there. */
const beat = v.looseObject({ event: v.literal('beat') })

/** Which lock, and the node of the agent that holds it for the client. */
const place = { name: v.optional(v.string()), node: v.optional(v.string()) }

/** A line of the stream that holds one lock, beside its beats. */
const line = v.variant('event', [
  waiting,
  v.looseObject({ event: v.literal('refused'), ...answers.error.entries }),
  v.looseObject({ event: v.literal('granted'), token: count, ...place }),
  v.looseObject({ event: v.literal('lost'), why: v.string() }),
])

/** The answer for a lock that a session holds. */
const granted = v.looseObject({ name: v.string(), token: count, node: v.string() })

/** A line of a session, the stream that holds many locks, beside its beats. */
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
  /** Agents that wait for it. */
  waiting: count,
})

/** `next` is the `after` of the next page; null where this is the last one. */
const list = v.looseObject({ locks: v.array(held), next: v.nullable(v.string()) })

/** A line of the stream that follows locks: the first one has all that are held. */
const change = v.variant('event', [
  v.looseObject({ event: v.literal('locks'), held: v.array(held), free: v.array(v.string()) }),
  v.looseObject({ event: v.literal('unanswered'), why: v.string() }),
])

const voter = { hostId: v.optional(v.string()), name: v.string() }

const sight = v.variant('answers', [
  v.looseObject({ answers: v.literal(false), ...voter }),
  v.looseObject({
    answers: v.literal(true),
    ...voter,
    token: count,
    holder: v.nullable(holder),
    /** Milliseconds since it heard the holder. */
    silence: v.nullable(v.number()),
    /** Names of nodes. */
    waiting: v.array(v.string()),
  }),
])

const story = v.looseObject({
  name: v.string(),
  state: v.picklist(['held', 'free', 'unknown']),
  token: count,
  holder: v.nullable(holder),
  voters: v.array(sight),
})

export const lockAnswers = { beat, line, granted, session, list, change, story } as const

export type HeldLockAnswer = v.InferOutput<typeof held>
export type LockPage = v.InferOutput<typeof list>
export type LockChange = v.InferOutput<typeof change>
export type LockStory = v.InferOutput<typeof story>
export type LockObstacle = v.InferOutput<typeof waiting>
