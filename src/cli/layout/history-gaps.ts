/** Says what a survey of the agents has not read. */
import { formatCount } from '../../base/quantity.ts'
import type { HistoryResponse } from '../../client/history-schemas.ts'
import { formatNameList } from './names.ts'
import { formatDateTime } from './time.ts'

/** `2026-03-01 08:33:12`, local time. */
export function formatToSecond(time: string): string {
  return formatDateTime(Date.parse(time)).slice(0, -'.000'.length)
}

/** Groups members by reason, as in `n2, n3 (it is down)`. */
export function formatAbsentMembers(members: HistoryResponse['missing']): string {
  return [...Map.groupBy(members, ({ code }) => code).values()]
    .map((group) => {
      const why = group.length > 1 && group[0]?.code === 'silent' ? 'no response' : group[0]?.why
      return `${formatNameList(group.map(({ name }) => name))} (${why})`
    })
    .join('; ')
}

export function describeHistoryGaps({ missing, late, cut, omitted }: HistoryResponse): string[] {
  const describe = (agents: HistoryResponse['late']) => {
    const latest =
      agents
        .map(({ time }) => time)
        .sort()
        .at(-1) ?? ''
    return { names: formatNameList(agents.map(({ name }) => name)), time: formatToSecond(latest) }
  }
  const notes: string[] = []
  if (missing.length > 0) notes.push(`Not read: ${formatAbsentMembers(missing)}.`)
  if (late.length > 0) {
    const { names, time } = describe(late)
    notes.push(`The history of ${names} is complete only from ${time}.`)
  }
  if (cut.length > 0) {
    const { names, time } = describe(cut)
    notes.push(`Too long: ${names} left out entries up to ${time}. Narrow the range to see them.`)
  }
  if (omitted > 0) notes.push(`Too long: left out the first ${formatCount(omitted, 'line')}.`)
  return notes
}
