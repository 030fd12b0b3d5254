/**
 * What lock voters report to the planner. A report travels in the list of movements that its node
 * has streamed, under an ID that no movement has, so it needs no message of its own.
 */
import type { HostId } from '../../gossip/identity.ts'
import type { RingRecord } from '../record/record.ts'
import type { AckLookup } from './step.ts'

export interface LockVoterReport {
  /**
   * `state-transferred`: a new voter has fetched the registers. `stale-disk`: the voter's disk was
   * rolled back, so it has stopped voting.
   */
  readonly kind: 'state-transferred' | 'stale-disk'
  /** The epoch that installed the lock voters of which the sender is one. */
  readonly epoch: number
}

const ACK_ID_PREFIXES = { 'state-transferred': 'locks@', 'stale-disk': 'old-locks@' } as const

export function formatLockVoterAckId({ kind, epoch }: LockVoterReport): string {
  return `${ACK_ID_PREFIXES[kind]}${epoch}`
}

export function hasReported(
  acks: Pick<AckLookup, 'hasStreamed'>,
  hostId: HostId,
  report: LockVoterReport,
): boolean {
  return acks.hasStreamed(formatLockVoterAckId(report), hostId)
}

/** Returns the ID of a `state-transferred` report, or undefined if no handover is in progress. */
export function getLockHandoverId({ locks }: RingRecord): string | undefined {
  if (locks === null || locks.before.length === 0) return undefined
  return formatLockVoterAckId({ kind: 'state-transferred', epoch: locks.since })
}

/** Returns the ID of a `stale-disk` report, or undefined if there are no lock voters. */
export function getStaleLockVoterAckId({ locks }: RingRecord): string | undefined {
  return locks === null
    ? undefined
    : formatLockVoterAckId({ kind: 'stale-disk', epoch: locks.since })
}
