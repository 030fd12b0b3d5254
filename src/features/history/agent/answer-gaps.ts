/** What an answer of `GET /v1/history` lacks: files that were not read, holes, and what a limit cut. */
import { formatIsoTime } from '../../../agent/events/iso-time.ts'
import type { Millis } from '../../../base/machine.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import type { HistoryResponse } from '../../../client/api/history-schemas.ts'
import type { MemberView } from '../../../gossip/view.ts'
import type { HistoryFilter } from '../core/entry.ts'
import type { HistoryExcerpt } from '../core/excerpt.ts'
import { readGaps } from '../core/gaps.ts'
import { applyLimit } from '../core/limits.ts'
import { describeAbsence, type AbsentMember } from './member-survey.ts'

type OmittedKinds = NonNullable<HistoryResponse['omittedKinds']>

const EVENTS_WITH_LENGTH = new Set(['node.stalled', 'member.refuted'])

export class AnswerGaps {
  private readonly unread: AbsentMember[] = []
  private readonly late: HistoryResponse['late'] = []
  private readonly holes: NonNullable<HistoryResponse['holes']> = []
  private readonly cut: HistoryResponse['cut'] = []
  private readonly range: Pick<HistoryFilter, 'since' | 'until'>

  constructor(range: AnswerGaps['range']) {
    this.range = range
  }

  /** @param offset how far the member's clock is ahead */
  add(
    { name, hostId }: Pick<MemberView, 'name' | 'hostId'>,
    excerpt: Pick<HistoryExcerpt, 'text' | 'begins' | 'cutUntil'>,
    offset: Millis,
  ): void {
    const { since, until } = this.range
    const formatInRange = (time: number): string =>
      formatIsoTime(Math.max(since, Math.min(time - offset, until)))
    const gaps = readGaps(excerpt).filter(
      ({ from, to }) => to - offset >= since && from - offset <= until,
    )
    const { unread, lost = [], cut } = Object.groupBy(gaps, ({ reason }) => reason)
    if (excerpt.begins - offset > since)
      this.late.push({ name, hostId, time: formatIsoTime(excerpt.begins - offset) })
    if (unread !== undefined) this.unread.push(describeAbsence({ name, hostId }, 'unread'))
    for (const { from, to } of lost)
      this.holes.push({ name, hostId, from: formatInRange(from), to: formatInRange(to) })
    if (cut === undefined) return
    const time = formatInRange(cut.reduce((latest, { to }) => Math.max(latest, to), 0))
    const kinds = cut.flatMap(({ topic, longestMs }) => (topic ? [{ kind: topic, longestMs }] : []))
    this.cut.push({ name, hostId, time, ...(kinds.length > 0 && { kinds }) })
  }

  /** @param absent the members that did not answer */
  toJson(absent: readonly AbsentMember[], omittedKinds: OmittedKinds) {
    const lists = {
      missing: sortByName([...absent, ...this.unread]),
      late: sortByName(this.late),
      holes: sortByName(this.holes),
      cut: sortByName(this.cut),
      omittedKinds,
    }
    return {
      complete: Object.values(lists).every((list) => list.length === 0),
      omitted: omittedKinds.reduce((sum, { count }) => sum + count, 0),
      ...lists,
    }
  }
}

/** @param all oldest first */
export function limitItems<T extends { readonly event: string; readonly millis: Millis }>(
  all: readonly T[],
  maxItems: number,
): { items: readonly T[]; omittedKinds: OmittedKinds } {
  if (all.length <= maxItems) return { items: all, omittedKinds: [] }
  const kinds = [...Map.groupBy(all, ({ event }) => event)].map(([event, entries]) => ({
    event,
    entries,
    getLength:
      EVENTS_WITH_LENGTH.has(event) || event.startsWith('incident.')
        ? ({ millis }: T) => millis
        : undefined,
  }))
  const divided = applyLimit(kinds, maxItems, (_: T) => 1)
  const listed = new Set(divided.flatMap(({ kept }) => kept))
  return {
    items: all.filter((item) => listed.has(item)),
    omittedKinds: divided
      .filter(({ dropped }) => dropped.length > 0)
      .map(({ kind: { event, getLength }, dropped }) => ({
        event,
        count: dropped.length,
        longestMs: getLength
          ? dropped.reduce((most, it) => Math.max(most, getLength(it)), 0)
          : null,
      })),
  }
}

function sortByName<T extends { readonly name: string }>(agents: readonly T[]): T[] {
  return agents.toSorted((a, b) => compareNatural(a.name, b.name))
}

/**
 * Whether a node may have had more stalls or suspicions than the answer has. A node records its own
 * stalls, and the others record their suspicions of it.
 */
export function isCountCut(
  history: Pick<HistoryResponse, 'missing' | 'holes' | 'cut'>,
  kind: 'stalls' | 'suspicions',
  hostId: string,
) {
  const { missing, holes = [], cut } = history
  const cutAgents = cut.filter(({ kinds }) => kinds?.some((it) => it.kind === kind) ?? true)
  return [...missing.filter(({ code }) => code === 'unread'), ...holes, ...cutAgents].some(
    (agent) => (agent.hostId === hostId) === (kind === 'stalls'),
  )
}
