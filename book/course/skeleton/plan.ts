/** The planner: a pure function from a ring and the known change requests to the next ring. */
import type { Ring, ChangeRequests } from '../given/agreed.ts'

// ANCHOR: plan
/** Returns the ring with all pending requests applied, or undefined if there is nothing to do. */
export function nextRing(_ring: Ring, _requests: ChangeRequests): Ring | undefined {
  // 1. Remove the members that ask to be out, and add the nodes that ask to be in.
  // 2. Return the next ring, if anything has changed.
  // The checks will show what this first version lacks.
  return undefined
}
// ANCHOR_END: plan
