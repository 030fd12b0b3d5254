//! The planner: a pure function from a ring and the known change requests to the next ring.
#![allow(unused)] // Until the steps are written.

use part::placement::Member;
use part::plan::{ChangeRequest, ChangeRequests, Membership, Ring, rebalance, tokens_for};

fn main() {
    part::plan::serve(next_ring)
}

// ANCHOR: plan
/// Returns the ring with all pending requests applied, or `None` if there is nothing to do.
fn next_ring(ring: &Ring, requests: &ChangeRequests) -> Option<Ring> {
    // 1. Remove the members that ask to be out, and add the nodes that ask to be in.
    // 2. Return the next ring, if anything has changed.
    // The checks will show what this first version lacks.
    None
}
// ANCHOR_END: plan
