/**
 * Schemas of the API responses about PostgreSQL databases that Patroni manages.
 *
 * The keys are JSON fields of the API, so they are frozen.
 */
import * as v from 'valibot'
import { liveness, timestamp } from './common-schemas.ts'
import { hostId, nodeName } from './common-fields.ts'
import { described } from './described.ts'

const term = v.looseObject({
  primary: described(v.string(), "Patroni's name of the primary."),
  node: described(
    v.looseObject({
      hostId,
      name: nodeName,
      liveness: described(
        v.nullable(liveness),
        'Null if the responding agent no longer knows the node.',
      ),
      seenSince: described(
        v.nullable(timestamp),
        'Since when the responding agent has seen the node in this state.',
      ),
    }),
    "The node to whose agent the primary's Patroni connects.",
  ),
  since: described(timestamp, 'When the primary took over.'),
  until: described(v.nullable(timestamp), 'When its term ended. Null for the current primary.'),
  silentSince: described(
    v.nullable(timestamp),
    "When the primary's Patroni was last seen, if it lost the leader key by timing out.",
  ),
})

const history = v.looseObject({
  namespace: described(v.optional(v.string()), 'The Patroni namespace. Empty for `/`.'),
  database: described(v.string(), 'The Patroni scope.'),
  terms: described(v.array(term), 'The terms of the primaries, newest first.'),
})

export type DatabaseHistoryResponse = v.InferOutput<typeof history>

const list = v.looseObject({
  databases: described(v.array(history), 'The databases that Patroni manages.'),
})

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
