/** The output of `murmur convergence`: when each member got the probes, and who did not or differs. */
import { at } from '../../../base/assert.ts'
import { command, msg, renderMessage } from '../../../base/text/message.ts'
import { formatCount } from '../../../base/text/quantity.ts'
import { formatAbsentMembers } from '../../../cli/layout/history-gaps.ts'
import { formatNameList } from '../../../cli/layout/names.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatMillis } from '../../../cli/layout/time.ts'
import type { ConvergenceResponse } from '../../../client/api/history-schemas.ts'
import { lacksMajority } from '../core/agreement.ts'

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
  if (all.length === 0) {
    const verdict = probes.some(({ converged }) => converged === false)
      ? describeVerdict(probes)
      : []
    return [`${last.origin} could measure no other member.`, ...notes, ...verdict]
  }
  const byMember = [...Map.groupBy(all, ({ hostId }) => hostId).values()]
    .map(sortByTime)
    .sort((a, b) => compareTimes(getMedian(a), getMedian(b)))
  const isRepeated = probes.length > 1
  const table = formatTable([
    ['Node', 'Datacenter', ...(isRepeated ? ['Median', 'Slowest'] : ['Arrived']), 'Uncertainty'],
    ...byMember.map((sorted) => {
      const median = getMedian(sorted)
      const { name, dc, uncertainty } = median
      const slowest = isRepeated ? [formatArrival(at(sorted, sorted.length - 1))] : []
      const error = uncertainty === null ? '' : `±${formatMillis(uncertainty)}`
      return [name, dc, formatArrival(median), ...slowest, error]
    }),
  ])
  const sent = `${formatCount(probes.length, 'probe')} from ${last.origin}`
  return [
    ...table,
    '',
    `${sent} to ${formatCount(byMember.length, 'member')}: ${describeSpread(all)}.`,
    ...notes,
    ...describeProblems(probes),
    ...describeVerdict(probes),
  ]
}

/** The count is that of the probe in which the fewest agreed. An agent of 0.14.0 sends none. */
function describeVerdict(probes: readonly ConvergenceResponse[]): string[] {
  const failed = probes.filter(({ converged }) => converged === false)
  const candidates = failed.length > 0 ? failed : probes
  const worst = candidates.reduce((a, b) => ((b.agreeing ?? 0) < (a.agreeing ?? 0) ? b : a))
  const { agreeing = 0, total = 0, epoch } = worst
  const isPartial = total > 0 && (agreeing < total || probes.some((it) => it.unmeasured.length > 0))
  const among = `among ${agreeing} of ${formatCount(total, epoch === null ? 'agent' : 'ring member')}`
  const same = `they have the same members${epoch === null ? '' : ' and the same ring'}`
  if (failed.length === 0) return [`Converged${isPartial ? ` ${among}` : ''}: ${same}.`]
  const majority = lacksMajority({ agreeing, total }) ? ', which is no majority' : ''
  const why = isPartial ? `: there is agreement ${among}${majority}` : ''
  return [renderMessage(msg`Not converged${why}. Run ${command('doctor')}.`)]
}

function describeSpread(members: readonly Measurement[]): string {
  const sorted = sortByTime(members)
  const slowest = at(sorted, sorted.length - 1)
  return `median ${formatArrival(getMedian(sorted))}, slowest ${formatArrival(slowest)} (${slowest.name})`
}

function describeProblems(probes: readonly ConvergenceResponse[]): string[] {
  const problems = probes.flatMap(({ origin, epoch, memberCount, members }) =>
    members.flatMap((member) => {
      const { name, millis, why, differs } = member
      const labels = [
        why !== undefined && 'Up, but could not be asked',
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

function formatArrival({ millis, why }: Measurement): string {
  if (millis !== null) return formatMillis(millis)
  return why === undefined ? 'never' : 'unknown'
}

const compareTimes = (a: Measurement, b: Measurement): number =>
  (a.millis ?? Number.MAX_VALUE) - (b.millis ?? Number.MAX_VALUE)

const sortByTime = (members: readonly Measurement[]): Measurement[] =>
  members.toSorted(compareTimes)

const getMedian = (sorted: readonly Measurement[]): Measurement =>
  at(sorted, Math.ceil(sorted.length / 2) - 1)
