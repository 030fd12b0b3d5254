/** `GET /v1/history`: collects the histories of all agents, and merges them on this agent's clock. */
import { errorResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { listKnownNodes } from '../../../operations/resolve-node.ts'
import { formatIsoTime } from '../../../agent/events/iso-time.ts'
import type { AgentSources } from '../../../agent/feature.ts'
import { encodeToBytes } from '../../../base/wire/codec.ts'
import type { Millis } from '../../../base/machine.ts'
import { command, msg } from '../../../base/text/message.ts'
import { utf8Length } from '../../../base/utf8.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'
import { findMatchingNodes } from '../../../gossip/member-status.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { parseEntry, splitLines, TOPICS, type HistoryFilter } from '../core/entry.ts'
import { mergeTimeline, type Observation, type TimelineItem } from '../core/timeline.ts'
import { AnswerGaps, limitItems } from './answer-gaps.ts'
import { listPeers, surveyMembers, type SurveyHost } from './member-survey.ts'
import * as messages from './messages.ts'
import { resolveRange } from './query-range.ts'

/** The bytes of entries that all other agents together may send. */
export const TOTAL_BUDGET_BYTES = 8 * 1024 * 1024
/** No agent is asked later than this. */
const SURVEY_TIMEOUT_MS: Millis = 20_000
export const MAX_ITEMS = 10_000
/** Two clocks that differ by less put events in the right order even if neither is corrected. */
const NEGLIGIBLE_OFFSET_MS: Millis = 1000

export interface HistoryQuery {
  readonly node?: string | undefined
  readonly since?: string | undefined
  readonly until?: string | undefined
  readonly only?: string | undefined
}

interface ClusterHistoryDeps {
  readonly host: SurveyHost
  readonly sources: AgentSources
  readonly readLocal: (
    request: messages.HistoryReadRequest,
  ) => Promise<messages.HistoryReadResponse>
  /** Whether the caller has left. */
  readonly isCancelled: () => boolean
}

export async function collectHistory(
  query: HistoryQuery,
  { host, sources, readLocal, isCancelled }: ClusterHistoryDeps,
): Promise<HistoryResponse | HttpResponse> {
  const { clock } = host
  const range = resolveRange(query, clock.wall())
  if (range instanceof HttpResponse) return range
  const { since, until } = range
  const { isKnown, ...selection } = selectNode(query.node, sources)
  const topics = query.only === 'pauses' ? (['stalls', 'members', 'flapping'] as const) : TOPICS
  const filter: HistoryFilter = { since, until, topics, ...selection }

  const view = sources.view()
  const { peers, absent } = listPeers(host, view)
  const collector = new HistoryCollector(filter)
  const local = await readLocal({ ...filter, now: clock.wall(), maxBytes: Infinity })
  collector.add({ name: sources.journal.localNode.name, hostId: view.self }, local, 0)
  const maxBytes = Math.floor(TOTAL_BUDGET_BYTES / Math.max(1, peers.length))
  const deadline = clock.now() + SURVEY_TIMEOUT_MS
  const isOver = (): boolean => isCancelled() || clock.now() > deadline
  const failed = await surveyMembers(host, peers, isOver, async (member, call) => {
    const sentAt = clock.wall()
    const request = { ...filter, now: sentAt, maxBytes }
    const body = encodeToBytes(messages.readRequest, request, messages.MAX_REQUEST_BYTES)
    const reply = await call(messages.READ_METHOD, body, messages.readResponse)
    collector.add(member, reply, estimateOffset(reply.now, sentAt, clock.wall(), member.rtt))
  })

  const items = mergeTimeline(collector.observations)
  if (!isKnown && items.length === 0)
    return errorResponse(
      404,
      'node.unknown',
      `Unknown node ${query.node}, and no history of that time names it.`,
      msg`List the nodes with ${command('status')} or GET /v1/status.`,
    )
  const listed = limitItems(items, MAX_ITEMS)
  return {
    since: formatIsoTime(since),
    until: formatIsoTime(until),
    agents: collector.agentCount,
    items: listed.items.map(toItemJson),
    ...collector.gaps.toJson([...absent, ...failed], listed.omittedKinds),
  }
}

/** A name also selects the nodes that had it before, and one that this agent has forgotten. */
function selectNode(reference: string | undefined, sources: AgentSources) {
  if (reference === undefined) return { isKnown: true, subjects: [], mentions: [] }
  const matches = findMatchingNodes(
    listKnownNodes({ view: sources.view(), current: sources.record() }),
    reference,
  )
  const given = utf8Length(reference) > messages.MAX_REFERENCE_BYTES ? '?' : reference || '?'
  const withGiven = (others: string[]) => [given, ...others].slice(0, messages.MAX_REFERENCES)
  return {
    isKnown: matches.length > 0,
    subjects: withGiven(matches.map(({ hostId }) => hostId)),
    mentions: withGiven(matches.map(({ name }) => name)),
  }
}

/**
 * Returns how far a peer's clock is ahead. A reading within the call proves no difference, and
 * synchronized clocks are more exact than this estimate.
 */
export function estimateOffset(
  reading: number,
  sentAt: number,
  receivedAt: number,
  roundTrip: Millis | null,
): Millis {
  if (reading >= sentAt && reading <= receivedAt) return 0
  return Math.round(reading - receivedAt + (roundTrip ?? 0) / 2)
}

/** Converts each reply when it arrives, so that the work is spread over the survey. */
class HistoryCollector {
  /** Bounded by the budget. */
  readonly observations: Observation[] = []
  readonly gaps: AnswerGaps
  agentCount = 0
  private readonly filter: HistoryFilter

  constructor(filter: HistoryFilter) {
    this.filter = filter
    this.gaps = new AnswerGaps(filter)
  }

  add(
    { name, hostId }: Pick<MemberView, 'name' | 'hostId'>,
    { text, begins, cutUntil, clockSetAt, startedAt }: messages.HistoryReadResponse,
    offset: Millis,
  ): void {
    const { since, until } = this.filter
    const agent = this.agentCount++
    // The offset of today may not be that of an earlier run.
    const certainFrom = Math.max(
      clockSetAt,
      Math.abs(offset) > NEGLIGIBLE_OFFSET_MS ? startedAt : 0,
    )
    for (const line of splitLines(text)) {
      const entry = parseEntry(line)
      if (entry === undefined) continue
      const time = entry.time - offset
      if (time >= since && time <= until)
        this.observations.push({ ...entry, time, agent, isTimeUncertain: entry.time < certainFrom })
    }
    this.gaps.add({ name, hostId }, { text, begins, cutUntil }, offset)
  }
}

function toItemJson(item: TimelineItem): HistoryResponse['items'][number] {
  const { hostId, name, last, agents, isTimeUncertain, own } = item
  return {
    ...toOccurrenceJson(item),
    last: formatIsoTime(last),
    node: hostId === '' ? null : name,
    hostId: hostId === '' ? null : hostId,
    agents,
    uncertain: isTimeUncertain,
    own: own.map(toOccurrenceJson),
  }
}

function toOccurrenceJson({ first, event, detail, millis }: TimelineItem) {
  return {
    time: formatIsoTime(first),
    event,
    ...(detail !== '' && { detail }),
    ...(millis !== 0 && { millis }),
  }
}
