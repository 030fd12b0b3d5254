//! The planner: a pure function from a ring and the known change requests to the next ring.

use part::placement::Member;
use part::plan::{ChangeRequest, ChangeRequests, Membership, Ring, rebalance, tokens_for};

fn main() {
    part::plan::serve(next_ring)
}

// ANCHOR: plan
/// Returns whether a request is newer than the last applied one, and would change the ring.
fn is_pending(ring: &Ring, node: &str, request: &ChangeRequest) -> bool {
    let is_member = ring.members.iter().any(|member| member.name == node);
    let applied = ring.granted.get(node).map_or(0, |last| last.number);
    request.number > applied && (request.to == Membership::In) != is_member
}

/// Returns the ring with all pending requests applied, or `None` if there is nothing to do.
fn next_ring(ring: &Ring, requests: &ChangeRequests) -> Option<Ring> {
    let mut pending = requests.to_vec();
    pending.retain(|(node, request)| is_pending(ring, node, request));
    pending.sort_by(|(a, _), (b, _)| a.cmp(b));
    let mut members = ring.members.clone();
    members.retain(|member| pending.iter().all(|(node, _)| *node != member.name));
    if pending.is_empty() || members.is_empty() {
        return None;
    }
    if members.len() < ring.members.len() {
        members = rebalance(members);
    }
    let mut granted = ring.granted.clone();
    for (name, request) in pending {
        granted.insert(name.clone(), request);
        if request.to == Membership::In {
            let (rack, tokens) = (String::new(), tokens_for(&members));
            members.push(Member { name, rack, tokens });
        }
    }
    Some(Ring {
        epoch: ring.epoch + 1,
        members,
        granted,
        old: ring.members.clone(),
    })
}
// ANCHOR_END: plan
