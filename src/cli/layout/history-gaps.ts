/** Says what a survey of the agents has not read. */
import { at } from '../../base/assert.ts'
import { formatCount } from '../../base/text/quantity.ts'
import type { HistoryResponse } from '../../client/api/history-schemas.ts'
import { formatNameList } from './names.ts'
import { formatDateTime } from './time.ts'

/** `2026-03-01 08:33:12`, local time. */
export function formatToSecond(time: string): string {
  return formatDateTime(Date.parse(time)).slice(0, -'.000'.length)
}

/** Groups members by reason, as in `n2, n3 (down)`. */
export function formatAbsentMembers(members: HistoryResponse['missing']): string {
  return [...Map.groupBy(members, ({ code }) => code).values()]
    .map((group) => {
      const why = group.length > 1 && group[0]?.code === 'silent' ? 'no response' : group[0]?.why
      return `${listNames(group)} (${why})`
    })
    .join('; ')
}

export function describeHistoryGaps({ missing, late, cut, omitted }: HistoryResponse): string[] {
  const notes: string[] = []
  if (missing.length > 0) notes.push(`Not read: ${formatAbsentMembers(missing)}.`)
  if (late.length > 0) notes.push(describeLateStarts(late))
  if (cut.length > 0) {
    const time = formatToSecond(at(sortByTime(cut), cut.length - 1).time)
    notes.push(
      `Too long: ${listNames(cut)} left out entries up to ${time}. Narrow the range to see them.`,
    )
  }
  if (omitted > 0) notes.push(`Too long: left out the first ${formatCount(omitted, 'line')}.`)
  return notes
}

function listNames(agents: readonly { readonly name: string }[]): string {
  return formatNameList(agents.map(({ name }) => name))
}

function sortByTime(agents: HistoryResponse['late']): HistoryResponse['late'] {
  return agents.toSorted((a, b) => Date.parse(a.time) - Date.parse(b.time))
}

function describeLateStarts(agents: HistoryResponse['late']): string {
  const sorted = sortByTime(agents)
  const first = at(sorted, 0)
  const last = at(sorted, sorted.length - 1)
  const from = formatToSecond(first.time)
  const to = formatToSecond(last.time)
  const start = `The history of ${listNames(agents)} does not go back that far`
  return from === to
    ? `${start}: it begins at ${from}.`
    : `${start}: the longest begins at ${from} (${first.name}), and the shortest at ${to} (${last.name}).`
}
