/**
 * Schemas of the API responses about PostgreSQL databases that Patroni manages.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { liveness, timestamp } from './common-schemas.js'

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

const history = v.looseObject({
  /** The Patroni namespace; '' for `/`. Absent from older agents. */
  namespace: v.optional(v.string()),
  database: v.string(),
  /** Newest first. */
  terms: v.array(term),
})

export type DatabaseHistoryResponse = v.InferOutput<typeof history>

const list = v.looseObject({ databases: v.array(history) })

export const databaseSchemas = { history, list }

/**
 * Returns a database's display name: its Patroni scope, prefixed with the namespace unless that is
 * Patroni's default.
 */
export function formatDatabaseName({
  namespace = 'service',
  database,
}: Pick<DatabaseHistoryResponse, 'namespace' | 'database'>): string {
  return namespace === 'service' ? database : `${namespace}/${database}`
}
