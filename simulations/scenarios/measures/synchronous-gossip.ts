/**
 * The theory of gossip in synchronous rounds: the recurrences of Demers et al. (1987, section 1.3)
 * for the probability that a node still lacks an update, extended here to fan-out and loss. For
 * push without loss, they give log2 N + ln N + 1.18 rounds.
 */
import { exp, ln } from '../../../src/base/math.ts'
import type { EpidemicMode } from '../../protocols/epidemic.ts'

export const SYNCHRONOUS_GOSSIP_SOURCE = 'Demers et al., 1987'

export interface SynchronousModel {
  readonly mode: EpidemicMode
  readonly nodes: number
  readonly fanout: number
  /** The fraction of messages that are lost, below 1. */
  readonly loss: number
}

/** The recurrence ends when fewer nodes than this are expected to lack the update. */
const NEGLIGIBLE_NODES = 1e-4

/** The fraction of the publisher's peers that lack the update after 0, 1, 2, ... rounds. */
export function computeUninformedFractions(model: SynchronousModel): number[] {
  const { mode, nodes, loss } = model
  const peers = nodes - 1
  const fanout = Math.min(model.fanout, peers)
  const delivery = 1 - loss
  const fractions = [1]
  for (let uninformed = 1; uninformed * peers > NEGLIGIBLE_NODES;) {
    const informed = Math.min(peers, 1 + peers * (1 - uninformed))
    const noPushArrives = power(1 - (delivery * fanout) / peers, informed)
    // A pull needs two messages: the request and the reply.
    const allPullsFail = computePullFailure(informed, peers, fanout, delivery * delivery)
    uninformed *= (mode === 'pull' ? 1 : noPushArrives) * (mode === 'push' ? 1 : allPullsFail)
    fractions.push(uninformed)
  }
  return fractions
}

/** The probability that none of `fanout` different peers both has the update and delivers it. */
function computePullFailure(
  informed: number,
  peers: number,
  fanout: number,
  delivery: number,
): number {
  let failure = 1
  for (let asked = 0; asked < fanout && failure > 0; asked++) {
    const isInformed = Math.min(1, informed / (peers - asked))
    const fails = 1 - delivery * isInformed
    failure *= fails
    // Given that this pull failed, the peer may have been informed, and is not asked again.
    informed -= (isInformed * (1 - delivery)) / fails
  }
  return failure
}

/** The expected rounds until every node has the update, if nodes get it independently. */
export function computeExpectedRounds(model: SynchronousModel): number {
  return computeUninformedFractions(model).reduce(
    (rounds, uninformed) => rounds + 1 - power(1 - uninformed, model.nodes - 1),
    0,
  )
}

/** Unlike `**`, this gives the same result on every machine. */
function power(base: number, exponent: number): number {
  return base <= 0 ? 0 : exp(exponent * ln(base))
}
