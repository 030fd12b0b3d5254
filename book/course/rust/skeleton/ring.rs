//! Consistent hashing: every node computes the replicas of a key from the list of members.
#![allow(unused)] // Until the steps are written.

use part::placement::{Member, RingEntry, Token, scramble};

fn main() {
    part::placement::serve(token_of, ring_of, replicas_of)
}

// ANCHOR: ring
/// Hashes a key to its position on the ring.
fn token_of(key: &str) -> Token {
    // 1. Hash the characters one by one with `scramble(hash, code)`.
    0
}

/// Returns all tokens in ascending order. The result does not depend on the order of `members`.
fn ring_of(members: &[Member]) -> Vec<RingEntry> {
    // 2. Make one entry per token, and sort them. If two nodes have the same token, the lower name
    //    keeps it.
    Vec::new()
}

/// Returns the replicas of a position, primary first. `rf` is the replication factor.
fn replicas_of(ring: &[RingEntry], position: Token, rf: usize) -> Vec<String> {
    // 3. Start at the first token at or after the position, wrapping around.
    // 4. Walk clockwise, and take each node at most once, until there are enough.
    // 5. Skip racks that already have a replica, unless there are fewer racks than replicas.
    Vec::new()
}
// ANCHOR_END: ring
