/** Explains why a PostgreSQL instance is no longer the primary. */
import type { DatabaseHistoryResponse } from '../../../client/database-schemas.js'
import { formatDateTime, formatElapsed } from '../../../cli/layout/time.js'

type Term = DatabaseHistoryResponse['terms'][number]

/**
 * Formats the term of a former primary and why it ended, as far as the store and the queried agent
 * know.
 */
export function formatFormerPrimary({ primary, node, since, until, silentSince }: Term): string {
  const term = `${primary}, from ${formatDateTime(Date.parse(since))}`
  if (until === null) return `${term}.`
  const end = Date.parse(until)
  if (silentSince === null) return `${term} until it stepped down at ${formatDateTime(end)}.`
  const lastSeen = Date.parse(silentSince)
  const lost = `its Patroni was last seen at ${formatDateTime(lastSeen)} and lost the leader key ${formatElapsed(end - lastSeen)} later`
  const host =
    node.liveness === 'down' && node.seenSince !== null
      ? ` Node ${node.name} has been down since ${formatDateTime(Date.parse(node.seenSince))}.`
      : ''
  return `${term}: ${lost}.${host}`
}
