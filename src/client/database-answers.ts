/** Schemas of the API responses about PostgreSQL databases that Patroni manages. */
import * as v from 'valibot'
import { liveness, timestamp } from './parts.js'

const term = v.looseObject({
  primary: v.string(),
  /** The node whose agent the primary's Patroni connects to. */
  node: v.looseObject({
    hostId: v.string(),
    name: v.string(),
    /** As the responding agent sees it. Null if that agent no longer knows the node. */
    liveness: v.nullable(liveness),
    /** Since when the responding agent has seen the node in this state. */
    seenSince: v.nullable(timestamp),
  }),
  since: timestamp,
  /** Null for the current primary. */
  until: v.nullable(timestamp),
  /** When the primary's Patroni was last seen, if it lost the leader key by timing out. */
  silentSince: v.nullable(timestamp),
})

const story = v.looseObject({
  /** The Patroni namespace; '' for `/`. Absent from older agents. */
  namespace: v.optional(v.string()),
  database: v.string(),
  /** Newest first. */
  terms: v.array(term),
})

export type DatabaseStory = v.InferOutput<typeof story>

const list = v.looseObject({ databases: v.array(story) })

export const databaseAnswers = { story, list }

/**
 * Returns a database's display name: its Patroni scope, prefixed with the namespace unless that is
 * Patroni's default.
 */
export function databaseName({
  namespace = 'service',
  database,
}: Pick<DatabaseStory, 'namespace' | 'database'>): string {
  return namespace === 'service' ? database : `${namespace}/${database}`
}
