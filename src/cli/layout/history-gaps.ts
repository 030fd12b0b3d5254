/** Says what a survey of the agents has not read. */
import { at } from '../../base/assert.ts'
import { formatCount } from '../../base/text/quantity.ts'
import type { HistoryResponse } from '../../client/api/history-schemas.ts'
import { formatNameList } from './names.ts'
import { formatZonedTime, formatRange } from './time-labels.ts'
import { formatElapsed } from './time.ts'

type Gaps = Pick<HistoryResponse, 'missing' | 'late' | 'holes' | 'cut' | 'omitted' | 'omittedKinds'>

/** Groups members by reason, as in `n2, n3 (down)`. */
export function formatAbsentMembers(members: HistoryResponse['missing']): string {
  return [...Map.groupBy(members, ({ code }) => code).values()]
    .map((group) => {
      const why = group.length > 1 && group[0]?.code === 'silent' ? 'no response' : group[0]?.why
      return `${listNames(group)} (${why})`
    })
    .join('; ')
}

export function describeHistoryGaps(history: Gaps): string[] {
  const { missing, late, holes = [], cut, omitted } = history
  const notes: string[] = []
  if (missing.length > 0) notes.push(`Not read: ${formatAbsentMembers(missing)}.`)
  if (late.length > 0) notes.push(describeLateStarts(late))
  if (holes.length > 0)
    notes.push(
      `Lost: ${listNames(holes)} could not write some entries, or found them corrupt, from ${formatExtent(holes)}.`,
    )
  if (cut.length > 0) notes.push(describeCuts(cut))
  if (omitted > 0) notes.push(describeOmissions(history))
  return notes
}

/** Says that a range has no entries, without claiming more than was read. */
export function describeEmptyHistory(history: Gaps): string {
  const { missing, holes = [], cut } = history
  return missing.length + holes.length + cut.length === 0
    ? 'Nothing was recorded.'
    : 'Nothing is in the entries that could be read, but the answer is incomplete.'
}

/** @param gaps the `historyGaps` of an explanation */
export function describeOutageGaps(
  gaps: readonly { readonly reason: string; readonly from: string; readonly to: string }[] = [],
): string[] {
  return [...Map.groupBy(gaps, ({ reason }) => reason)].map(([reason, group]) => {
    if (reason === 'unread') return 'Not read: the agent could not read its history in time. Retry.'
    if (reason === 'cut') return `Too long: left out some up to ${formatZonedTime(getEnd(group))}.`
    return `Lost: the history lacks entries from ${formatExtent(group)}.`
  })
}

function describeCuts(cut: Gaps['cut']): string {
  const time = formatZonedTime(at(sortByTime(cut), cut.length - 1).time)
  const all = cut.flatMap(({ kinds = [{ kind: '', longestMs: null }] }) => kinds)
  const kinds = [
    ...Map.groupBy(all, ({ kind, longestMs }) => (longestMs === null ? '' : kind)),
  ].map(([kind, group]) => {
    const longest = group.reduce((most, { longestMs }) => Math.max(most, longestMs ?? 0), 0)
    return kind === '' ? 'entries' : `${kind} of up to ${formatElapsed(longest)}`
  })
  return `Too long: ${listNames(cut)} left out ${kinds.join(' and ')}, until ${time}. A narrower range may have them.`
}

function describeOmissions({ omitted, omittedKinds = [] }: Gaps): string {
  const kinds = omittedKinds.map(({ event, longestMs }) =>
    longestMs === null ? `the oldest ${event}` : `${event} of up to ${formatElapsed(longestMs)}`,
  )
  return `Too long: the list of entries lacks ${formatCount(omitted, 'line')} (${kinds.join(', ') || 'the oldest'}).`
}

/** ISO times in UTC sort as text. */
function getEnd(gaps: readonly { readonly to: string }[]): string {
  return gaps.map(({ to }) => to).reduce((a, b) => (a > b ? a : b))
}

function formatExtent(gaps: readonly { readonly from: string; readonly to: string }[]): string {
  const start = gaps.map(({ from }) => from).reduce((a, b) => (a < b ? a : b))
  return formatRange(start, getEnd(gaps))
}

function listNames(agents: readonly { readonly name: string }[]): string {
  return formatNameList([...new Set(agents.map(({ name }) => name))])
}

function sortByTime(agents: HistoryResponse['late']): HistoryResponse['late'] {
  return agents.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time))
}

function describeLateStarts(agents: HistoryResponse['late']): string {
  const sorted = sortByTime(agents)
  const first = at(sorted, 0)
  const last = at(sorted, sorted.length - 1)
  const from = formatZonedTime(first.time)
  const to = formatZonedTime(last.time)
  const start = `The history of ${listNames(agents)} does not go back that far`
  return from === to
    ? `${start}: it begins at ${from}.`
    : `${start}: that of ${first.name} is the longest, from ${from}, and that of ${last.name} the shortest, from ${to}.`
}
