/**
 * `GET /v1/databases/NAME`: the history of a database's PostgreSQL primaries, with the current
 * liveness of their hosts.
 */
import { grouped } from '../../base/grouped.js'
import { databaseName, type DatabaseStory } from '../../client/database-answers.js'
import { nameIn } from '../../cluster/record/record.js'
import { LockError } from '../locks/lock-error.js'
import { HttpAnswer } from './answer.js'
import { refusalOf } from './lock-clients.js'
import { refuse } from './refusal.js'
import { findingsOf } from './ring-reports.js'
import type { PrimaryTerm, ApiSources } from './sources.js'

type Known = Pick<ApiSources, 'primaries' | 'view' | 'record'>

export async function databaseStories(sources: Known): Promise<HttpAnswer> {
  const all = await sources.primaries().catch(refusalOf)
  if (all instanceof HttpAnswer) return all
  return new HttpAnswer(200, { databases: storiesOf(all, sources) })
}

function storiesOf(all: readonly PrimaryTerm[], sources: Known): readonly DatabaseStory[] {
  const groups = grouped(all, ({ namespace, database }) => JSON.stringify([namespace, database]))
  return [...groups.values()].flatMap(([first, ...more]) => {
    if (first === undefined) return []
    const { namespace, database } = first
    const terms = [first, ...more].map((term) => termAnswer(term, sources))
    return [{ ...(namespace !== undefined && { namespace }), database, terms }]
  })
}

/** @param name the Patroni scope, or `NAMESPACE/SCOPE` if several databases share that scope */
export async function databaseStory(name: string, sources: ApiSources): Promise<HttpAnswer> {
  const all = await sources.primaries().catch((error: unknown) => {
    const found = findingsOf(sources).find(({ database }) => database === name)
    if (found === undefined || !(error instanceof LockError)) return refusalOf(error)
    return refuse(503, error.code, `${found.what}. ${error.message}`, found.steps)
  })
  if (all instanceof HttpAnswer) return all
  const stories = storiesOf(all, sources)
  const story =
    stories.find((each) => databaseName(each) === name) ??
    stories.find(({ database }) => database === name)
  if (story !== undefined) return new HttpAnswer(200, story)
  const known = stories.map(databaseName).sort().join(', ')
  const next =
    known === ''
      ? 'No Patroni cluster uses this agent. See docs/postgresql.md.'
      : `Known databases: ${known}.`
  return refuse(404, 'database.unknown', `Unknown database ${name}.`, next)
}

function termAnswer(
  { primary, host, since, until, heard }: PrimaryTerm,
  sources: Known,
): DatabaseStory['terms'][number] {
  const member = sources.view().members.find(({ hostId }) => hostId === host)
  const name = member?.name ?? nameIn(sources.record()?.record, host)
  const seen = { liveness: member?.liveness ?? null, seenSince: member ? iso(member.since) : null }
  return {
    primary,
    node: { hostId: host, name, ...seen },
    since: iso(since),
    until: until === null ? null : iso(until),
    silentSince: heard === null ? null : iso(heard),
  }
}

function iso(time: number): string {
  return new Date(time).toISOString()
}
