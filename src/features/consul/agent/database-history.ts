/**
 * `GET /v1/databases/NAME`: the history of a database's PostgreSQL primaries, with the current
 * liveness of their hosts.
 */
import { formatIsoTime } from '../../../agent/events/iso-time.ts'
import {
  formatDatabaseName,
  type DatabaseHistoryResponse,
} from '../../../client/api/database-schemas.ts'
import { getNodeName } from '../../../cluster/record/record.ts'
import { LockError } from '../../locks/agent/lock-error.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { toLockErrorResponse } from '../../locks/agent/lock-routes.ts'
import { errorResponse } from '../../../agent/api/error-response.ts'
import { collectFindings } from '../../../agent/api/responses/ring-reports.ts'
import type { AgentSources } from '../../../agent/feature.ts'
import type { Term } from './document.ts'

interface HistorySources extends Pick<AgentSources, 'view' | 'record'> {
  /**
   * The primary terms of the databases that Patroni manages, newest first per database.
   *
   * @throws {LockError}
   */
  primaries(): Promise<readonly Term[]>
}

export async function serveDatabaseHistories(sources: HistorySources): Promise<HttpResponse> {
  const allTerms = await sources.primaries().catch(toLockErrorResponse)
  if (allTerms instanceof HttpResponse) return allTerms
  return new HttpResponse(200, { databases: groupTermsByDatabase(allTerms, sources) })
}

function groupTermsByDatabase(
  allTerms: readonly Term[],
  sources: HistorySources,
): readonly DatabaseHistoryResponse[] {
  const groups = Map.groupBy(allTerms, ({ namespace, database }) =>
    JSON.stringify([namespace, database]),
  )
  return [...groups.values()].flatMap(([first, ...rest]) => {
    if (first === undefined) return []
    const { namespace, database } = first
    const terms = [first, ...rest].map((term) => toTermResponse(term, sources))
    return [{ ...(namespace !== undefined && { namespace }), database, terms }]
  })
}

/** @param name the Patroni scope, or `NAMESPACE/SCOPE` if several databases share that scope */
export async function serveDatabaseHistory(
  name: string,
  sources: AgentSources & HistorySources,
): Promise<HttpResponse> {
  const allTerms = await sources.primaries().catch((error: unknown) => {
    const finding = collectFindings(sources).find(({ database }) => database === name)
    if (finding === undefined || !(error instanceof LockError)) return toLockErrorResponse(error)
    return errorResponse(503, error.code, `${finding.what}. ${error.message}`, finding.steps)
  })
  if (allTerms instanceof HttpResponse) return allTerms
  const histories = groupTermsByDatabase(allTerms, sources)
  const history =
    histories.find((each) => formatDatabaseName(each) === name) ??
    histories.find(({ database }) => database === name)
  if (history !== undefined) return new HttpResponse(200, history)
  const known = histories.map(formatDatabaseName).sort().join(', ')
  const next =
    known === ''
      ? 'No Patroni cluster uses this agent. See docs/postgresql.md.'
      : `Known databases: ${known}.`
  return errorResponse(404, 'database.unknown', `Unknown database ${name}.`, next)
}

function toTermResponse(
  { primary, host, since, until, heard }: Term,
  sources: HistorySources,
): DatabaseHistoryResponse['terms'][number] {
  const member = sources.view().members.find(({ hostId }) => hostId === host)
  const name = member?.name ?? getNodeName(sources.record()?.record, host)
  const seenSince = member ? toIsoString(member.since) : null
  return {
    primary,
    node: { hostId: host, name, liveness: member?.liveness ?? null, seenSince },
    since: toIsoString(since),
    until: until === null ? null : toIsoString(until),
    silentSince: heard === null ? null : toIsoString(heard),
  }
}

function toIsoString(time: number): string {
  return formatIsoTime(time)
}
