/**
 * Runs a gossip situation, and computes its measures from the nodes' events. The simulator's own
 * measures and checks are not used, because their definitions differ between builds.
 */
import { parseGossipScenario } from '../../simulations/command/gossip-file.ts'
import { GossipRun } from '../../simulations/scenarios/run.ts'
import type { Millis } from '../../src/base/machine.ts'
import type { Expectation, GossipSituation, Measures } from './situation.ts'

/** What an observer reports about a member. */
export interface Observation {
  readonly at: Millis
  readonly kind: 'member.up' | 'member.down' | 'member.facts'
  readonly observer: string
  readonly member: string
}

const AWAITED_KIND = {
  detection: 'member.down',
  update: 'member.facts',
  healing: 'member.up',
} as const

/** @throws {Error} if the build does not accept the scenario */
export function measureGossip(situation: GossipSituation, seed: number): Measures {
  const parsed = parseGossipScenario(situation.scenario, situation.title)
  if (parsed.kind !== 'scenario') throw new Error(JSON.stringify(parsed.problems))
  const run = new GossipRun(parsed.buildScenario(seed), seed, { checked: false })
  const { world } = run
  const observations: Observation[] = []
  world.onEvent = ({ at, by, event }) => {
    if (event.kind === 'member.up' || event.kind === 'member.down' || event.kind === 'member.facts')
      observations.push({ at, kind: event.kind, observer: by, member: event.member.name })
  }
  while (run.step(Infinity)) continue
  const bytes = world.hosts.reduce((sum, { bytesSent }) => sum + bytesSent, 0)
  return {
    ...summarizeObservations(situation, observations),
    bytesPerSecond: bytes / world.hosts.length / (world.now / 1000),
  }
}

/** @param observations in chronological order */
export function summarizeObservations(
  {
    expectations,
    impaired,
    stopped = [],
  }: Pick<GossipSituation, 'expectations' | 'impaired' | 'stopped'>,
  observations: readonly Observation[],
): Measures {
  const measures: Measures = {}
  const byPair = new Map<string, Observation[]>()
  for (const each of observations) {
    const pair = `${each.observer} ${each.member}`
    byPair.set(pair, [...(byPair.get(pair) ?? []), each])
  }
  for (const expectation of expectations) {
    const delays = expectation.groups
      .flatMap(({ observers, members }) =>
        observers.flatMap((observer) => members.map((member) => `${observer} ${member}`)),
      )
      .map((pair) => findDelay(expectation, byPair.get(pair) ?? []))
      .sort((a, b) => a - b)
    measures[`${expectation.name}MedianMs`] = finiteOrNull(delays[(delays.length - 1) >> 1])
    measures[`${expectation.name}LastMs`] = finiteOrNull(delays.at(-1))
  }
  const alarms = observations.filter(
    (each) =>
      each.kind === 'member.down' &&
      !stopped.includes(each.member) &&
      !isUnreachable(expectations, each),
  )
  const impairedMarkedDown = alarms.filter(({ member }) => impaired.includes(member)).length
  return { ...measures, healthyMarkedDown: alarms.length - impairedMarkedDown, impairedMarkedDown }
}

/**
 * @param history what one observer has reported about one member
 * @returns 0 if the member already had the awaited status, and Infinity if it never got it
 */
function findDelay({ name, since }: Expectation, history: readonly Observation[]): Millis {
  const awaited = AWAITED_KIND[name]
  const status = history.findLast(({ at, kind }) => at < since && kind !== 'member.facts')
  if ((status?.kind ?? 'member.up') === awaited) return 0
  return (history.find(({ at, kind }) => at >= since && kind === awaited)?.at ?? Infinity) - since
}

/** A member is unreachable from the time at which it should be detected until it heals. */
function isUnreachable(
  expectations: readonly Expectation[],
  { at, observer, member }: Observation,
): boolean {
  const latest = expectations.findLast(
    ({ since, groups }) =>
      since <= at &&
      groups.some((group) => group.observers.includes(observer) && group.members.includes(member)),
  )
  return latest?.name === 'detection'
}

function finiteOrNull(value: number | undefined): number | null {
  return value === undefined || value === Infinity ? null : value
}
