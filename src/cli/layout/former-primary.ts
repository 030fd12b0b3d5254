/** Explains why a PostgreSQL instance is no longer the primary. */
import type { DatabaseStory } from '../../client/database-answers.js'
import { dayAndTime, duration } from './time.js'

type Term = DatabaseStory['terms'][number]

/**
 * Formats the term of a former primary and why it ended, as far as the store and the queried agent
 * know.
 */
export function formerLine({ primary, node, since, until, silentSince }: Term): string {
  const term = `${primary}, from ${dayAndTime(Date.parse(since))}`
  if (until === null) return `${term}.`
  const end = Date.parse(until)
  if (silentSince === null) return `${term} until it stepped down at ${dayAndTime(end)}.`
  const heard = Date.parse(silentSince)
  const lost = `its Patroni was last seen at ${dayAndTime(heard)} and lost the leader key ${duration(end - heard)} later`
  const host =
    node.liveness === 'down' && node.seenSince !== null
      ? ` Node ${node.name} has been down since ${dayAndTime(Date.parse(node.seenSince))}.`
      : ''
  return `${term}: ${lost}.${host}`
}
