/**
 * Theoretical models of how an update spreads, for comparison with a run. All assume no loss.
 */
import { assert } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import { exp, ln, log10 } from '../../src/base/math.js'
import { createGossipSettings } from '../../src/gossip/settings.js'
import type { Delay } from '../delay.js'
import { FAULT_FREE_LINK } from '../links.js'
import type { Scenario } from '../scenario.js'
import { quantile, sortAscending } from './statistics.js'

export interface EpidemicModel {
  readonly nodes: number
  /** The number of peers to which a node sends an update on receipt, and again in each period. */
  readonly fanout: number
  readonly period: Millis
  /** The total number of times that a node sends an update. */
  readonly sends: number
  /** The mean delay of a message. */
  readonly delay: Millis
}

export interface CoverageSample {
  /** The time since the update. */
  readonly after: Millis
  /** The fraction of the other nodes that have the update, 0..1. */
  readonly share: number
}

/**
 * The expected rounds of synchronous push gossip, in which every informed node sends to `fanout`
 * random others per round: log_(f+1) N + (ln N) / f, up to a constant. Pittel (1987) proves it for
 * f = 1. An update travels at most one hop per round in this model.
 */
export function computePushRounds({
  nodes,
  fanout,
}: Pick<EpidemicModel, 'nodes' | 'fanout'>): number {
  return ln(nodes) / ln(fanout + 1) + ln(nodes) / fanout
}

/** Each step lasts one message delay. This is enough for any cluster. */
const MAX_STEPS = 20_000

/**
 * The Kermack-McKendrick epidemic, in steps of one message delay. Each step multiplies the fraction
 * of nodes without the update by e^-m, where m is the number of messages per node.
 */
export function computeEpidemicCurve({
  nodes,
  fanout,
  period,
  sends,
  delay,
}: EpidemicModel): CoverageSample[] {
  assert(nodes >= 2 && delay > 0, 'an epidemic needs two nodes and some delay')
  const rounds = Math.max(1, Math.floor(sends / fanout))
  const stepsPerPeriod = Math.max(1, Math.round(period / delay))
  const newlyInformed: number[] = [1 / nodes]
  const curve: CoverageSample[] = []
  let susceptible = 1 - 1 / nodes
  for (let step = 1; step < MAX_STEPS && susceptible * nodes > 0.01; step++) {
    let senders = 0
    for (let round = 0; round < rounds; round++) {
      senders += newlyInformed[step - 1 - round * stepsPerPeriod] ?? 0
    }
    const remaining = susceptible * exp(-Math.min(700, fanout * senders))
    newlyInformed.push(susceptible - remaining)
    susceptible = remaining
    curve.push({ after: step * delay, share: 1 - (susceptible * nodes) / (nodes - 1) })
    if (step > (rounds + 1) * stepsPerPeriod && senders === 0) break
  }
  return curve
}

/**
 * The logistic curve of gossip that is sent only once a period, to `fanout` others, as in the
 * documentation of Serf.
 */
export function computeLogisticCurve(
  { nodes, fanout, period }: EpidemicModel,
  points = 120,
): CoverageSample[] {
  const rate = fanout / period
  const length = (period / fanout) * 4 * Math.max(1, nodes.toString(2).length)
  return Array.from({ length: points }, (_, i) => {
    const after = ((i + 1) / points) * length
    const decay = exp(-Math.min(700, rate * after))
    return { after, share: 1 / (1 + (nodes - 1) * decay) }
  })
}

/** Derives the parameters of the models from a scenario's size, settings and links. */
export function createEpidemicModel({ nodes, links, settings }: Scenario): EpidemicModel {
  const { profile, ...changed } = settings
  const { gossipFanout, gossipPeriod, retransmits } = createGossipSettings(profile, changed)
  const delays = links.map(({ link }) => typicalDelay(link.delay ?? FAULT_FREE_LINK.delay))
  const meanDelay = delays.reduce((sum, each) => sum + each, 0) / Math.max(1, delays.length)
  return {
    nodes: Math.max(2, nodes.length),
    fanout: gossipFanout,
    period: gossipPeriod,
    sends: retransmits * Math.ceil(log10(nodes.length + 1)),
    delay: Math.max(typicalDelay(FAULT_FREE_LINK.delay), meanDelay),
  }
}

/** The mean of a delay, or its median if that is what the distribution provides. */
function typicalDelay(delay: Delay): number {
  switch (delay.kind) {
    case 'constant':
      return delay.of
    case 'uniform':
      return (delay.from + delay.to) / 2
    case 'exponential':
      return delay.from + delay.mean
    case 'lognormal':
      return delay.median
    case 'samples':
      return quantile(sortAscending(delay.of), 0.5) ?? 0
  }
}
