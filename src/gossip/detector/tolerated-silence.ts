/** Expresses the terms of an estimate as the silence that each adds, for views and the evidence log. */
import type { Millis } from '../../base/machine.ts'
import type { ToleratedSilence } from '../view.ts'
import { computeSilenceAtPhi, sumTerms, type SilenceTerms } from './silence-estimate.ts'

export interface ToleranceSettings {
  readonly phiThreshold: number
  /** No shorter silence marks a member down. */
  readonly phiAcceptablePause: Millis
}

/** The silence after which a member is down. */
export function computeToleratedTotal(settings: ToleranceSettings, terms: SilenceTerms): Millis {
  const atThreshold = computeSilenceAtPhi(settings.phiThreshold, sumTerms(terms))
  return Math.max(settings.phiAcceptablePause, atThreshold)
}

export function computeToleratedSilence(
  settings: ToleranceSettings,
  terms: SilenceTerms,
): ToleratedSilence {
  const atThreshold = (term: Millis): Millis => computeSilenceAtPhi(settings.phiThreshold, term)
  const total = computeToleratedTotal(settings, terms)
  return {
    total,
    size: atThreshold(terms.size),
    confirmations: atThreshold(terms.confirmations),
    history: atThreshold(terms.history),
    overload: atThreshold(terms.overload),
    health: atThreshold(terms.health),
    acceptablePause: total - atThreshold(sumTerms(terms)),
  }
}

const REASONS = [
  ['size', "the cluster's size"],
  ['confirmations', 'missing confirmations'],
  ['history', 'its recent silences'],
  ['overload', 'an overload'],
  ['health', "this node's local health"],
  ['acceptablePause', 'phiAcceptablePause'],
] as const satisfies readonly (readonly [keyof ToleratedSilence, string])[]

/** A shorter time would be shown as 0.0 s. */
const MIN_SHOWN_MS: Millis = 50

/** For example `1.4 s for the cluster's size, 2.9 s for its recent silences`. */
export function describeToleratedSilence(tolerated: ToleratedSilence): string {
  return REASONS.filter(([term]) => tolerated[term] >= MIN_SHOWN_MS)
    .map(([term, reason]) => `${formatSeconds(tolerated[term])} for ${reason}`)
    .join(', ')
}

export function formatSeconds(duration: Millis): string {
  return `${(duration / 1000).toFixed(1)} s`
}
