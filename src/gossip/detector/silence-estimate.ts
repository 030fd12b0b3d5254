/**
 * The rule that marks a silent member down. One function estimates how long a live member could be
 * silent now, and phi compares the actual silence with that estimate, as in Cassandra:
 *
 *     phi = silence / (estimate × ln 10)
 *
 * If the silences of a live member are exponentially distributed with the estimate as their mean,
 * one lasts this long with a probability of 10^-phi. The member is down when phi reaches the
 * threshold. The estimate does not depend on the threshold, so twice the threshold tolerates twice
 * the silence, whatever the conditions.
 */
import type { Millis } from '../../base/machine.ts'
import { ln, log10 } from '../../base/math.ts'
import type { BaselineSwitches } from '../baseline.ts'
import { LN10 } from '../probes/phi.ts'

interface ConfirmationSettings extends BaselineSwitches {
  readonly suspicionFactor: number
  /** The estimate without confirmations, as a multiple of that with all. */
  readonly suspicionMaxFactor: number
  readonly confirmations: number
}

export interface EstimateSettings extends ConfirmationSettings {
  readonly suspicionHealthFactor: number
  /** Limits the terms `history` and `overload` together. */
  readonly slowMemberTimeout: Millis
}

/** Everything that makes a silence of a live member more plausible. */
export interface SilenceConditions {
  /** Alive and suspected members, including this node. */
  readonly present: number
  /** Independent accusers so far. */
  readonly accusers: number
  /** The member's recent silences, averaged over all heartbeat periods (`silence-history.ts`). */
  readonly meanSilence: Millis
  /** By how much several members respond later than usual (`../probes/overload.ts`). */
  readonly roundTripRise: Millis
  /** This node's local health score. */
  readonly healthScore: number
}

/** The terms of the estimate, which is their sum. */
export interface SilenceTerms {
  /** A suspicion and its refutation take longer to spread in a larger cluster. */
  readonly size: Millis
  /** Until other nodes confirm a suspicion, the fault may be this node's or its link's. */
  readonly confirmations: Millis
  /** A member that has been silent before may be so again. */
  readonly history: Millis
  /** A suspicion and its refutation wait in the same queues as acks. */
  readonly overload: Millis
  /** A node that has trouble itself may miss the refutation. */
  readonly health: Millis
}

/** Settings give times as the silence in which phi reaches 8, the default threshold. */
const SILENCE_PER_ESTIMATE = 8 * LN10

/** A recorded silence begins only with the suspicion, so the member was silent for longer. */
const HISTORY_FACTOR = 2

/** A suspicion passes through about three queues on its way, and so does its refutation. */
const OVERLOAD_FACTOR = 6

/**
 * In clusters up to this size, the terms `confirmations` and `health` together raise the estimate at
 * most by this factor. Two dead members can leave a node there without confirmations and responses.
 */
const SMALL_CLUSTER_SIZE = 4
const SMALL_CLUSTER_MAX_FACTOR = 3

// ANCHOR: estimate
/** Estimates the mean silence of a live member under these conditions. */
export function estimateSilence(
  settings: EstimateSettings,
  { present, accusers, meanSilence, roundTripRise, healthScore }: SilenceConditions,
): SilenceTerms {
  const size = computeSizeTerm(settings, present)
  const confirmations = size * (computeConfirmationFactor(settings, present, accusers) - 1)
  const limit = settings.slowMemberTimeout / SILENCE_PER_ESTIMATE
  const history = Math.min(limit, HISTORY_FACTOR * meanSilence)
  const overload = Math.min(
    limit - history,
    (OVERLOAD_FACTOR * roundTripRise) / SILENCE_PER_ESTIMATE,
  )
  const maxHealth =
    present <= SMALL_CLUSTER_SIZE ? (SMALL_CLUSTER_MAX_FACTOR - 1) * size - confirmations : Infinity
  const health = Math.min(
    maxHealth,
    (size + confirmations) * settings.suspicionHealthFactor * healthScore,
  )
  return { size, confirmations, history, overload, health }
}
// ANCHOR_END: estimate

export function sumTerms({ size, confirmations, history, overload, health }: SilenceTerms): Millis {
  return size + confirmations + history + overload + health
}

/** Cassandra's phi. */
export function computeSilencePhi(silence: Millis, estimate: Millis): number {
  return silence / (estimate * LN10)
}

/** The silence at which phi has the given value: the inverse of `computeSilencePhi`. */
export function computeSilenceAtPhi(phi: number, estimate: Millis): Millis {
  return phi * estimate * LN10
}

/** The time until the phi of a regular member reaches the threshold on a healthy node. */
export function suspicionTimeout(
  settings: ConfirmationSettings & { readonly phiThreshold: number },
  present: number,
  accusers: number,
): Millis {
  const factor = computeConfirmationFactor(settings, present, accusers)
  return computeSilenceAtPhi(settings.phiThreshold, computeSizeTerm(settings, present) * factor)
}

/** Grows with log N, like SWIM's suspicion timeout. */
function computeSizeTerm({ suspicionFactor }: ConfirmationSettings, present: number): Millis {
  return (1000 * suspicionFactor * Math.max(1, log10(Math.max(1, present)))) / SILENCE_PER_ESTIMATE
}

// ANCHOR: confirmations
/**
 * Falls from `suspicionMaxFactor` to 1 as independent confirmations arrive, and most with the first
 * (Lifeguard, section IV-B).
 */
function computeConfirmationFactor(
  settings: ConfirmationSettings,
  present: number,
  accusers: number,
): number {
  const expected = expectedConfirmations(settings, present)
  if (expected === 0) return 1
  const maxFactor =
    present <= SMALL_CLUSTER_SIZE
      ? Math.min(SMALL_CLUSTER_MAX_FACTOR, settings.suspicionMaxFactor)
      : settings.suspicionMaxFactor
  const confirmed = Math.min(expected, Math.max(0, accusers - 1))
  return maxFactor - ((maxFactor - 1) * ln(confirmed + 1)) / ln(expected + 1)
}
// ANCHOR_END: confirmations

/**
 * How many confirmations reduce the estimate to its minimum. Only N - 2 members can confirm,
 * excluding this node and the suspect.
 */
export function expectedConfirmations(settings: ConfirmationSettings, present: number): number {
  if (settings.allOrNoConfirmations && present - 2 < settings.confirmations) return 0
  return Math.max(0, Math.min(settings.confirmations, present - 2))
}
