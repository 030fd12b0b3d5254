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
    // 1. Find the pending requests.
    // 2. Sort them by address, because their order of arrival differs between nodes.
    // 3. Remove the leaving nodes, and rebalance the others with `rebalance`.
    // 4. Add the joining nodes, with tokens from `tokens_for`.
    // 5. Record the applied requests in `granted`.
    None
}
// ANCHOR_END: plan
