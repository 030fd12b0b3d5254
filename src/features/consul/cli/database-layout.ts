/** Formats the current PostgreSQL primary, and why each previous primary lost the role. */
import {
  formatDatabaseName,
  type DatabaseHistoryResponse,
} from '../../../client/api/database-schemas.ts'
import { NO_COLOURS, type Colours } from '../../../cli/command-context.ts'
import { formatAge, formatDateTime, formatElapsed } from '../../../cli/layout/time.ts'

export function formatDatabaseHistory(
  history: DatabaseHistoryResponse,
  now: number,
  colours: Colours = NO_COLOURS,
): string[] {
  const { terms } = history
  const database = formatDatabaseName(history)
  const [last, ...earlier] = terms
  if (last === undefined) return [`No primary of ${database} is known.`]
  const former = last.until === null ? earlier : terms
  const head =
    last.until === null
      ? `${colours.bold(database)}: ${colours.bold(last.primary)} has been the primary ${formatSince(last.since, now)}, on node ${last.node.name}.`
      : `${colours.bold(database)}: ${colours.red('no primary')} ${formatSince(last.until, now)}.`
  return [head, ...former.map((term) => `Previous primary: ${formatFormerPrimary(term)}`)]
}

function formatSince(time: string, now: number): string {
  const at = Date.parse(time)
  return `since ${formatDateTime(at)} (${formatAge(at, now)})`
}

type Term = DatabaseHistoryResponse['terms'][number]

/**
 * Formats the term of a former primary and why it ended, as far as the store and the queried agent
 * know.
 */
function formatFormerPrimary({ primary, node, since, until, silentSince }: Term): string {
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
