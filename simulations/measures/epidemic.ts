/**
 * Two theoretical models of how an update spreads, for comparison with a run. Both use fractions of
 * the nodes and assume no loss.
 */
import { assert } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import { exp } from '../../src/base/math.js'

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
  readonly after: Millis
  /** The fraction of the other nodes that have the update, 0..1. */
  readonly share: number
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
  const everySteps = Math.max(1, Math.round(period / delay))
  const learned: number[] = [1 / nodes]
  const curve: CoverageSample[] = []
  let susceptible = 1 - 1 / nodes
  for (let step = 1; step < MAX_STEPS && susceptible * nodes > 0.01; step++) {
    let senders = 0
    for (let round = 0; round < rounds; round++) {
      senders += learned[step - 1 - round * everySteps] ?? 0
    }
    const left = susceptible * exp(-Math.min(700, fanout * senders))
    learned.push(susceptible - left)
    susceptible = left
    curve.push({ after: step * delay, share: 1 - (susceptible * nodes) / (nodes - 1) })
    if (step > (rounds + 1) * everySteps && senders === 0) break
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
    const grown = exp(-Math.min(700, rate * after))
    return { after, share: 1 / (1 + (nodes - 1) * grown) }
  })
}
