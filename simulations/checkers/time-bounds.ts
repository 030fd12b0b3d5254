/**
 * How long gossip may take, derived from the settings, the cluster's size and its links.
 * `../swarm/README.md` explains each term. No function of the protocol is used here, so that a
 * mistake in one cannot move its own bound.
 */
import type { Millis } from '../../src/base/machine.ts'
import { ln, log10 } from '../../src/base/math.ts'
import type { ProtocolSettings } from '../../src/gossip/protocol-settings.ts'
import type { LinkOverride } from '../engine/links.ts'

export interface Conditions {
  readonly settings: ProtocolSettings
  /** The number of members, agents and gossip-only ones together. */
  readonly size: number
  /** The fraction of datagrams that are lost or late, below 1. */
  readonly loss: number
  /** The longest round trip, if any link is slower than a local network. */
  readonly roundTrip?: Millis
  /** Whether any link loses all large datagrams. */
  readonly hasDatagramLimit?: boolean
}

/** What may have made the members more patient with one that has died. */
export interface DetectorHistory {
  /** The highest local health score of any member. */
  readonly healthScore: number
  /** Whether the dead member had been slow or silent before. */
  readonly wasIrregular: boolean
}

/** What justifies a node in waiting for one suspect. */
export interface SilenceCauses {
  /** The alive and suspected members in the node's table. */
  readonly present: number
  readonly accusers: number
  /** The total length of the member's recent silences. */
  readonly pastSilence: Millis
  /** By how much round trips may exceed their long-term level. */
  readonly roundTripRise: Millis
  /** How long other members have just needed to refute a suspicion. Heavy loss delays that too. */
  readonly refutationTimes: readonly Millis[]
  readonly healthScore: number
}

/** After this time, a node must take the round trips of a slow member as normal. */
export const LEARNING_TIME_MS: Millis = 120_000

/** Late responses can show an overload for this long. */
export const OVERLOAD_MEMORY_MS: Millis = 10_000

/** The accepted probability that a correct protocol exceeds a bound. */
const MISS_PROBABILITY = 1e-6
/** Even without loss, a peer may lack the update too. */
const MAX_REPAIR_PROBABILITY = 0.75
/** A node repeats a comparison of the same two tables only after this time. */
const REPEATED_COMPARISON_MS: Millis = 10_000
/** Covers the delays of all messages in a chain, on fast links. */
const TRANSIT_MS: Millis = 1000
/** On slow links: an exchange with the slow member that has the update, and one with the last. */
const TRANSIT_ROUND_TRIPS = 4
/** A node selects its monitored peers this long after a change, and may probe them this late. */
const MONITORING_SLACK_MS: Millis = 500
/** An ack is overdue after this many round trips: at first, and once they have been learned. */
const OVERDUE_ROUND_TRIPS = { first: 7, learned: 2 }
/** The documented weights of the tolerated silence, at a `phiThreshold` of 8. */
const WAIT_PER_MEAN_SILENCE = 2 * 8 * ln(10)
const WAIT_PER_RISE = 6
/** The documented overload: this many members refute a suspicion after more than this many rounds. */
const LATE_REFUTATIONS = { members: 3, rounds: 5 }
const SMALL_CLUSTER = { size: 4, maxFactor: 3 }

/** The highest fraction of datagrams that any of these links loses or delivers late. */
export function findWorstLoss(links: readonly LinkOverride[]): number {
  return links.reduce((worst, { link }) => Math.max(worst, (link.loss ?? 0) + (link.late ?? 0)), 0)
}

/** The time for an update to reach every member. Rumors may miss any, so anti-entropy decides. */
export function computeSpreadBound(conditions: Conditions): Millis {
  const { settings, size, loss, roundTrip = 0, hasDatagramLimit } = conditions
  const doublings = ln(size) / ln(2)
  // An exchange needs at most three datagrams if the informed node starts it, and otherwise four.
  const delivery = 1 - loss
  const push = delivery * delivery * delivery
  const success = Math.min(MAX_REPAIR_PROBABILITY, 1 - (1 - push) * (1 - push * delivery))
  const attempts = doublings / success + ln(MISS_PROBABILITY) / ln(1 - success)
  // In each period, a node probes one member and is probed by another.
  const interval = Math.max(
    settings.probePeriod / 2,
    loss > 0 ? REPEATED_COMPARISON_MS / Math.max(1, size - 1) : 0,
  )
  // A node needs one comparison to note a difference, and turns to a stream at the next.
  const streamWait = hasDatagramLimit ? Math.ceil(doublings) * 2 * REPEATED_COMPARISON_MS : 0
  const transit = Math.max(TRANSIT_MS, TRANSIT_ROUND_TRIPS * roundTrip)
  return settings.syncDelay + attempts * interval + streamWait + transit
}

/** The time until all list all: a new member spreads to the others, and they to it. */
export function computeJoinBound(conditions: Conditions): Millis {
  return 2 * computeSpreadBound(conditions)
}

/** The time until all know of a process that exited and so closed its liveness connections. */
export function computeCrashBound(conditions: Conditions): Millis {
  const { crashTimeout, maxProbeTimeout, indirectProbeTimeout, verifyTimeout } = conditions.settings
  const proof = Math.max(crashTimeout, maxProbeTimeout + indirectProbeTimeout)
  return proof + computeSpreadBound(conditions) + verifyTimeout
}

/** The time until all know of members that have fallen silent at one instant. */
export function computeSilenceBound(
  conditions: Conditions,
  { healthScore, wasIrregular }: DetectorHistory,
  deaths: number,
): Millis {
  const { settings, size, loss } = conditions
  const probe = (settings.maxProbeTimeout + settings.indirectProbeTimeout) * (1 + healthScore)
  const tolerance = settings.phiAcceptablePause + (wasIrregular ? settings.slowMemberTimeout : 0)
  // A node that gets no response from anyone suspects its own network first.
  const isolation = loss > 0 || healthScore > 0 ? settings.isolationTimeout : 0
  // If a member's observers have died with it, only the round-robin probes are sure to reach it.
  const search = deaths > 1 ? 2 * size * settings.probePeriod : 0
  const notice = settings.monitorPeriod + isolation + search + 2 * probe
  const confirmed =
    1000 * settings.suspicionFactor * (settings.phiThreshold / 8) * Math.max(1, log10(size))
  const suspicion =
    confirmed * settings.suspicionMaxFactor * (1 + settings.suspicionHealthFactor * healthScore)
  const verification = probe + tolerance
  return notice + suspicion + tolerance + computeSpreadBound(conditions) + verification
}

/** How long a node may wait for the direct ack of a member with this round trip. */
export function computeAckBound(
  { maxProbeTimeout }: ProtocolSettings,
  roundTrip: Millis,
  isLearned: boolean,
): Millis {
  return Math.max(maxProbeTimeout, roundTrip * OVERDUE_ROUND_TRIPS[isLearned ? 'learned' : 'first'])
}

/**
 * The time until a node suspects a dead member that it monitors.
 * @param isIsolated whether it gets no response from anyone, and so suspects its own network first
 */
export function computeNoticeBound(
  { monitorPeriod, indirectProbeTimeout, isolationTimeout }: ProtocolSettings,
  ackBound: Millis,
  isIsolated: boolean,
): Millis {
  const heartbeat = monitorPeriod + MONITORING_SLACK_MS + ackBound + indirectProbeTimeout
  return heartbeat + (isIsolated ? isolationTimeout : 0)
}

/** How long a node may tolerate a member's silence: as a suspect, and after a down report. */
export function computeToleratedSilence(
  settings: ProtocolSettings,
  { present, accusers, pastSilence, roundTripRise, refutationTimes, healthScore }: SilenceCauses,
): { readonly total: Millis; readonly afterReport: Millis } {
  const { suspicionMaxFactor, phiWindow, initialProbeTimeout } = settings
  const expected = Math.min(settings.confirmations, present - 2)
  const missing = expected > 0 ? 1 - Math.min(1, ln(Math.max(1, accusers)) / ln(expected + 1)) : 0
  const maxFactor =
    present > SMALL_CLUSTER.size
      ? suspicionMaxFactor
      : Math.min(suspicionMaxFactor, SMALL_CLUSTER.maxFactor)
  const regular =
    1000 * settings.suspicionFactor * Math.max(1, log10(present)) * (1 + (maxFactor - 1) * missing)
  const history = (WAIT_PER_MEAN_SILENCE * pastSilence) / phiWindow
  const lateMembers = Math.min(LATE_REFUTATIONS.members, Math.max(2, present - 1))
  const refutationTime = refutationTimes.toSorted((a, b) => b - a)[lateMembers - 1] ?? 0
  const refutationDelay = refutationTime - LATE_REFUTATIONS.rounds * settings.gossipPeriod
  const overload = WAIT_PER_RISE * Math.max(0, roundTripRise - initialProbeTimeout, refutationDelay)
  const extra =
    Math.min(settings.slowMemberTimeout, history + overload) +
    regular * settings.suspicionHealthFactor * healthScore
  const scale = (wait: Millis): Millis =>
    Math.max(settings.phiAcceptablePause, (wait * settings.phiThreshold) / 8)
  return { total: scale(regular + extra), afterReport: scale(extra) }
}
