/** An observation that may keep an agent from bootstrapping a ring, and the error if it refuses a start. */
import { createAdvice, type AdvisedStep } from '../../base/text/advice.ts'
import { msg, type MessageText } from '../../base/text/message.ts'
import {
  judgeBootstrap,
  type BootstrapVerdict,
  type ObservationKind,
} from '../../cluster/bootstrap-verdict.ts'
import type { Finding } from '../../reports/finding.ts'
import type { Configuration } from '../configuration/configuration.ts'
import { OperatorError } from '../failure.ts'

export interface HostObservation {
  readonly kind: ObservationKind
  /** A clause without a full stop. */
  readonly what: MessageText
  /** The way out. */
  readonly steps: readonly AdvisedStep[]
  /** What the agent reports to the doctor on other hosts. */
  readonly finding?: Finding
}

/** Returns the observations that hold now. Never rejects. */
export type Observer = () => Promise<readonly HostObservation[]>

const CODE_BY_KIND: Partial<Record<ObservationKind, string>> = {
  replace: 'new.replace',
  'standing-new': 'new.standing',
}

export function createObservation(
  kind: ObservationKind,
  what: MessageText,
  ...advice: readonly (AdvisedStep | MessageText)[]
): HostObservation {
  return { kind, what, steps: createAdvice(...advice).steps }
}

/** Judges the bootstrap that these settings ask for. Returns undefined if they ask for none. */
export function judgeOwnBootstrap<Observation extends { readonly kind: ObservationKind }>(
  { new: isNew, expect, ephemeral }: Configuration,
  observations: readonly Observation[],
): BootstrapVerdict<Observation> | undefined {
  if (!isNew && expect === 0) return undefined
  const byExpect = expect === 1 ? 'alone' : 'together'
  return judgeBootstrap({ trigger: isNew ? 'new' : byExpect, isEphemeral: ephemeral }, observations)
}

/** Returns the observation for which the verdict refuses that bootstrap. */
export function findRefusal<Observation extends { readonly kind: ObservationKind }>(
  configuration: Configuration,
  observations: readonly Observation[],
): Observation | undefined {
  const verdict = judgeOwnBootstrap(configuration, observations)
  return verdict?.action === 'refuse' ? verdict.reason : undefined
}

/**
 * Ends the start of an agent without a ring if the verdict refuses it.
 *
 * @throws {OperatorError} new.replace, new.standing, new.again, application.unclear
 */
export function checkNotRefused(
  configuration: Configuration,
  observations: readonly HostObservation[],
): void {
  const reason = findRefusal(configuration, observations)
  if (reason === undefined) return
  throw new OperatorError(
    CODE_BY_KIND[reason.kind] ?? (configuration.new ? 'new.again' : 'application.unclear'),
    msg`This agent could bootstrap a second ring, which would grant the same locks: ${reason.what}.`,
    reason.steps,
  )
}
