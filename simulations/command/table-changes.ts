/** Estimates how much of the member tables a scenario changes, because only unchanged entries are shared. */
import { groupBy } from '../../src/base/group-by.js'
import type { Millis } from '../../src/base/machine.js'
import { exp } from '../../src/base/math.js'
import type { LinkSelector } from '../engine/link-selection.js'
import { getFaultDuration, getPlannedEnd, type Scenario } from '../engine/scenario.js'
import { getExpectedUpdates } from '../scenarios/measures/announce.js'

/** Fitted to `loss` from 10 to 40 %: the suspicions of a member in each second, if all probes fail. */
const SUSPICION_RATE = 1.3

/** The fraction of all table entries whose state the scenario's faults change. */
export function computeChangedFraction({ nodes, steps }: Scenario): number {
  const stopped = new Set<string>()
  let separated = 0
  for (const { fault } of steps) {
    const updates = getExpectedUpdates(fault)
    if (updates?.kind === 'fall' || updates?.kind === 'departure')
      for (const name of updates.nodes) stopped.add(name)
    if (fault.kind !== 'partition') continue
    const side = (fault.sides[0]?.length ?? 0) / nodes.length
    separated = Math.max(separated, 2 * side * (1 - side))
  }
  return Math.max(stopped.size / nodes.length, separated)
}

/** The fraction of the members that packet loss or a graph makes suspect at some time. */
export function computeSuspectedFraction(scenario: Scenario): number {
  const { nodes, links, steps, graph } = scenario
  if (graph !== undefined) return 1
  const sizes = groupBy(nodes, ({ dc }) => dc)
  const toShare = (list: readonly unknown[] = nodes): number => list.length / nodes.length
  /** The expected suspicions of a member. A probe must fail directly and through three others. */
  const countSuspicions = ({ between, from, to }: LinkSelector, loss: number, span: Millis) => {
    const [one = 1, other = 1] = between?.map((dc) => toShare(sizes.get(dc) ?? [])) ?? []
    const share = Math.min(1, (between ? 2 : 1) * one * other * toShare(from) * toShare(to))
    const passes = (1 - loss) * (1 - loss)
    const failsIndirectly = 1 - passes * passes
    const fails = (1 - passes) * failsIndirectly * failsIndirectly * failsIndirectly
    return { share, count: (SUSPICION_RATE * fails * fails * span) / 1000 }
  }
  const end = getPlannedEnd(scenario)
  const losses = [
    ...links.map((each) => countSuspicions(each, each.link.loss ?? 0, end)),
    ...steps.flatMap(({ at, fault }) => {
      const span = Math.max(0, Math.min(getFaultDuration(fault), end - at))
      if (fault.kind === 'link') return countSuspicions(fault, fault.link.loss ?? 0, span)
      return fault.kind === 'lossy' ? countSuspicions({ to: fault.nodes }, fault.share, span) : []
    }),
  ]
  return Math.min(
    1,
    losses.reduce((sum, { share, count }) => sum + share * (1 - exp(-Math.min(count, 20))), 0),
  )
}
