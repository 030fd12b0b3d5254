/** What a node restores from its disk besides gossip's state: the ring and the locks. */
import {
  NOTHING_RESTORED,
  restoreRing,
  type RestoredRing,
  type RingRestoreResult,
} from '../cluster/changes/wire/durable-ring.ts'
import { EMPTY_LOCK_STATE, restoreLocks, type RestoredLocks } from '../locks/stored-locks.ts'

export interface RestoredRingAndLocks extends RestoredRing {
  readonly locks: RestoredLocks
}

export const NO_RING_OR_LOCKS: RestoredRingAndLocks = {
  ...NOTHING_RESTORED,
  locks: EMPTY_LOCK_STATE,
}

/** Decodes both, or reports the first corrupt key. */
export function restoreRingAndLocks(
  stored: ReadonlyMap<string, Uint8Array>,
): RingRestoreResult<RestoredRingAndLocks> {
  const ringResult = restoreRing(stored)
  if (ringResult.kind === 'damaged') return ringResult
  const lockResult = restoreLocks(stored)
  if (lockResult.kind === 'corrupt') return { kind: 'damaged', key: lockResult.key }
  return { kind: 'restored', ring: { ...ringResult.ring, locks: lockResult.locks } }
}
