/**
 * A lock scenario as plain data: the agents, the load, the initial voters and the faults.
 *
 * This is also the format of scenario files. A `span` is a duration.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Disturbance } from '../../engine/disturbance.ts'
import type { Link } from '../../engine/links.ts'
import type { LongSpan } from '../long-spans.ts'

export interface LockLoad {
  /** Number of clients per agent. */
  readonly clientsPerAgent: number
  /** Number of lock names that the clients share. */
  readonly names: number
  /** Fraction of requests that use a unique lock name, 0..1. */
  readonly uniqueNameShare: number
  /** The longest time for which a lock is held. */
  readonly hold: Millis
  /** The longest time between two requests of a client. */
  readonly pause: Millis
  /** Fraction of requests that are cancelled after a timeout, 0..1. */
  readonly cancelledShare: number
}

/** The read and write load on one value register. */
export interface ValueLoad {
  /** Number of writers per agent. */
  readonly writers: number
  /** The longest time between two requests of a writer. */
  readonly pause: Millis
}

export type LockFault =
  | Disturbance
  /** These agents release their locks, exit, and restart after `span`. */
  | { readonly kind: 'graceful restart'; readonly nodes: readonly string[]; readonly span: Millis }
  /**
   * The hosts of these agents are suspended for `span`: they lose all messages, and their monotonic
   * clocks stand still.
   */
  | { readonly kind: 'suspend'; readonly nodes: readonly string[]; readonly span: Millis }
  /** The wall clocks by which these agents detect a suspend are set forward or back. */
  | { readonly kind: 'wall clock step'; readonly nodes: readonly string[]; readonly by: Millis }
  /** These agents were declared dead and continue with a new generation. */
  | { readonly kind: 'new generation'; readonly nodes: readonly string[] }
  /** These agents become the voters. Ignored while a reconfiguration is in progress. */
  | { readonly kind: 'reconfigure'; readonly nodes: readonly string[] }
  /**
   * A majority of the voters is permanently lost, and an operator makes these agents the voters.
   */
  | { readonly kind: 'force voters'; readonly nodes: readonly string[] }
  /**
   * All agents are ephemeral, and all except `survivor` are killed at once. They restart and bootstrap a
   * new ring, which the survivor joins after `span`.
   */
  | { readonly kind: 'lose ring'; readonly survivor: string; readonly span: Millis }
  /**
   * Every host is lost with its disk, and new ones bootstrap another ring. After `span`, a restore
   * raises its fencing floor.
   */
  | { readonly kind: 'lose cluster'; readonly span: Millis }
  /** A restore raises the fencing floor of a ring that is in use. */
  | { readonly kind: 'raise floor' }

export interface LockStep {
  readonly at: Millis
  /** The fault that is injected at time `at`. */
  readonly action: LockFault
}

export interface LockScenario {
  readonly name: string
  readonly agents: readonly string[]
  /** Number of initial voters, taken from the start of `agents`. */
  readonly voters: number
  readonly load: LockLoad
  /** The load on the value register. */
  readonly register: ValueLoad
  readonly ttl: Millis
  /** The delay, loss and duplication of every network link. */
  readonly link: Partial<Link>
  /** Whether stream messages are sent as datagrams, which may be lost, duplicated or reordered. */
  readonly usesDatagrams: boolean
  /** Maximum latency of a disk write, on top of a fixed millisecond. */
  readonly maxWriteLatency: Millis
  /** Maximum delay until an agent learns of a new voter configuration. */
  readonly maxConfigurationDelay: Millis
  /** Fraction of crashes after which the release-on-exit helper notifies the voters, 0..1. */
  readonly releaseOnExitShare: number
  /** Clock rate of each agent relative to real time. Agents without an entry have rate 1. */
  readonly clockRates: readonly number[]
  /** The faults, sorted by time. */
  readonly steps: readonly LockStep[]
  /** Duration of the phase in which faults are injected. */
  readonly faultPhase: Millis
  /** These follow the fault phase, one after another. */
  readonly longSpans?: readonly LongSpan[]
}

/**
 * Maximum relative difference between two clock rates. Beyond it a lock may have two holders, and
 * only fencing tokens protect the data.
 */
export const MAX_TOLERATED_DRIFT = 0.02

/** Whether the scenario's clocks run at rates under which mutual exclusion is guaranteed. */
export function hasAccurateClocks(scenario: LockScenario): boolean {
  const rates = [1, ...scenario.clockRates]
  const differ = Math.max(...rates) / Math.min(...rates) - 1
  return differ <= MAX_TOLERATED_DRIFT
}

/**
 * Whether no agent restarts with a stale disk. If so, value registers must be linearizable
 * regardless of clock drift.
 */
export function hasNoStaleDisks({ steps }: LockScenario): boolean {
  return !steps.some(({ action }) => action.kind === 'restart' && action.disk === 'old')
}
