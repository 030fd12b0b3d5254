/** What `decide` returns. Each entrance only words it. */
import { createAdvice, type AdvisedStep, type Refusal } from '../base/text/advice.ts'
import { command, msg, type MessageText } from '../base/text/message.ts'
import type { createChangePreview } from '../cluster/changes/preview/dry-run.ts'
import type { DatacenterRemovalPreview } from '../cluster/changes/recovery/datacenter-removal-preview.ts'
import type { DatacenterRefusalCode } from '../cluster/changes/recovery/datacenter-removal.ts'
import type { GossipCommand } from '../gossip/command.ts'
import type { RingCommand } from '../cluster/ring-command.ts'
import type { ChangeForecast } from './forecast/change-forecast.ts'
import type { KeyspaceSize } from '../reports/stored-sizes.ts'

export type Decision = OperatorRefusal | Unchanged | Previewed | Allowed

export type RefusalCode =
  | DatacenterRefusalCode
  | `change.${'cancelled' | 'malformed' | 'outdated' | 'refused'}`
  | 'datacenter.unconfirmed'
  | `keyspace.${'datacenter-omitted' | 'drop-unreached' | 'late' | 'replicas-down'}`
  | `node.${'ambiguous' | 'unknown'}`
  | `ring.${'none' | 'stale'}`
  | 'seed.silent'

export interface OperatorRefusal extends Refusal<RefusalCode> {
  /** The code and values with which a dry run reports this. Without them, the dry run fails too. */
  readonly reason?: { readonly code: string }
  /** Set if members that are up only have to catch up, so that the agent waits before it refuses. */
  readonly isTransient?: boolean
}

/** The cluster is as requested, or on its way there. */
export interface Unchanged {
  readonly kind: 'unchanged'
  readonly why: readonly string[]
  /** The requests and movements that carry the change out. */
  readonly ids: readonly string[]
  readonly code?: string | undefined
  readonly epoch?: number | undefined
}

/** The result of a dry run. */
export interface Previewed extends Partial<Pick<ChangeForecast, 'advisedSteps' | 'warnings'>> {
  readonly kind: 'previewed'
  readonly verdict: 'done' | 'waits' | 'void' | 'refused'
  readonly why: string
  readonly reason?: { readonly code: string } | undefined
  /** The digest of the record that the preview saw. */
  readonly digest?: string | undefined
  /** Names the verdict and the predicted ring. */
  readonly forecast?: string
  /** What a drop deletes. */
  readonly deletes?: KeyspaceSize
  readonly plan?: ReturnType<typeof createChangePreview> | undefined
}

export interface Allowed extends Partial<ChangeForecast> {
  readonly kind: 'allowed'
  /** What the node has to execute: all or none. */
  readonly commands: readonly (RingCommand | GossipCommand)[]
  /** With `ifNeeded`: the requests and movements that already carry out the rest of the change. */
  readonly earlierIds?: readonly string[]
  readonly removal?: DatacenterRemovalPreview & { readonly waitsFor?: string }
}

export function refuse(
  code: RefusalCode,
  why: string,
  ...steps: readonly (AdvisedStep | MessageText)[]
): OperatorRefusal {
  return { kind: 'refused', code, why, steps: createAdvice(...steps).steps }
}

export function isRefusal(value: unknown): value is OperatorRefusal {
  return typeof value === 'object' && value !== null && 'kind' in value && value.kind === 'refused'
}

/**
 * @param consequence what is impossible without a ring, to complete the message
 * @param steps by default, to bootstrap a ring
 */
export function refuseWithoutRing(
  consequence: string,
  steps: readonly (AdvisedStep | MessageText)[] = [BOOTSTRAP_ADVICE],
): OperatorRefusal {
  return refuse('ring.none', `This agent has not joined a ring yet, so ${consequence}`, ...steps)
}

/** Operators also submit changes while the ring is still bootstrapping. */
const BOOTSTRAP_ADVICE = msg`To create a ring, run ${command('cluster bootstrap')}. If you have just done that, retry in a
    few seconds.`

/** An agent that gets this asks the voters for their epoch, and decides again. */
export const UNCONFIRMED_RECORD = refuse(
  'ring.stale',
  'This agent cannot confirm the state of the ring: it is behind, or reaches no quorum of the ring voters',
  msg`Retry, or use another agent. If this persists, run ${command('doctor')}.`,
)
