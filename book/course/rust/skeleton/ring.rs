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
    // 2. Make one entry per token, and sort them.
    Vec::new()
}

/// Returns the replicas of a position, primary first. `rf` is the replication factor.
fn replicas_of(ring: &[RingEntry], position: Token, rf: usize) -> Vec<String> {
    // 3. Start at the first token at or after the position, and walk clockwise.
    //    Take every entry at first. The checks will show which ones to skip.
    Vec::new()
}
// ANCHOR_END: ring
