/** The output of `murmur convergence`: when each member got the probes, and who did not or differs. */
import { at } from '../../../base/assert.ts'
import { command, msg, renderMessage } from '../../../base/text/message.ts'
import { formatCount } from '../../../base/text/quantity.ts'
import { formatAbsentMembers } from '../../../cli/layout/history-gaps.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatMillis } from '../../../cli/layout/time.ts'
import type { ConvergenceResponse } from '../../../client/api/history-schemas.ts'

type Measurement = ConvergenceResponse['members'][number]

export function formatProbeLine({ members }: ConvergenceResponse): string {
  return members.length === 0 ? 'no member measured' : describeSpread(members)
}

/** @param probes at least one */
export function formatConvergence(probes: readonly ConvergenceResponse[]): string[] {
  const last = at(probes, probes.length - 1)
  const all = probes.flatMap(({ members }) => members)
  const unmeasured = new Map(probes.flatMap((it) => it.unmeasured).map((it) => [it.hostId, it]))
  const measured = new Set(all.map(({ hostId }) => hostId))
  const notes = [
    ...Map.groupBy(unmeasured.values(), ({ hostId }) =>
      measured.has(hostId) ? 'Unmeasured in some probes' : 'Unmeasured',
    ),
  ].map(([label, members]) => `${label}: ${formatAbsentMembers(members)}.`)
  if (all.length === 0) return [`${last.origin} has no other member to measure.`, ...notes]
  const byMember = [...Map.groupBy(all, ({ hostId }) => hostId).values()]
    .map(sortByTime)
    .sort((a, b) => compareTimes(getMedian(a), getMedian(b)))
  const isRepeated = probes.length > 1
  const table = formatTable([
    ['Node', 'Datacenter', ...(isRepeated ? ['Median', 'Slowest'] : ['Arrived']), 'Uncertainty'],
    ...byMember.map((sorted) => {
      const { name, dc, millis, uncertainty } = getMedian(sorted)
      const slowest = isRepeated ? [formatArrival(at(sorted, sorted.length - 1).millis)] : []
      const error = uncertainty === null ? '' : `±${formatMillis(uncertainty)}`
      return [name, dc, formatArrival(millis), ...slowest, error]
    }),
  ])
  const problems = describeProblems(probes)
  const sent = `${formatCount(probes.length, 'probe')} from ${last.origin}`
  return [
    ...table,
    '',
    `${sent} to ${formatCount(byMember.length, 'member')}: ${describeSpread(all)}.`,
    ...notes,
    ...(problems.length === 0
      ? [`Converged: they have the same members${last.epoch === null ? '' : ' and the same ring'}.`]
      : [...problems, renderMessage(msg`Not converged. Run ${command('doctor')}.`)]),
  ]
}

function describeSpread(members: readonly Measurement[]): string {
  const sorted = sortByTime(members)
  const { name, millis } = at(sorted, sorted.length - 1)
  return `median ${formatArrival(getMedian(sorted).millis)}, slowest ${formatArrival(millis)} (${name})`
}

function describeProblems(probes: readonly ConvergenceResponse[]): string[] {
  const problems = probes.flatMap(({ origin, epoch, memberCount, members }) =>
    members.flatMap((member) => {
      const { name, millis, why, differs } = member
      const labels = [
        why !== undefined && 'Up, but sent no report',
        why === undefined && millis === null && 'Never got the probe',
        differs.includes('members') &&
          `Other members (${member.members} running; ${origin} has ${memberCount})`,
        differs.includes('ring') &&
          `Another ring (epoch ${member.epoch ?? 'none'}; ${origin} has ${epoch})`,
      ]
      return labels.filter((label) => label !== false).map((label) => ({ label, name }))
    }),
  )
  return [...Map.groupBy(problems, ({ label }) => label)].map(
    ([label, group]) => `${label}: ${formatNameList([...new Set(group.map(({ name }) => name))])}.`,
  )
}

const formatArrival = (millis: number | null): string =>
  millis === null ? 'never' : formatMillis(millis)

const compareTimes = (a: Measurement, b: Measurement): number =>
  (a.millis ?? Number.MAX_VALUE) - (b.millis ?? Number.MAX_VALUE)

const sortByTime = (members: readonly Measurement[]): Measurement[] =>
  members.toSorted(compareTimes)

const getMedian = (sorted: readonly Measurement[]): Measurement =>
  at(sorted, Math.ceil(sorted.length / 2) - 1)
