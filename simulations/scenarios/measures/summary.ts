/**
 * The measures of one run: a flat record whose keys include the unit and are the same for every
 * scenario.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { toMicros } from '../../engine/clock.ts'
import { findSparsePair, LastingCuts } from '../../engine/lasting-cuts.ts'
import { findLastingLoss, getFaultPhaseEnd, type Scenario } from '../../engine/scenario.ts'
import { sortAscending, mean, maximum, quantile } from '../../engine/statistics.ts'
import { UPDATE_NAMES } from './declarations.ts'
import type { RunRecording } from './recorder.ts'
import type { Propagation, UpdateKind } from './propagation.ts'

/** A measure is absent if the run had nothing to measure. A time is null if it was never reached. */
export type Summary = Readonly<Record<string, number | null>>

/** The prefix of the measures for each kind of update. */
export const MEASURE_BY_UPDATE = (
  ['fall', 'departure', 'arrival', 'fact', 'partition', 'deadHost'] as const
).map((kind) => [kind, UPDATE_NAMES[kind].prefix] as const)

/** Half a tick of the virtual clock. Adding a delay to a time can be off by less than this. */
const TIME_RESOLUTION_MS: Millis = 0.0005

/**
 * @param gossipPeriod the length of a round
 * @param skippedMs the idle time that was not simulated
 */
export function summarizeRun(
  recorded: RunRecording,
  scenario: Scenario,
  gossipPeriod: Millis,
  skippedMs: Millis = 0,
): Summary {
  const settled = scenario.settled === true
  const { alarms, traffic } = recorded
  return {
    ...Object.fromEntries(
      MEASURE_BY_UPDATE.flatMap(([kind, name]) =>
        Object.entries(summarizePropagation(recorded, kind, name)),
      ),
    ),
    ...countRoundsAndHops(recorded, gossipPeriod),
    ...computeUpdateCost(recorded),
    ...(settled
      ? {}
      : {
          wholeMs: toTime(recorded.formedAt),
          wholeCoverage: 100 * recorded.formedFraction,
        }),
    agreedMs: toTime(computeConvergenceTime(recorded, scenario)),
    falseAlarms: alarms.falseAlarms,
    falseAlarmsAtHealthy: alarms.falseAlarmsAtHealthy,
    troubledCalledDown: alarms.impairedMarkedDown,
    suspicions: alarms.suspicions,
    refutations: alarms.refutations,
    viewSizes: recorded.viewSizes,
    mostTables: recorded.mostTables,
    steadyBytesPerSecond: quantile(sortAscending(traffic.map((w) => w.mean)), 0.5),
    bytesPerSecond: mean(traffic.map((window) => window.mean)),
    mostBytesPerSecond: maximum(traffic.map((window) => window.most)),
    totalMessages: recorded.totalCost.messages,
    totalBytes: recorded.totalCost.bytes,
    simulatedMs: toTime(recorded.until - skippedMs),
    ...(scenario.workload && skippedMs === 0 && computeWorkloadCost(recorded, scenario.workload)),
  }
}

/**
 * Summarizes the delays of all updates of one kind. `First` is the median, over the updates, of the
 * first receiver's delay. A node that never got an update counts as infinitely late.
 */
function summarizePropagation(recorded: RunRecording, kind: UpdateKind, name: string): Summary {
  const updates = recorded.propagations.filter(
    (each) => each.kind === kind && each.audience + each.superseded > 0,
  )
  if (updates.length === 0) return {}
  const firstDelays = sortAscending(updates.map(({ delays }) => delays[0] ?? Infinity))
  const allDelays = sortAscending(updates.flatMap(listAllDelays))
  const received = allDelays.filter(Number.isFinite).length
  return {
    [`${name}FirstMs`]: toTime(quantile(firstDelays, 0.5)),
    [`${name}MedianMs`]: toTime(quantile(allDelays, 0.5)),
    [`${name}P99Ms`]: toTime(quantile(allDelays, 0.99)),
    [`${name}LastMs`]: toTime(quantile(allDelays, 1)),
    [`${name}Missed`]: updates.reduce((sum, { audience }) => sum + audience, 0) - received,
    [`${name}Coverage`]: (100 * received) / allDelays.length,
  }
}

/** The delay of every node that should have received the update. */
function listAllDelays({ delays, audience, superseded }: Propagation): Millis[] {
  return Array.from({ length: audience + superseded }, (_, i) => delays[i] ?? Infinity)
}

/**
 * Counts the rounds and hops of the slowest metadata update. The first round begins when the update
 * is published.
 */
function countRoundsAndHops({ propagations }: RunRecording, gossipPeriod: Millis): Summary {
  const updates = propagations.filter(({ kind }) => kind === 'fact')
  const slowest = maximum(updates.flatMap(listAllDelays))
  if (slowest === null) return {}
  const hops = maximum(updates.map((update) => update.hops))
  return {
    factRounds: slowest === Infinity ? null : Math.floor(slowest / gossipPeriod) + 1,
    factHops: hops === 0 ? null : hops,
  }
}

/** The cost of a metadata update for each node that takes part, the publisher included. */
function computeUpdateCost({ propagations, updateCost }: RunRecording): Summary {
  const updates = propagations.filter(({ kind, audience }) => kind === 'fact' && audience > 0)
  if (updates.length === 0) return {}
  const participants = updates.reduce((sum, { audience }) => sum + audience + 1, 0)
  return {
    factMessages: updateCost.messages / participants,
    factBytes: updateCost.bytes / participants,
  }
}

/** The traffic of a running node during the part of the workload that the run has reached. */
function computeWorkloadCost(
  { nodes, downtimes, until, workloadBytes }: RunRecording,
  workload: NonNullable<Scenario['workload']>,
): Summary {
  const overlap = (from: Millis, to: Millis | null): Millis =>
    Math.max(0, Math.min(to ?? until, workload.to) - Math.max(from, workload.from))
  const downMs = downtimes.reduce((sum, { from, to }) => sum + overlap(from, to), 0)
  const runningMs = nodes.length * overlap(0, until) - downMs
  return runningMs > 0 ? { workloadBytesPerSecond: (1000 * workloadBytes) / runningMs } : {}
}

/**
 * The time from the last step until all nodes had all updates and equal tables; null if they never
 * did. The tables must stay equal, as far as the links allow: under lasting loss, new suspicions arise
 * for ever, and the last of them would only measure the length of the run. Nodes that the links keep apart
 * or leave without a common neighbour are equal only until they notice, which is no convergence.
 */
function computeConvergenceTime(
  { agreements, propagations, until }: RunRecording,
  scenario: Scenario,
): Millis | null {
  const faultsEndAt = getFaultPhaseEnd(scenario)
  if (until < faultsEndAt || propagations.some(({ delays, audience }) => delays.length < audience))
    return null
  const informedAt = propagations.reduce(
    (last, { since, delays }) => Math.max(last, since + (delays.at(-1) ?? 0)),
    faultsEndAt,
  )
  const { nodes, links } = scenario
  const isConnected = new LastingCuts(nodes, links).listSides().length === 1
  const mayRelapse = isConnected && findLastingLoss(scenario) > 0 && !findSparsePair(nodes, links)
  const mustLastBeyond = mayRelapse ? informedAt + TIME_RESOLUTION_MS : until
  const agreement = agreements.find(({ to }) => to > mustLastBeyond)
  return agreement === undefined ? null : Math.max(agreement.from, informedAt) - faultsEndAt
}

/** Removes the error of floating point from a time, which is a whole number of microseconds. */
export function toTime(value: Millis | null): Millis | null {
  return value === null || value === Infinity ? null : toMicros(value) / 1000
}
