/** `GET /v1/history`: collects the histories of all agents, and merges them on this agent's clock. */
import { errorResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { listKnownNodes } from '../../../operations/resolve-node.ts'
import { formatIsoTime } from '../../../agent/events/iso-time.ts'
import type { AgentSources } from '../../../agent/feature.ts'
import type { Millis } from '../../../base/machine.ts'
import { command, msg } from '../../../base/text/message.ts'
import { utf8Length } from '../../../base/utf8.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'
import { findMatchingNodes } from '../../../gossip/member-status.ts'
import { TOPICS, type HistoryFilter } from '../core/entry.ts'
import { LOOK_AROUND_MS, mergeTestimonies } from '../core/merge.ts'
import { findDisputedRange, selectNodeHistory } from '../core/node-history.ts'
import type { Testimony } from '../core/testimony.ts'
import { AnswerGaps, isCountCut, limitItems } from './answer-gaps.ts'
import { toBesidesJson, toIncidentJson, toItemJson } from './history-json.ts'
import { addContext, createReplyReader, readHistories, type Reply } from './history-replies.ts'
import { listPeers, type SurveyHost } from './member-survey.ts'
import * as messages from './messages.ts'
import { resolveRange } from './query-range.ts'

/** No agent is asked later than this. */
const SURVEY_TIMEOUT_MS: Millis = 20_000
export const MAX_ITEMS = 10_000
/** What shows who was running, who lost whom, and with which effect. */
const CONTEXT_TOPICS = ['runs', 'stalls', 'members', 'flapping', 'findings'] as const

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
  const filter: HistoryFilter = { ...lookAround(range), topics, ...selection }

  const view = sources.view()
  const { peers, absent } = listPeers(host, view)
  const deadline = clock.now() + SURVEY_TIMEOUT_MS
  const isOver = (): boolean => isCancelled() || clock.now() > deadline
  const self = { ...sources.journal.localNode, hostId: view.self }
  const deps = { host, self, members: peers, readLocal, isOver }
  const datacenters = new Map(view.members.map(({ hostId, dc }) => [hostId, dc]))
  const toTestimony = createReplyReader(datacenters)
  const gaps = new AnswerGaps(range)
  const testimonies: Testimony[] = []
  const mayNeedContext = query.node !== undefined && query.only === undefined
  const replies: Reply[] = []
  // Each reply is converted when it arrives, which spreads the work over the survey.
  const failed = await readHistories(filter, deps, (each) => {
    gaps.add(each.member, each.reply, each.offset)
    testimonies.push(toTestimony(each))
    if (mayNeedContext) replies.push(each)
  })

  const options = {
    ...range,
    unread: [...absent, ...failed]
      .filter(({ code }) => code !== 'gossip-only')
      .map(({ name, hostId, code }) => {
        return { name, hostId, dc: datacenters.get(hostId) ?? '', isDown: code === 'down' }
      }),
    readUntil: filter.until < clock.wall() ? filter.until : Infinity,
  }
  let merged = mergeTestimonies(testimonies, options)
  const disputed = mayNeedContext ? findDisputedRange(merged, filter) : undefined
  if (disputed !== undefined) {
    const members = peers.filter(({ hostId }) => failed.every((it) => it.hostId !== hostId))
    const everyone = { ...disputed, topics: CONTEXT_TOPICS, subjects: [], mentions: [] }
    const context: Reply[] = []
    await readHistories(everyone, { ...deps, members }, (each) => context.push(each))
    merged = mergeTestimonies(addContext(replies, context, disputed).map(toTestimony), options)
  }
  const { items, incidents, besides } =
    query.node === undefined ? merged : selectNodeHistory(merged, filter)
  if (!isKnown && items.length === 0)
    return errorResponse(
      404,
      'node.unknown',
      `Unknown node ${query.node}, and no history of that time names it.`,
      msg`List the nodes with ${command('status')} or GET /v1/status.`,
    )
  const listed = limitItems(items, MAX_ITEMS)
  const told = limitItems(
    incidents.map((it) => ({
      event: `incident.${it.kind}`,
      millis: it.end - it.start,
      incident: it,
    })),
    MAX_ITEMS,
  )
  const lacking = gaps.toJson(
    [...absent, ...failed],
    [...listed.omittedKinds, ...told.omittedKinds],
  )
  return {
    since: formatIsoTime(since),
    until: formatIsoTime(until),
    agents: testimonies.length,
    // Without the starts and stops, no cause could be told.
    ...(query.only === undefined && {
      incidents: told.items.map(({ incident }) => toIncidentJson(incident)),
      besides: besides.map((each) =>
        toBesidesJson(each, (kind, id) => isCountCut(lacking, kind, id)),
      ),
    }),
    items: listed.items.map(toItemJson),
    ...lacking,
  }
}

function lookAround({ since, until }: Pick<HistoryFilter, 'since' | 'until'>) {
  return { since: Math.max(0, since - LOOK_AROUND_MS), until: until + LOOK_AROUND_MS }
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
