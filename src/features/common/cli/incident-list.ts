/** The incidents of a history, as the dashboard and the doctor's report draw them. */
import { describeEmptyHistory, describeHistoryGaps } from '../../../cli/layout/history-gaps.ts'
import { formatElapsed } from '../../../cli/layout/time.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'

/** The fields are those of `GET /v1/history`. */
export interface ListedIncident {
  readonly kind: string
  readonly start: string
  readonly end: string | null
  readonly nodes: readonly string[]
  readonly peers: readonly string[]
  readonly cause?: string | undefined
  readonly text: string
  readonly startsAfter?: string | undefined
  readonly endsLater?: boolean | undefined
  readonly uncertain: boolean
  readonly quorums: readonly { readonly keyspace: string | null; readonly level: string }[]
}

export interface IncidentList {
  readonly since: string
  readonly until: string
  /** How many agents were read. */
  readonly agents: number
  /** Oldest first. */
  readonly incidents: readonly ListedIncident[]
  /** A sentence for each node whose stalls or suspicions caused no down. */
  readonly besides: readonly string[]
  /** Why incidents may be missing. */
  readonly gaps: readonly string[]
  /** What to say if there are no incidents. */
  readonly emptyText: string
}

const OLDER_AGENT = 'Not read: this agent is too old to list incidents. Ask an upgraded one.'

/** Copies only the named fields, so a field of a later version never reaches a report. */
export function toIncidentList(history: HistoryResponse): IncidentList {
  const { since, until, agents, incidents, besides = [] } = history
  const range = { since, until, agents }
  // The single entries of 0.14.0 are no substitute: an agent that was cut off blames all others.
  if (incidents === undefined)
    return { ...range, incidents: [], besides: [], gaps: [OLDER_AGENT], emptyText: '' }
  const omittedKinds = history.omittedKinds?.filter(({ event }) => event.startsWith('incident.'))
  const omitted = (omittedKinds ?? []).reduce((sum, { count }) => sum + count, 0)
  return {
    ...range,
    incidents: incidents.map(copyIncident),
    besides: besides.map(({ text }) => text),
    gaps: describeHistoryGaps({ ...history, omitted, omittedKinds }),
    emptyText: besides.length > 0 ? 'No incident was recorded.' : describeEmptyHistory(history),
  }
}

function copyIncident(incident: ListedIncident): ListedIncident {
  const { kind, start, end, nodes, peers, cause, text, startsAfter, endsLater, uncertain } =
    incident
  const quorums = incident.quorums.map(({ keyspace, level }) => ({ keyspace, level }))
  return { kind, start, end, nodes, peers, cause, text, startsAfter, endsLater, uncertain, quorums }
}

/** Whether a node or its network was out of service. */
export function isOutage({ kind }: Pick<ListedIncident, 'kind'>): boolean {
  return ['down', 'cut-off', 'unreachable'].includes(kind)
}

/** Returns the most serious first: by lost quorums, by kind, open before ended, and by length. */
export function sortBySeverity<T extends ListedIncident>(incidents: readonly T[]): T[] {
  const getRank = (incident: T): number =>
    (incident.quorums.length > 0 ? 8 : 0) + 2 * rankKind(incident) + Number(incident.end === null)
  const getLength = ({ start, end }: T): number => Date.parse(end ?? start) - Date.parse(start)
  return incidents
    .map((incident) => ({ incident, rank: getRank(incident), length: getLength(incident) }))
    .sort((a, b) => b.rank - a.rank || b.length - a.length)
    .map(({ incident }) => incident)
}

function rankKind(incident: ListedIncident): number {
  // A stop is intended, and a rolling restart has one for each node.
  if (isOutage(incident)) return incident.cause === 'stop' ? 1 : 3
  return ['link', 'wait', 'finding'].includes(incident.kind) ? 2 : 0
}

/** `open`, `8 s`, or `>31 s` if no agent saw its start or its end. Empty for an instant. */
export function formatIncidentLength({
  kind,
  start,
  end,
  startsAfter,
  endsLater,
}: ListedIncident): string {
  if (end === null) return 'open'
  const millis = Date.parse(end) - Date.parse(start)
  const isLeast = startsAfter !== undefined || endsLater === true
  if (millis < 1000) return isLeast ? '?' : kind === 'event' || kind === 'ring' ? '' : '<1 s'
  const length =
    millis < 59_500 ? `${Math.round(millis / 1000)} s` : formatElapsed(Math.max(millis, 60_000))
  return isLeast ? `>${length}` : length
}
