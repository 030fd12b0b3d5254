/**
 * Draws the nodes and steps of a gossip scenario with long spans. While some nodes are away, the
 * others publish metadata, and one may leave.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { protocolSettings } from '../../../../src/gossip/protocol-settings.ts'
import type { Fault, FaultStep } from '../../../engine/fault.ts'
import type { PlannedNode, Scenario } from '../../../engine/scenario.ts'
import { drawLongSpans, listEndFaults, listStartFaults } from '../../long-spans.ts'

const CLUSTER_SIZES = [2, 3, 3, 4, 5, 6]
/** The nodes have formed a cluster by then. */
const FIRST_SPAN_AT: Millis = 20_000
/** The time between two spans. After the shortest, the nodes have not recovered yet. */
const GAPS: readonly Millis[] = [500, 10_000, 60_000]
/** The time after the last span by which the nodes have found each other again. */
const FINAL_DEATH_DELAY_MS: Millis = 60_000

type LongSpanPlan = Pick<Scenario, 'nodes' | 'settings' | 'steps' | 'faultPhase' | 'skipsIdleTime'>

/** @param settings half of the plans replace their short `minTombstoneAge` by the default */
export function planLongSpans(random: Random, settings: Scenario['settings']): LongSpanPlan {
  const nodes = drawNodes(random)
  const names = nodes.map(({ name }) => name)
  // The last node is no seed in a cluster of this size, so the others can do without it.
  const departing = names.length > 4 && random.int(2) === 0 ? names.pop() : undefined
  const steps: FaultStep[] = []
  let at = FIRST_SPAN_AT
  let end = at
  for (const [index, longSpan] of drawLongSpans(random, names).entries()) {
    const awake = names.filter(
      (name) => longSpan.kind !== 'stall' || !longSpan.nodes.includes(name),
    )
    const news = random
      .sample(awake, Math.min(1, awake.length))
      .map((node): Fault => ({ kind: 'publish', node, key: 'a', value: `${at}` }))
    if (index === 0 && departing !== undefined) news.push({ kind: 'leave', nodes: [departing] })
    const newsAt = at + random.int(longSpan.span)
    end = at + longSpan.span
    steps.push(
      ...listStartFaults(longSpan).map((fault) => ({ at, fault })),
      ...news.map((fault) => ({ at: newsAt, fault })),
      ...listEndFaults(longSpan).map((fault) => ({ at: end, fault })),
    )
    at = end + random.pick(GAPS)
  }
  // The time bounds then show whether the spans have slowed the detection of a death.
  if (random.int(2) === 0) {
    const fault = { kind: random.pick(['crash', 'outage'] as const), nodes: [random.pick(names)] }
    steps.push({ at: end + FINAL_DEATH_DELAY_MS, fault })
  }
  const withDefaultTombstoneAge = {
    ...settings,
    minTombstoneAge: protocolSettings.minTombstoneAge.default,
  }
  return {
    nodes,
    settings: random.pick([settings, withDefaultTombstoneAge]),
    steps,
    faultPhase: end + 1000,
    skipsIdleTime: true,
  }
}

function drawNodes(random: Random): PlannedNode[] {
  const datacenters = random.pick([1, 1, 2])
  const hasGossipOnlyMembers = random.int(3) === 0
  return Array.from({ length: random.pick(CLUSTER_SIZES) }, (_, index) => ({
    name: `n${index + 1}`,
    dc: `dc${1 + (index % datacenters)}`,
    rack: 'rack1',
    startAt: random.int(500),
    ...(hasGossipOnlyMembers && random.int(2) === 0 && { gossipOnly: true }),
  }))
}
