/** Estimates how much of the member tables a scenario changes, because only unchanged entries are shared. */
import type { Millis } from '../../src/base/machine.ts'
import { exp } from '../../src/base/math.ts'
import { typicalDelay } from '../engine/delay.ts'
import type { Fault } from '../engine/fault.ts'
import type { LinkSelector } from '../engine/link-selection.ts'
import { getFaultDuration, getPlannedEnd, type Scenario } from '../engine/scenario.ts'
import { getExpectedUpdates } from '../scenarios/measures/announce.ts'

/** Fitted to `loss` from 10 to 40 %: the suspicions of a member in each second, if all probes fail. */
const SUSPICION_RATE = 1.3

/** A node that is impaired for this long is suspected. */
const SUSPECTED_AFTER_MS: Millis = 1000
/** Fitted to `stall` and `flipflop`: an impaired node suspects a further member this often. */
const ACCUSATION_INTERVAL_MS: Millis = 15_000
/** A link impairs its node if it has this delay, or this share of lost packets. */
const IMPAIRING_DELAY_MS: Millis = 500
const IMPAIRING_LOSS = 0.5

/** The fraction of all table entries that change because a member stops, starts, publishes or is cut off. */
export function computeChangedFraction(scenario: Scenario): number {
  const changed = listFaults(scenario).flatMap(
    ({ fault }) => getExpectedUpdates(fault)?.nodes ?? [],
  )
  return Math.max(new Set(changed).size / scenario.nodes.length, computeSeparatedFraction(scenario))
}

/** The fraction of all table entries that change repeatedly, because a member returns or is suspected. */
export function computeUnsteadyFraction(scenario: Scenario): number {
  const impairedMs = new Map<string, Millis>()
  const returned = new Set<string>()
  for (const { fault, span } of listFaults(scenario)) {
    for (const name of listImpaired(fault)) impairedMs.set(name, (impairedMs.get(name) ?? 0) + span)
    for (const name of listReturning(fault)) returned.add(name)
  }
  let members = returned.size
  for (const span of impairedMs.values())
    members += Math.min(1, span / SUSPECTED_AFTER_MS) + span / ACCUSATION_INTERVAL_MS
  const byLinks = computeSeparatedFraction(scenario) + computeSuspectedFraction(scenario)
  return Math.min(1, members / scenario.nodes.length + byLinks)
}

/** Returns the faults that begin before the run ends, with the time for which they last in it. */
function listFaults(scenario: Scenario): { fault: Fault; span: Millis }[] {
  const end = getPlannedEnd(scenario)
  return scenario.steps.flatMap(({ at, fault }) =>
    at > end ? [] : { fault, span: Math.min(getFaultDuration(fault), end - at) },
  )
}

function listReturning(fault: Fault): readonly string[] {
  const { kind } = fault
  const isReturn =
    kind === 'restart' || kind === 'rejoin' || kind === 'readdress' || kind === 'swap'
  return isReturn ? fault.nodes : []
}

/** Returns the nodes whose probes or responses a fault holds up. Of a link, that is the smaller end. */
function listImpaired(fault: Fault): readonly string[] {
  const smaller = (from?: readonly string[], to?: readonly string[]): readonly string[] =>
    (from && to && to.length < from.length ? to : (from ?? to)) ?? []
  switch (fault.kind) {
    case 'stall':
    case 'intermittent stall':
      return fault.nodes
    case 'lossy':
      return fault.share >= IMPAIRING_LOSS ? fault.nodes : []
    case 'cut':
    case 'flipflop':
    case 'refuse':
      return smaller(fault.from, fault.to)
    case 'lag':
      return fault.by >= IMPAIRING_DELAY_MS ? smaller(fault.from, fault.to) : []
    case 'link': {
      const { delay, loss = 0 } = fault.link
      const isSlow = delay !== undefined && typicalDelay(delay) >= IMPAIRING_DELAY_MS
      return isSlow || loss >= IMPAIRING_LOSS ? smaller(fault.from, fault.to) : []
    }
    default:
      return []
  }
}

function computeSeparatedFraction(scenario: Scenario): number {
  return listFaults(scenario).reduce((most, { fault }) => {
    if (fault.kind !== 'partition') return most
    const side = (fault.sides[0]?.length ?? 0) / scenario.nodes.length
    return Math.max(most, 2 * side * (1 - side))
  }, 0)
}

/** The fraction of the members that packet loss or a graph makes suspect at some time. */
function computeSuspectedFraction(scenario: Scenario): number {
  const { nodes, links, graph } = scenario
  if (graph !== undefined) return 1
  const sizes = Map.groupBy(nodes, ({ dc }) => dc)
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
    ...listFaults(scenario).flatMap(({ fault, span }) => {
      if (fault.kind === 'link') return countSuspicions(fault, fault.link.loss ?? 0, span)
      return fault.kind === 'lossy' ? countSuspicions({ to: fault.nodes }, fault.share, span) : []
    }),
  ]
  return Math.min(
    1,
    losses.reduce((sum, { share, count }) => sum + share * (1 - exp(-Math.min(count, 20))), 0),
  )
}
